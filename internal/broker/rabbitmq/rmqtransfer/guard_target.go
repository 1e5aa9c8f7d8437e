package rmqtransfer

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// checkTarget lists the risks of the queues that the copies reach.
func (g *guard) checkTarget(ctx context.Context, f facts, m *mover) (risks []error) {
	switch sequence := g.m.Sequence; {
	case !m.o.hasTarget():
	case m.o.Exchange == "":
		queue, _ := g.targetQueue(m.o.RoutingKey)
		if !g.acceptLoss {
			g.addSpringCheck(&m.o, func() (*routes.Map, error) { return f.routes(ctx) })
		}
		return append(g.routeRisks(ctx, f, queue.Name), g.checkReceiver(ctx, f, m, queue, true))
	case sequence != nil && m.o.Exchange == sequence.Exchange:
		for _, shard := range sequence.Shards {
			risks = append(risks, g.checkReceiver(ctx, f, m, shard, false))
		}
	case g.cfg.Management != nil:
		return g.checkExchange(ctx, f, m)
	default:
		g.unseen = fmt.Sprintf("the queues behind exchange %q", m.o.Exchange)
	}
	return risks
}

// checkExchange lists the risks of the queues behind the target exchange. If a risk depends on a message's own key, it
// makes those messages fail instead.
func (g *guard) checkExchange(ctx context.Context, f facts, m *mover) (risks []error) {
	vhost, err := f.routes(ctx)
	if err != nil {
		if g.acceptLoss {
			m.warn("the queues behind exchange %q were not checked, and may have dropped messages.", m.o.Exchange)
		}
		return []error{fmt.Errorf("moving to exchange %q %w: checking the limits of its queues %w: %s",
			m.o.Exchange, rmqtopology.ErrMayLose, ErrUnchecked, err.Error())} // not wrapped: advice for the cause would mislead
	}
	route, check := m.o.Route, m.o.Check
	reached := vhost.Publish(m.o.Exchange, routes.Message{Key: m.o.RoutingKey, AnyKey: route != nil, AnyHeaders: true})
	byKey := map[string]error{}
	for i, name := range slices.Concat(reached.Certain, reached.Possible) {
		queue, _ := g.targetQueue(name)
		certain := i < len(reached.Certain)
		if risk := g.checkReceiver(ctx, f, m, queue, certain); certain || route == nil {
			risks = append(risks, risk)
		} else if risk != nil {
			byKey[name] = risk
		}
	}
	if len(byKey) == 0 || g.acceptLoss {
		return risks
	}
	m.o.Check = func(d *amqp091.Delivery) error {
		if err := check(d); err != nil { // a Route comes with a Check
			return err
		}
		reached := vhost.Publish(m.o.Exchange, routes.Message{Key: route(d), AnyHeaders: true})
		for _, name := range slices.Concat(reached.Certain, reached.Possible) {
			if risk := byKey[name]; risk != nil {
				return risk
			}
		}
		return nil
	}
	return risks
}

// checkReceiver returns the risk that a queue drops messages. all says that it gets every copy.
func (g *guard) checkReceiver(ctx context.Context, f facts, m *mover, queue topology.ManifestQueue, all bool) error {
	risk := JoinRisks([]error{
		g.expiryRisk(ctx, f, queue), g.checkCapacity(ctx, f, m, queue, all),
		g.checkBacklogTTL(ctx, f, m, queue, all),
	})
	if risk != nil && g.acceptLoss && !all {
		m.warn("queue %q may have dropped messages at its TTL or length limit.", queue.Name)
	}
	return risk
}

// targetQueue describes a queue that is published to by name, and returns the topic that it may be the work queue of.
func (q Queue) targetQueue(name string) (topology.ManifestQueue, topology.Manifest) {
	topic := q.m.TopicOf(name)
	if topic.WorkQueue.Name == name {
		return topic.WorkQueue, topic
	}
	return topology.ManifestQueue{Name: name}, topic
}

// routeRisks lists the risks of publishing to a queue by name, except for its limits.
func (q Queue) routeRisks(ctx context.Context, f facts, name string) (risks []error) {
	if text := f.migration(ctx, name); text != "" {
		risks = append(risks, fmt.Errorf("moving to queue %q %w, which would be deleted with the queue: %s; "+
			"wait for the migration to finish", name, rmqtopology.ErrMayLose, text))
	}
	_, topic := q.targetQueue(name)
	if topic.WorkQueue.Name == name && rmqtopology.RejectsByKey(topic) && (f.api == nil || !f.api.ReplaysSafely(ctx, topic)) {
		risks = append(risks, fmt.Errorf("moving to queue %[1]q by its name %[2]w: the queue dead-letters by each "+
			"message's routing key, and the key %[1]q is not known to have a route. A message that fails again would be "+
			"dropped. Bind that key in the dead-letter exchange, or move through an exchange, which copies messages to "+
			"every queue that their keys match", name, rmqtopology.ErrMayLose))
	}
	return risks
}

// shortTTL is the longest TTL that makes a queue without consumers an unsafe target.
const shortTTL = time.Hour

// expiryRisk is the risk of a queue that would soon drop the messages, because no consumer takes them.
func (q Queue) expiryRisk(ctx context.Context, f facts, queue topology.ManifestQueue) error {
	known, _, _ := f.deliveries(ctx, queue)
	for _, key := range []string{rmqtopology.ArgMessageTTL, rmqtopology.ArgExpires} {
		ms, set := known.Setting(key).(int64)
		if !set || ms > shortTTL.Milliseconds() || key == rmqtopology.ArgMessageTTL && known.DeadLetters() {
			continue
		}
		state := "it has no consumer"
		switch now, err := f.source.find(queue.Name); {
		case amqp.ReplyCode(err) == amqp091.NotFound, now.Consumers > 0:
			return nil
		case err != nil:
			state = "its consumers cannot be counted (" + err.Error() + ")"
		}
		return fmt.Errorf("moving to queue %q %w: %s, and with %s = %d it drops unread messages. Start a consumer first",
			queue.Name, rmqtopology.ErrMayLose, state, key, ms)
	}
	return nil
}

// checkBacklogTTL keeps a run from building a backlog that would expire before the queue's consumers reach it. It
// returns the risk if the run cannot wait for them.
func (g *guard) checkBacklogTTL(ctx context.Context, f facts, m *mover, queue topology.ManifestQueue, all bool) error {
	known, _, _ := f.deliveries(ctx, queue)
	ms, set := known.Setting(rmqtopology.ArgMessageTTL).(int64)
	if !set || ms > shortTTL.Milliseconds() || known.DeadLetters() {
		return nil
	}
	if now, _ := m.source.find(queue.Name); now.Consumers == 0 { // expiryRisk reports that
		return nil
	}
	if !all || ms == 0 || m.growth != nil && m.growth.queue != queue.Name {
		return fmt.Errorf("moving to queue %q %w: with %s = %d it drops the messages that its consumers do not take in "+
			"time. Give the queue a dead-letter route", queue.Name, rmqtopology.ErrMayLose, rmqtopology.ArgMessageTTL, ms)
	}
	if !g.acceptLoss && !m.o.DryRun {
		m.growth = &growth{queue: queue.Name, consumed: true, ttl: time.Duration(ms) * time.Millisecond, begun: time.Now()}
	}
	return nil
}

// RouteRisks lists the target's risks for callers that publish by themselves, to a queue by name or to a shard through
// its exchange. The caller must also check the queue's length limit.
func (q Queue) RouteRisks(ctx context.Context, conn *amqp.Conn, name string, byName bool) []error {
	f := q.facts(ctx, &source{conn: conn}, true)
	queue, _ := q.targetQueue(name)
	risks := []error{q.expiryRisk(ctx, f, queue)}
	if byName {
		risks = append(q.routeRisks(ctx, f, name), risks...)
	}
	return risks
}

// checkCapacity returns the risk if the messages may not fit into a queue. If that queue gets all of them, it
// makes the run stop before the queue drops its oldest messages.
func (g *guard) checkCapacity(ctx context.Context, f facts, m *mover, queue topology.ManifestQueue, all bool) error {
	name := queue.Name
	known, live, unchecked := f.deliveries(ctx, queue)
	if unchecked != nil && g.cfg.NeedsManagement && !m.source.lacks(name) {
		return fmt.Errorf("moving to queue %q %w: checking its length limit %w: %s",
			name, rmqtopology.ErrMayLose, ErrUnchecked, unchecked.Error()) // not wrapped: advice for the cause would mislead
	}
	c := known.Queue.Capacity(known.Policies)
	limited := !c.Refuses && c.Below(rmqtopology.Boundless())
	expires := g.acceptLoss && known.Setting(rmqtopology.ArgMessageTTL) != nil
	unknown := !live && m.o.Exchange == "" && name != g.source.Name && !known.DeadLetters() && !m.o.DryRun
	if unknown {
		g.unseen = fmt.Sprintf("the policies of queue %q", name)
	} else if !limited && !expires {
		return nil
	}
	target, err := m.source.find(name)
	if amqp.ReplyCode(err) == amqp091.NotFound || err != nil && !limited && !expires {
		return nil // the probe reports a missing queue
	} else if err != nil {
		if g.acceptLoss {
			m.warn("queue %q cannot be counted, and may have dropped messages at its limits.", name)
		}
		return fmt.Errorf("moving to queue %q %w: it has a length limit, and its message count cannot be read: %w",
			name, rmqtopology.ErrMayLose, err)
	}
	if all && limited && m.o.Target == "" {
		m.o.Target, m.o.Capacity = name, c.Messages
	}
	switch overflows := limited && (m.o.Target != name || c.Bytes != rmqtopology.Unlimited); {
	case !all, known.DeadLetters(), m.o.DryRun:
	case overflows, expires, unknown && g.acceptLoss:
		g.counted = append(g.counted, countedQueue{name, target.Messages})
	case unknown && (target.Consumers == 0 || !c.Refuses):
		m.growth = &growth{queue: name, messages: target.Messages, consumed: target.Consumers > 0}
	}
	if !limited {
		return nil
	}
	coming := m.report.Found
	if m.o.Limit > 0 {
		coming = min(coming, m.o.Limit)
	}
	why, fix := c.Shortfall(rmqtopology.Boundless(), int64(target.Messages+coming)), "Move fewer at a time, or set"
	if why == "" {
		return nil
	}
	if c.Bytes != rmqtopology.Unlimited {
		fix = "Set"
	}
	return fmt.Errorf("moving to queue %q %w: it has %d, up to %d would be added, and %s. %s the queue's overflow to "+
		"reject-publish", name, rmqtopology.ErrMayLose, target.Messages, coming, why, fix)
}
