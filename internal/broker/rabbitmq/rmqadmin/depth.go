package rmqadmin

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Depth is how many messages a queue holds.
type Depth struct {
	Queue string
	// Total counts all messages: ready, unacknowledged, and those that wait to be dead-lettered or redelivered, which
	// no other count shows.
	Total, Ready, Unacknowledged int64
	// Exists is false if RabbitMQ says that there is no such queue.
	Exists bool
	// Known is false if the broker has no counts yet: on a quorum queue for some seconds after it was created, and as
	// long as it has no leader. The counts are then 0 and mean nothing.
	Known bool
}

// queueCounts is a queue's entry in the list of queue totals: the message counts that the management API returns with
// enable_queue_totals.
type queueCounts struct {
	total, ready, unacknowledged int64
	kind                         topology.QueueType
	// hasCounts is false if the broker left the counts out, or says that the queue is not running.
	hasCounts bool
}

// isCurrent reports whether the counts were taken when they were asked for. The broker asks a classic queue's process
// directly, but a quorum queue refreshes its counts only periodically (quorum_tick_interval).
func (c queueCounts) isCurrent() bool { return c.hasCounts && c.kind == rmqtopology.Classic }

// readCounts reads the names and counts of a vhost's queues. It asks for "queue totals" without statistics, which are
// the API's freshest counts. Statistics lag more: queues report every 5 s, and their reports are collected every 5 s.
// After a publish, statistics showed 0 for up to 9.4 s, and totals for 5.1 s (measured on 3.10 and 4.3).
func (c *Client) readCounts(ctx context.Context, vhost string) (map[string]queueCounts, error) {
	wire, err := c.listQueues(ctx, vhost, query("disable_stats", "true", "enable_queue_totals", "true",
		"columns", "name,type,state,messages,messages_ready,messages_unacknowledged"))
	if err != nil {
		return nil, err
	}
	out := make(map[string]queueCounts, len(wire))
	for _, w := range wire {
		n := queueCounts{kind: w.Type, hasCounts: w.Messages != nil && isRunning(w.State)}
		n.total, n.ready, n.unacknowledged = valueOrZero(w.Messages), valueOrZero(w.Ready), valueOrZero(w.Unacknowledged)
		out[w.Name] = n
	}
	return out, nil
}

// isRunning reports whether a queue in this state has counts that mean something. Queues that are down, stopped,
// crashed or in a minority may be reported as empty.
func isRunning(state string) bool {
	switch state {
	case "", "running", "idle", "flow", "live", "syncing":
		return true
	}
	return false
}

func valueOrZero(n *int64) int64 {
	if n == nil {
		return 0
	}
	return *n
}

// Depths returns how many messages queues hold. It waits up to 15 s for missing counts, and then reports them as
// unknown. A quorum queue's counts may lack the messages of the last 5 s: see [Client.SafeDelete].
func (c *Client) Depths(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	return publicDepths(c.depths(ctx, vhost, queues, time.Now(), c.firstCountTimeout))
}

// DepthsNow is [Client.Depths] without waiting: absent counts are unknown at once.
func (c *Client) DepthsNow(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	return publicDepths(c.depths(ctx, vhost, queues, time.Now(), 0))
}

// ExactDepths is [Client.Depths] with the current ready count from AMQP. Without AMQP, it waits until the queues have
// refreshed their message counts. A queue that reports no new count is unknown.
func (c *Client) ExactDepths(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	amqpCounts, err := c.exactDepths(ctx, vhost, queues)
	if err != nil {
		return nil, err
	}
	depths, err := c.depths(ctx, vhost, queues, time.Now(), 0)
	if err != nil {
		return nil, err
	}
	var queuesToRecount []string
	for i, name := range queues {
		switch {
		case amqpCounts[name].exists:
			depths[i].setReady(amqpCounts[name].messages)
		case amqpCounts == nil && depths[i].Exists && !depths[i].isCurrent:
			queuesToRecount = append(queuesToRecount, name)
		}
	}
	newDepths, err := c.awaitNewCounts(ctx, vhost, queuesToRecount)
	for _, d := range newDepths {
		depths[slices.Index(queues, d.Queue)] = d
	}
	return publicDepths(depths, err)
}

// setReady corrects the counts with the ready count from a passive declare.
func (d *Depth) setReady(n int) {
	d.Exists, d.Known, d.Ready = true, true, int64(n)
	d.Total = max(d.Total, d.Ready+d.Unacknowledged)
}

func publicDepths(depths []depthInfo, err error) ([]Depth, error) {
	out := make([]Depth, len(depths))
	for i, d := range depths {
		out[i] = d.Depth
	}
	return out, err
}

// depthInfo is a Depth with the other facts that were read with it.
type depthInfo struct {
	Depth
	kind      topology.QueueType
	isCurrent bool
	// hasConflictingCounts is true if the list of totals says 0 and the statistics do not. Either the statistics are
	// older, or the queue has a new leader, whose node says 0 until it has counted. Total then comes from the
	// statistics.
	hasConflictingCounts bool
	// readyBytes is the size of the ready messages. It is set only by awaitNewCounts and watchCounts.
	readyBytes int64
	// The field live is set if the queue was also read individually.
	live LiveQueue
}

func (d depthInfo) isEmpty() bool { return d.Known && d.Total == 0 }

// depths takes the counts from a list that all callers share, and that is read no earlier than earliestStart. It waits
// up to maxWait for missing counts.
func (c *Client) depths(
	ctx context.Context, vhost string, names []string, earliestStart time.Time, maxWait time.Duration,
) ([]depthInfo, error) {
	if len(names) == 0 {
		return nil, nil
	}
	list, err := c.countList.readNotBefore(ctx, vhost, earliestStart)
	if err != nil {
		return nil, err
	}
	out := make([]depthInfo, len(names))
	for isRetry, deadline := false, time.Now().Add(maxWait); ; isRetry = true {
		hasUnknown := false
		for i, name := range names {
			if isRetry && out[i].Known && !out[i].hasConflictingCounts {
				continue
			}
			out[i], err = c.depthIn(ctx, vhost, name, list)
			if err != nil {
				return nil, err
			}
			hasUnknown = hasUnknown || !out[i].Known || out[i].hasConflictingCounts
		}
		if !hasUnknown || !time.Now().Add(c.firstCountInterval).Before(deadline) {
			return out, nil
		}
		if err := c.pause(ctx, c.firstCountInterval); err != nil {
			return nil, err
		}
		list, err = c.countList.readNotBefore(ctx, vhost, time.Now())
		if err != nil {
			return nil, err
		}
	}
}

// depthIn finds a queue's depth in a list of totals. If the list says 0 or lacks the queue, depthIn reads the queue
// individually, for three reasons. The list says 0 for a quorum queue that has never reported, whereas the statistics
// have no count. The list omits queues whose leader's node is down. And only a 404 proves that a queue is gone.
func (c *Client) depthIn(ctx context.Context, vhost, name string, list map[string]queueCounts) (depthInfo, error) {
	n, isListed := list[name]
	d := depthInfo{
		Depth: Depth{
			Queue: name, Total: n.total, Ready: n.ready, Unacknowledged: n.unacknowledged, Exists: true, Known: n.hasCounts,
		},
		kind: n.kind, isCurrent: n.isCurrent(),
	}
	if n.hasCounts && n.total > 0 {
		return d, nil
	}
	live, err := c.queue(ctx, vhost, name)
	if errors.Is(err, ErrNotFound) {
		return depthInfo{Depth: Depth{Queue: name, Known: true}}, nil
	}
	if err != nil {
		return depthInfo{}, err
	}
	d.kind, d.live = live.Type, live.toLiveQueue()
	if !isListed || !isRunning(live.State) {
		d.Known = false
	}
	switch {
	case !d.Known || d.isCurrent:
	case live.Messages == nil:
		broker, err := c.Ping(ctx)
		if err != nil {
			return depthInfo{}, err
		}
		// If statistics are disabled, the totals are the only counts.
		d.Known = broker.StatisticsDisabled
	case *live.Messages > 0:
		d.hasConflictingCounts = true
		d.Total, d.Ready, d.Unacknowledged = *live.Messages, valueOrZero(live.Ready), valueOrZero(live.Unacknowledged)
	}
	return d, nil
}
