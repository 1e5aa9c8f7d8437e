package admin

import (
	"context"
	"errors"
	"sync"
)

// exactInPlans is how many queues of a vhost a plan asks for over AMQP at most: each takes a round trip.
const exactInPlans = 100

// Held are those of the queues that hold messages, and those of which nobody knows. A plan refuses on its word, so that a queue which
// was drained just now is not among them: late counts are compared with new ones, which take some seconds. Over AMQP it finds messages
// that no count has yet; with an error, what is known without that.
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
			list, _, err := at.counts.get(ctx, everything)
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

// exactAsker asks for exact depths, until it has asked for enough of them or could not.
type exactAsker struct {
	mu   sync.Mutex
	left int
}

func (a *exactAsker) ask(ctx context.Context, c *Client, vhost string, queues []string) (map[string]amqpDepth, error) {
	a.mu.Lock() // whoever comes meanwhile would wait for the same connection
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
