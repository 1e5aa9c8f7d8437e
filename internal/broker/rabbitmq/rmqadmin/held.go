package rmqadmin

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// exactInPlans is how many queues of a vhost a plan counts over AMQP. Each takes a round trip.
const exactInPlans = 100

// Held returns the queues that hold messages or whose depth is unknown. A plan fails on these, so a stale count is
// checked against a new one, which takes some seconds. AMQP finds messages that no count has yet. If AMQP fails, Held
// returns the error together with what the counts show.
func (v *View) Held(ctx context.Context, vhost string, queues []string) (held []Depth, err error) {
	depths, err := v.Depths(ctx, vhost, queues)
	if err != nil {
		return nil, err
	}
	at := v.vhosts.get(vhost)
	ready, failed := at.exact.ask(ctx, v.c, vhost, queues)
	var late []string
	for _, d := range depths {
		if n := ready[d.Queue].messages; n > 0 {
			d.setReady(n)
		} else if d.Known && d.Total > 0 {
			list, _, err := at.counts.get(ctx, onlyKey)
			if err != nil {
				return nil, err
			}
			if !list[d.Queue].exact() {
				late = append(late, d.Queue)
				continue
			}
		}
		if d.Exists && !(depth{Depth: d}).empty() {
			held = append(held, d)
		}
	}
	counted, err := v.c.countedSince(ctx, vhost, late)
	for _, d := range counted {
		if d.Exists && !d.empty() {
			held = append(held, d.Depth)
		}
	}
	return held, errors.Join(err, failed)
}

// If consumers keep up, the ready count reaches 0 at some moment within backlogWait. The wait is longer than a quorum
// queue's counting interval.
const backlogWait, backlogPoll = 6 * time.Second, 250 * time.Millisecond

// Backlog returns the queues whose messages wait for a consumer or a dead-letter target. Unacked messages and delayed
// retries do not count.
func (v *View) Backlog(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	for end := time.Now().Add(backlogWait); ; {
		exact, failed := v.c.exactDepths(ctx, vhost, queues)
		var backlog []Depth
		var left []string
		mayDrain := false
		for _, name := range queues {
			d, err := v.c.LastCount(ctx, vhost, name)
			if err != nil {
				return nil, err
			}
			stuck := d.Total > d.Ready+d.Unacknowledged && !v.delaysRetries(ctx, vhost, name)
			own, counted := exact[name]
			if counted {
				d.Total -= d.Ready
				d.setReady(own.messages)
			}
			if d.Ready > 0 || stuck {
				backlog, left = append(backlog, d), append(left, name)
				mayDrain = mayDrain || stuck || !counted || own.consumers > 0
			}
		}
		if !mayDrain || time.Now().After(end) {
			return backlog, failed
		}
		queues = left
		if err := sleep.For(ctx, backlogPoll); err != nil {
			return nil, err
		}
	}
}

// delaysRetries reports whether a queue is known to delay requeued messages.
func (v *View) delaysRetries(ctx context.Context, vhost, queue string) bool {
	live, _, _ := v.FindQueue(ctx, vhost, queue)
	policies, _ := v.Policies(ctx, vhost)
	return hasDelayedRetry(live, policies)
}

func hasDelayedRetry(q LiveQueue, policies []rmqtopology.Policy) bool {
	kind := effective(q, policies)[rmqtopology.ArgDelayedRetryType]
	return kind != "" && kind != topology.CanonicalJSON("disabled")
}

// LastCount returns a queue's latest count without waiting. A quorum queue counts every 5 s by default, so the result
// does not prove that it is empty.
func (c *Client) LastCount(ctx context.Context, vhost, queue string) (Depth, error) {
	list, err := c.counts.notBefore(ctx, vhost, time.Now())
	n, listed := list[queue]
	return Depth{
		Queue: queue, Total: n.total, Ready: n.ready, Unacknowledged: n.unacknowledged, Exists: listed, Known: n.present,
	}, err
}

// ConsumerCount counts a queue's consumers over AMQP. Without AMQP it uses the statistics, which are some seconds old.
func (c *Client) ConsumerCount(ctx context.Context, vhost, queue string) (int, error) {
	exact, err := c.exactDepths(ctx, vhost, []string{queue})
	if err != nil || exact != nil {
		return exact[queue].consumers, err
	}
	live, err := c.Queue(ctx, vhost, queue)
	return max(live.Consumers, len(live.Subscribed)), ignoreNotFound(err)
}

// exactCounter counts queues over AMQP until it reaches its limit or fails.
type exactCounter struct {
	mu   sync.Mutex
	left int
}

func (a *exactCounter) ask(
	ctx context.Context, c *Client, vhost string, queues []string,
) (map[string]amqpDepth, error) {
	a.mu.Lock() // callers share one connection
	defer a.mu.Unlock()
	if a.left < len(queues) {
		return nil, nil
	}
	a.left -= len(queues)
	depths, err := c.exactDepths(ctx, vhost, queues)
	if err != nil {
		a.left = 0
	}
	return depths, err
}
