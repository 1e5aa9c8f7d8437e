package rmqadmin

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// newCounts is how often the work of a queue's process has to change before its counts are known to be new. The first change
// shows that the broker has collected statistics since, of counts that may be older; only the second shows that the queue has
// counted since.
const newCounts = 2

// countedSince are depths that quorum queues counted after this call began. They count at an interval that operators set and
// no API tells. With each count comes the work that the queue's process has done so far (its reductions), of which counting
// is a part: when that has changed, it has counted. What does not show it in time is not known.
func (c *Client) countedSince(ctx context.Context, vhost string, names []string) ([]depth, error) {
	return c.watchCounts(ctx, vhost, names, nil)
}

// watchCounts is countedSince with a [SafeDelete.Watch].
func (c *Client) watchCounts(ctx context.Context, vhost string, names []string, watch func() error) ([]depth, error) {
	if len(names) == 0 {
		return nil, nil
	}
	broker, err := c.Ping(ctx)
	if err != nil {
		return nil, err
	}
	out := make([]depth, len(names))
	work, changes := make([]int64, len(names)), make([]int, len(names))
	for begun := time.Now(); ; {
		waiting := false
		for i, name := range names {
			if out[i].Known && watch == nil {
				continue
			}
			q, err := c.queue(ctx, vhost, name)
			if errors.Is(err, ErrNotFound) {
				out[i].Depth = Depth{Queue: name, Known: true}
				continue
			}
			if err != nil {
				return nil, err
			}
			if out[i].Exists && value(q.Reductions) != work[i] {
				if changes[i]++; changes[i] == newCounts { // the counts in this answer may be from just before
					if q, err = c.queue(ctx, vhost, name); gone(err) != nil {
						return nil, err
					}
				}
			}
			work[i] = value(q.Reductions)
			out[i] = depth{
				Depth: Depth{Queue: name, Total: value(q.Messages), Ready: value(q.Ready), Unacknowledged: value(q.Unacknowledged), Exists: true},
				kind:  q.Type, readyBytes: value(q.ReadyBytes),
			}
			out[i].Known = changes[i] >= newCounts && q.Messages != nil && running(q.State)
			waiting = waiting || !out[i].Known || watch != nil && out[i].Unacknowledged > 0
			if q.Type == rmqtopology.Classic && !out[i].Known { // it reports when it has something to do, such as to say how much it has
				if _, err := c.counts.notBefore(ctx, vhost, time.Now()); err != nil {
					return nil, err
				}
			}
		}
		if !waiting || broker.StatisticsDisabled || time.Since(begun) > c.countWait {
			return out, nil
		}
		if watch != nil {
			if err := watch(); err != nil {
				return nil, err
			}
		}
		if err := c.pause(ctx, c.countPoll); err != nil {
			return nil, err
		}
	}
}

// ReadyBytes counts the bytes of the messages that are ready in a queue, after it was called: that takes 5 to 10 s, and a
// broker that keeps statistics.
func (c *Client) ReadyBytes(ctx context.Context, vhost, queue string) (int64, error) {
	counted, err := c.countedSince(ctx, vhost, []string{queue})
	if err == nil && !counted[0].Known {
		err = fmt.Errorf("the size in bytes of queue %q is unknown. %s", queue, c.missingEvidence(ctx))
	}
	if err != nil {
		return 0, err
	}
	return counted[0].readyBytes, nil
}

// missingEvidence says why nothing shows that a queue is empty, and what would.
func (c *Client) missingEvidence(ctx context.Context) string {
	var text strings.Builder
	if broker, err := c.Ping(ctx); err == nil && broker.StatisticsDisabled {
		text.WriteString("This broker keeps no statistics, so the management API has no current count")
	} else {
		fmt.Fprintf(&text, "RabbitMQ reported no new count within %s. Check that the queue has a leader, and check the broker's quorum_tick_interval", c.countWait)
	}
	if c.amqp == nil {
		c.beside.turn <- struct{}{}
		defer release(c.beside.turn, 1)
	}
	if c.amqp == nil && c.beside.usable() == nil {
		fmt.Fprintf(&text, ". An exact count needs AMQP, which is not available on the management API's host (%s): "+
			"set the provider's rabbitmq.amqp_endpoints", c.beside.why)
	} else {
		text.WriteString(". AMQP counts only ready messages: stop the queue's consumers, which may have unacknowledged ones")
	}
	return text.String()
}

// emptied are the queues that this client has shown to be empty when it deleted others.
type emptied struct {
	mu     sync.Mutex
	queues map[queueAt]bool
}

func (e *emptied) note(vhost string, names []string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.queues == nil {
		e.queues = map[queueAt]bool{}
	}
	for _, name := range names {
		e.queues[queueAt{vhost, name}] = true
	}
}

func (e *emptied) has(vhost, name string) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.queues[queueAt{vhost, name}]
}

// provenWithoutCount reports whether a queue without ready messages is known to be empty, so that no new count is needed.
// read has the queues that the same proof has just read.
func (c *Client) provenWithoutCount(
	ctx context.Context, vhost string, d depth, own amqpDepth, read map[string]depth,
) (bool, error) {
	if !d.Exists || d.exact {
		return true, nil
	}
	if !own.exists || own.consumers > 0 {
		return false, nil
	}
	hides, err := c.hides(ctx, vhost, d, read)
	return !hides, err
}

// Unprovable returns the queues that [Client.SafeDelete] would refuse even if they are empty, and why: they need a new count,
// and the broker keeps no statistics.
func (v *View) Unprovable(ctx context.Context, vhost string, queues []string) (names []string, why string, err error) {
	if broker, err := v.c.Ping(ctx); err != nil || !broker.StatisticsDisabled {
		return nil, "", err
	}
	for _, name := range queues {
		live, found, err := v.FindQueue(ctx, vhost, name)
		if err != nil {
			return nil, "", err
		}
		if !found || live.Type == rmqtopology.Classic {
			continue
		}
		exact, err := v.c.exactDepths(ctx, vhost, []string{name})
		if err != nil {
			return nil, "", err
		}
		own, asked := exact[name]
		d := depth{Depth: Depth{Queue: name, Exists: own.exists || !asked}, live: live}
		proven, err := v.c.provenWithoutCount(ctx, vhost, d, own, nil)
		if err != nil {
			return nil, "", err
		}
		if !proven {
			names, why = append(names, name), v.c.missingEvidence(ctx)
		}
	}
	return names, why, nil
}

// hides reports whether a quorum queue may hold messages although none is ready and no consumer has any: those that wait to
// be delivered again (4.3), and those that are to be dead-lettered at least once and find no target. The total alone has
// them. A queue that was empty when this run deleted its target has none from before.
func (c *Client) hides(ctx context.Context, vhost string, d depth, read map[string]depth) (bool, error) {
	live, err := c.queueUnlessRead(ctx, vhost, d.Queue, d.live)
	if err != nil {
		return false, gone(err)
	}
	policies, err := c.view.Policies(ctx, vhost)
	if err != nil {
		return false, err
	}
	if hasDelayedRetry(live, policies) {
		return true, nil
	}
	if !keepsUntilRouted(live, policies) {
		return false, nil
	}
	if d.Total > 0 {
		return true, nil
	}
	if c.emptied.has(vhost, d.Queue) {
		return false, nil
	}
	arrive, err := c.deadLettersArrive(ctx, vhost, live, policies, read)
	return !arrive, err
}

func (c *Client) queueUnlessRead(ctx context.Context, vhost, name string, read LiveQueue) (LiveQueue, error) {
	if read.Name != "" {
		return read, nil
	}
	return c.Queue(ctx, vhost, name)
}

// deadLettersArrive reports whether what a queue dead-letters surely finds a queue that takes it.
func (c *Client) deadLettersArrive(
	ctx context.Context, vhost string, q LiveQueue, policies []rmqtopology.Policy, read map[string]depth,
) (bool, error) {
	ways, err := deadLetterRoutes(ctx, fresh{c}, vhost, []LiveQueue{q})
	route, dead := ways[q.Name]
	switch {
	case err != nil:
		return false, err
	case !dead:
		return true, nil // it drops them
	case route.KeepsKey:
		return false, nil
	}
	targets := []string{route.Key}
	if route.Exchange != "" {
		if targets, err = c.boundQueues(ctx, vhost, route); err != nil {
			return false, err
		}
	}
	for _, name := range targets {
		target, err := c.queueUnlessRead(ctx, vhost, name, read[name].live)
		if gone(err) != nil {
			return false, err
		}
		capacity := (rmqtopology.Queue{Name: name, Type: target.Type, Arguments: target.Arguments}).Capacity(policies)
		if err == nil && running(target.State) && (!capacity.Refuses || capacity.Messages == rmqtopology.Unlimited && capacity.Bytes == rmqtopology.Unlimited) {
			return true, nil
		}
	}
	return false, nil
}

// boundQueues are the queues to which an exchange sends what comes with the route's key.
func (c *Client) boundQueues(ctx context.Context, vhost string, route routes.Route) ([]string, error) {
	exchange, err := c.Exchange(ctx, vhost, route.Exchange)
	if err != nil {
		return nil, gone(err)
	}
	bindings, err := c.BindingsFrom(ctx, vhost, route.Exchange)
	one := routes.VHost{Exchanges: []routes.Exchange{{Name: exchange.Name, Type: exchange.Type}}, Bindings: bindings}
	return routes.New(one).Publish(route.Exchange, routes.Message{Key: route.Key, AnyHeaders: true}).Certain, err
}
