package rmqadmin

import (
	"context"
	"slices"
)

// StatsList is a snapshot of the queue statistics and exchanges of one vhost. It is not refreshed.
type StatsList struct {
	c         *Client
	stats     map[string]wireStats
	counts    totals
	exchanges map[string]LiveExchange
}

// ListStats reads the statistics and the exchanges of a vhost. The number of requests does not depend on the number of
// queues, until a list is so long that it is read in pages.
func (c *Client) ListStats(ctx context.Context, vhost string) (*StatsList, error) {
	all, err := listRequest[wireStats]{c: c, kind: "queues", vhost: vhost, params: statsQuery()}.read(ctx)
	if err != nil {
		return nil, err
	}
	exchanges, err := c.listExchanges(ctx, vhost)
	if err != nil {
		return nil, err
	}
	l := &StatsList{
		c: c, stats: indexByName(all, func(w wireStats) string { return w.Name }),
		exchanges: indexByName(exchanges, func(e LiveExchange) string { return e.Name }),
	}
	if slices.ContainsFunc(all, func(w wireStats) bool { return w.Messages == nil }) {
		l.counts, err = c.readCounts(ctx, vhost)
	}
	return l, err
}

// Stats is [Client.Stats], served from the snapshot. It asks the broker about a queue that is not listed: lists omit
// queues whose node is down.
func (l *StatsList) Stats(ctx context.Context, vhost, name string) (Stats, error) {
	if w, isListed := l.stats[name]; isListed {
		return w.stats(), nil
	}
	return l.c.Stats(ctx, vhost, name)
}

// Exchange is [Client.Exchange], served from the snapshot.
func (l *StatsList) Exchange(_ context.Context, _, name string) (LiveExchange, error) {
	if e, isListed := l.exchanges[name]; isListed {
		return e, nil
	}
	return LiveExchange{}, ErrNotFound
}

// Depths is [Client.Depths] for queues that have no statistics yet.
func (l *StatsList) Depths(_ context.Context, _ string, queues []string) ([]Depth, error) {
	return depthsOf(l.counts.of(queues...), nil)
}
