package admin

import (
	"context"
	"errors"
	"sync"
	"time"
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

// backlogSamples is how often a queue with consumers is counted before its messages are a backlog.
const backlogSamples = 3

// Each of those samples polls a classic queue this often, with this pause.
const (
	classicSamples = 10
	classicPoll    = 100 * time.Millisecond
)

// Backlog is [View.Held] without the queues whose consumers keep up: those that are empty at one of several counts.
func (v *View) Backlog(ctx context.Context, vhost string, queues []string) ([]Depth, error) {
	held, err := v.Held(ctx, vhost, queues)
	var backlog []Depth
	for _, d := range held {
		consumers, failed := v.c.ConsumerCount(ctx, vhost, d.Queue)
		drained := false
		for sample := 1; sample < backlogSamples && consumers > 0 && !drained && failed == nil; sample++ {
			drained, failed = v.c.drains(ctx, vhost, d.Queue)
		}
		if err = errors.Join(err, failed); !drained {
			backlog = append(backlog, d)
		}
	}
	return backlog, err
}

// drains reports whether a queue is empty at its next count. A classic queue is counted on request, so it is polled.
func (c *Client) drains(ctx context.Context, vhost, queue string) (bool, error) {
	for range classicSamples {
		depths, err := c.depths(ctx, vhost, []string{queue}, time.Now(), 0)
		if err == nil && !depths[0].exact {
			depths, err = c.countedSince(ctx, vhost, []string{queue})
		}
		if err != nil || depths[0].empty() || !depths[0].exact {
			return err == nil && depths[0].empty(), err
		}
		if err := c.pause(ctx, classicPoll); err != nil {
			return false, err
		}
	}
	return false, nil
}

// ConsumerCount counts a queue's consumers over AMQP. Without AMQP it uses the statistics, which are some seconds old.
func (c *Client) ConsumerCount(ctx context.Context, vhost, queue string) (int, error) {
	exact, err := c.exactDepths(ctx, vhost, []string{queue})
	if err != nil || exact != nil {
		return exact[queue].consumers, err
	}
	live, err := c.Queue(ctx, vhost, queue)
	return max(live.Consumers, len(live.Subscribed)), gone(err)
}

// exactAsker counts queues over AMQP until it reaches its limit or fails.
type exactAsker struct {
	mu   sync.Mutex
	left int
}

func (a *exactAsker) ask(ctx context.Context, c *Client, vhost string, queues []string) (map[string]amqpDepth, error) {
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
