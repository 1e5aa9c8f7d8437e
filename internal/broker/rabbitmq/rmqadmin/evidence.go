package rmqadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// requiredChanges is how often a queue's reductions (Erlang's measure of a process's work) must change before its
// message counts, which it refreshes periodically, are known to be newer than the first read. The first change shows
// only that the broker has collected statistics, whose counts may be older. The second shows that the queue has counted
// again.
const requiredChanges = 2

// proofTimeout is how long [Client.awaitProof] waits.
const proofTimeout = 15 * time.Second

// recount replaces the selected counts with those of [Client.watchCounts].
func (c *Client) recount(ctx context.Context, vhost string, counts []count, isStale func(count) bool) error {
	var names []string
	for _, n := range counts {
		if isStale(n) {
			names = append(names, n.Queue)
		}
	}
	newCounts, err := c.watchCounts(ctx, vhost, names, nil)
	for i := 0; len(newCounts) > 0; i++ {
		if isStale(counts[i]) {
			counts[i], newCounts = newCounts[0], newCounts[1:]
		}
	}
	return err
}

// watchCounts returns counts that quorum queues took after this call began. Operators set the counting interval, and no
// API reports it. But each count comes with the reductions of the queue's process, and counting adds reductions, so a
// change shows a new count. A queue that shows no change in time is returned with Known set to false.
//
// The optional callback runs between polls, and aborts the wait by returning an error. With a callback, the wait also
// continues while a queue has unacked messages.
func (c *Client) watchCounts(
	ctx context.Context, vhost string, names []string, watch func() error,
) ([]count, error) {
	if len(names) == 0 {
		return nil, nil
	}
	broker, err := c.Ping(ctx)
	if err != nil {
		return nil, err
	}
	if broker.StatisticsDisabled && watch != nil {
		return c.awaitProof(ctx, vhost, names, watch)
	}
	out := make([]count, len(names))
	reductions, changes := make([]int64, len(names)), make([]int, len(names))
	for start := time.Now(); ; {
		mustWait := false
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
			if out[i].Exists && valueOrZero(q.Reductions) != reductions[i] {
				changes[i]++
				// Read the queue once more, because this response may combine the new reductions with older message
				// counts.
				if changes[i] == requiredChanges {
					q, err = c.queue(ctx, vhost, name)
					if ignoreNotFound(err) != nil {
						return nil, err
					}
				}
			}
			reductions[i] = valueOrZero(q.Reductions)
			out[i] = q.count()
			out[i].Queue, out[i].Known = name, out[i].Known && changes[i] >= requiredChanges
			mustWait = mustWait || !out[i].Known || watch != nil && out[i].Unacknowledged > 0
			// An idle classic queue reports no statistics, so wake it by listing the queue totals.
			if q.Type == rmqtopology.Classic && !out[i].Known {
				if _, err := c.countList.readFresh(ctx, vhost); err != nil {
					return nil, err
				}
			}
		}
		if !mustWait || broker.StatisticsDisabled || time.Since(start) > c.newCountTimeout {
			return out, nil
		}
		if watch != nil {
			if err := watch(); err != nil {
				return nil, err
			}
		}
		if err := c.pause(ctx, c.newCountInterval); err != nil {
			return nil, err
		}
	}
}

// awaitProof is watchCounts without statistics, where no count can be shown to be new. It waits until the queues are
// known to be empty without one, or have ready messages. Old totals and closing consumers delay that by seconds. A
// consumer that stays prevents it, so the wait then ends with an error that callers do not retry.
func (c *Client) awaitProof(
	ctx context.Context, vhost string, names []string, watch func() error,
) ([]count, error) {
	var out []count
	for deadline := time.Now().Add(proofTimeout); len(out) < len(names); {
		d, isKnown, err := c.proveDepth(ctx, vhost, names[len(out)])
		switch {
		case err != nil:
			return nil, err
		case isKnown:
			out = append(out, d)
			continue
		case time.Now().After(deadline):
			return nil, fmt.Errorf("queue %q cannot be proven empty. %s", d.Queue, c.explainMissingCount(ctx))
		}
		if err := cmp.Or(watch(), c.pause(ctx, c.newCountInterval)); err != nil {
			return nil, err
		}
	}
	return out, nil
}

// proveDepth reads a quorum queue's depth, and reports whether it is known to be empty or to have ready messages.
func (c *Client) proveDepth(ctx context.Context, vhost, name string) (n count, isKnown bool, err error) {
	amqpCounts, err := c.exactDepths(ctx, vhost, []string{name})
	if err != nil {
		return n, false, err
	}
	counts, err := c.counts(ctx, vhost, []string{name}, amqpCounts)
	if err != nil {
		return n, false, err
	}
	n = counts[0]
	if isKnown = n.amqp.messages > 0; !isKnown {
		isKnown, err = c.isProvenEmpty(ctx, vhost, n, nil)
	}
	// The totals may be old, so report only the ready messages.
	ready := int64(n.amqp.messages)
	n.Depth = Depth{Queue: name, Total: ready, Ready: ready, Exists: n.Exists, Known: true}
	return n, isKnown, err
}

// ReadyBytes returns the size of a queue's ready messages, counted after the call began. It takes 5 to 10 s, and needs
// a broker that keeps statistics.
func (c *Client) ReadyBytes(ctx context.Context, vhost, queue string) (int64, error) {
	depths, err := c.watchCounts(ctx, vhost, []string{queue}, nil)
	if err == nil && !depths[0].Known {
		err = fmt.Errorf("the size in bytes of queue %q is unknown. %s", queue, c.explainMissingCount(ctx))
	}
	if err != nil {
		return 0, err
	}
	return depths[0].readyBytes, nil
}

const enableStatistics = "set management_agent.disable_metrics_collector and management.disable_stats to false"

// explainMissingCount explains why a queue cannot be proven empty, and how to fix that.
func (c *Client) explainMissingCount(ctx context.Context) string {
	var text strings.Builder
	if broker, err := c.Ping(ctx); err == nil && broker.StatisticsDisabled {
		text.WriteString("This broker keeps no statistics, so the management API has no current count until you " +
			enableStatistics)
	} else {
		fmt.Fprintf(&text, "RabbitMQ reported no new count within %s. "+
			"Check that the queue has a leader, and check the broker's quorum_tick_interval", c.newCountTimeout)
	}
	if c.amqp == nil {
		c.discovery.lock <- struct{}{}
		defer release(c.discovery.lock)
	}
	if c.amqp == nil && c.discovery.usableCounter() == nil {
		fmt.Fprintf(&text, ". An exact count needs AMQP, which is not available on the management API's host (%s): "+
			"set the provider's rabbitmq.amqp_endpoints, and stop the queue's consumers", c.discovery.unavailableReason)
	} else {
		text.WriteString(". AMQP counts only ready messages: stop the queue's consumers, which may have unacknowledged ones")
	}
	return text.String()
}

// isProvenEmpty reports whether a queue without ready messages is empty, so that no new count is needed. knownCounts
// has the queues that the caller has just read.
func (c *Client) isProvenEmpty(ctx context.Context, vhost string, n count, knownCounts map[string]count) (bool, error) {
	if !n.Exists || n.isCurrent {
		return n.Total == 0, nil
	}
	if !n.amqp.exists || n.amqp.consumers > 0 {
		return false, nil
	}
	if mayHide, err := c.mayHideMessages(ctx, vhost, n, knownCounts); mayHide || err != nil {
		return false, err
	}
	if n.kind != rmqtopology.Quorum {
		return true, nil
	}
	// Ask the leader too, because a passive declare also reports 0 messages for a queue without a leader.
	return c.leaderConfirmsEmpty(ctx, vhost, n.Queue)
}

// UncountableQueues returns the queues that [Client.SafeDelete] would refuse even if they are empty, and why: they need
// a new count, and the broker keeps no statistics.
func (v *View) UncountableQueues(
	ctx context.Context, vhost string, queues []string,
) (names []string, reason string, err error) {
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
		amqpCounts, err := v.c.exactDepths(ctx, vhost, []string{name})
		if err != nil {
			return nil, "", err
		}
		amqpCount, hasAMQPCount := amqpCounts[name]
		if hasAMQPCount && !amqpCount.exists {
			continue
		}
		switch mayHide, err := v.c.mayHideMessages(ctx, vhost, count{Depth: Depth{Queue: name}, live: live}, nil); {
		case err != nil:
			return nil, "", err
		case mayHide: // neither AMQP nor stopping the consumers would help
			return append(names, name), fmt.Sprintf("This broker keeps no statistics, and only they count the "+
				"messages of queue %q that wait for a delayed retry or a dead-letter target: %s",
				name, enableStatistics), nil
		case !hasAMQPCount || amqpCount.consumers > 0:
			names, reason = append(names, name), v.c.explainMissingCount(ctx)
		}
	}
	return names, reason, nil
}

// mayHideMessages reports whether a quorum queue may hold messages that are neither ready nor unacked: delayed
// redeliveries (4.3), and unroutable at-least-once dead letters. Only the total counts them. The dead-letter route is
// not checked if this client proved the queue empty before it deleted the route's target, because no earlier dead
// letters can be left.
func (c *Client) mayHideMessages(
	ctx context.Context, vhost string, d count, knownCounts map[string]count,
) (bool, error) {
	live, err := c.readQueueIfUnknown(ctx, vhost, d.Queue, d.live)
	if err != nil {
		return false, ignoreNotFound(err)
	}
	policies, err := c.view.Policies(ctx, vhost)
	if err != nil {
		return false, err
	}
	if hasDelayedRetry(live, policies) {
		return true, nil
	}
	if !deadLettersAtLeastOnce(live, policies) {
		return false, nil
	}
	if d.Total > 0 {
		return true, nil
	}
	if c.provenEmpty.get(objectKey{vhost, d.Queue}) {
		return false, nil
	}
	willArrive, err := c.deadLettersArrive(ctx, vhost, live, policies, knownCounts)
	return !willArrive, err
}

func (c *Client) readQueueIfUnknown(ctx context.Context, vhost, name string, knownQueue LiveQueue) (LiveQueue, error) {
	if knownQueue.Name != "" {
		return knownQueue, nil
	}
	return c.Queue(ctx, vhost, name)
}

// deadLettersArrive reports whether a queue's dead letters are certain to reach a queue that accepts them.
func (c *Client) deadLettersArrive(
	ctx context.Context, vhost string, q LiveQueue, policies []rmqtopology.Policy, knownCounts map[string]count,
) (bool, error) {
	routesByQueue, err := deadLetterRoutes(ctx, freshReader{c}, vhost, []LiveQueue{q})
	route, hasRoute := routesByQueue[q.Name]
	switch {
	case err != nil:
		return false, err
	case !hasRoute:
		return true, nil // the queue drops its dead letters
	case route.KeepsKey:
		return false, nil
	}
	targets := []string{route.Key}
	if route.Exchange != "" {
		targets, err = c.boundQueues(ctx, vhost, route)
		if err != nil {
			return false, err
		}
	}
	for _, name := range targets {
		target, err := c.readQueueIfUnknown(ctx, vhost, name, knownCounts[name].live)
		if ignoreNotFound(err) != nil {
			return false, err
		}
		capacity := (rmqtopology.Queue{Name: name, Type: target.Type, Arguments: target.Arguments}).Capacity(policies)
		if err == nil && isRunning(target.State) &&
			(!capacity.RejectsWhenFull || capacity.Messages == rmqtopology.Unlimited &&
				capacity.Bytes == rmqtopology.Unlimited) {
			return true, nil
		}
	}
	return false, nil
}

// boundQueues returns the queues to which the route's exchange routes its key.
func (c *Client) boundQueues(ctx context.Context, vhost string, route routes.Route) ([]string, error) {
	exchange, err := c.Exchange(ctx, vhost, route.Exchange)
	if err != nil {
		return nil, ignoreNotFound(err)
	}
	bindings, err := c.BindingsFrom(ctx, vhost, route.Exchange)
	subgraph := routes.VHost{Exchanges: []routes.Exchange{{Name: exchange.Name, Type: exchange.Type}}, Bindings: bindings}
	return routes.New(subgraph).Publish(route.Exchange, routes.Message{Key: route.Key, AnyHeaders: true}).Certain, err
}
