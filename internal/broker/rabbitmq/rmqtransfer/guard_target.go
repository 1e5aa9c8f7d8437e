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

// checkTarget lists the risks of the queues that receive the copies, which are the messages that a run (one move)
// republishes. A risk is an error that describes how messages could be lost.
func (g *guard) checkTarget(ctx context.Context, f vhostInfo, m *mover) (risks []error) {
	switch sequence := g.manifest.Sequence; {
	case !m.opts.hasTarget():
	case m.opts.Exchange == "":
		queue, _ := g.targetQueue(m.opts.RoutingKey)
		if !g.acceptLoss {
			g.addKeyChecks(ctx, &m.opts, func() vhostInfo { return f })
		}
		return append(g.routeRisks(ctx, f, queue.Name), g.checkReceiver(ctx, f, m, queue, true))
	case sequence != nil && m.opts.Exchange == sequence.Exchange:
		for _, shard := range sequence.Shards {
			risks = append(risks, g.checkReceiver(ctx, f, m, shard, false))
		}
	case g.cfg.Management != nil:
		return g.checkExchange(ctx, f, m)
	default:
		g.uncheckedSettings = fmt.Sprintf("the queues behind exchange %q", m.opts.Exchange)
	}
	return risks
}

// checkExchange lists the risks of the queues behind the target exchange. If messages keep their original routing keys,
// only some may reach a risky queue. That risk is not listed: Options.Check is extended to refuse just those messages.
func (g *guard) checkExchange(ctx context.Context, f vhostInfo, m *mover) (risks []error) {
	routing, err := f.routes(ctx)
	if err != nil {
		if g.acceptLoss {
			m.warn("the queues behind exchange %q were not checked, and may have dropped messages.", m.opts.Exchange)
		}
		// Include the cause as text only, so that callers do not match it and add misleading advice.
		return []error{fmt.Errorf("moving to exchange %q %w: checking the limits of its queues %w: %s",
			m.opts.Exchange, rmqtopology.ErrMayLose, ErrUnchecked,
			err.Error())}
	}
	route, check := m.opts.Route, m.opts.Check
	targets := routing.Publish(m.opts.Exchange, routes.Message{
		Key: m.opts.RoutingKey, AnyKey: route != nil, AnyHeaders: true,
	})
	risksByQueue := map[string]error{}
	for i, name := range slices.Concat(targets.Certain, targets.Possible) {
		queue, _ := g.targetQueue(name)
		isCertain := i < len(targets.Certain)
		if risk := g.checkReceiver(ctx, f, m, queue, isCertain); isCertain || route == nil {
			risks = append(risks, risk)
		} else if risk != nil {
			risksByQueue[name] = risk
		}
	}
	if len(risksByQueue) == 0 || g.acceptLoss {
		return risks
	}
	m.opts.Check = func(d *amqp091.Delivery) error {
		// check is not nil, because [Queue.Resolve] sets Options.Check whenever it sets Options.Route.
		if err := check(d); err != nil {
			return err
		}
		targets := routing.Publish(m.opts.Exchange, routes.Message{Key: route(d), AnyHeaders: true})
		for _, name := range slices.Concat(targets.Certain, targets.Possible) {
			if risk := risksByQueue[name]; risk != nil {
				return risk
			}
		}
		return nil
	}
	return risks
}

// checkReceiver returns the risk that a queue drops messages. getsAllCopies is false if only some copies may reach it.
func (g *guard) checkReceiver(
	ctx context.Context, f vhostInfo, m *mover, queue topology.ManifestQueue, getsAllCopies bool,
) error {
	risk := JoinRisks([]error{
		g.expiryRisk(ctx, f, queue), g.checkCapacity(ctx, f, m, queue, getsAllCopies),
		g.checkBacklogTTL(ctx, f, m, queue, getsAllCopies),
	})
	if risk != nil && g.acceptLoss && !getsAllCopies {
		m.warn("queue %q may have dropped messages at its TTL or length limit.", queue.Name)
	}
	return risk
}

// targetQueue describes a queue that is published to by name, and returns the manifest of the topic whose work queue it
// may be.
func (q Queue) targetQueue(name string) (topology.ManifestQueue, topology.Manifest) {
	topic := q.manifest.TopicOf(name)
	if topic.WorkQueue.Name == name {
		return topic.WorkQueue, topic
	}
	return topology.ManifestQueue{Name: name}, topic
}

// routeRisks lists the risks of publishing to a queue by name: an unfinished migration, and a routing key without a
// dead-letter route. It does not check TTLs or length limits.
func (q Queue) routeRisks(ctx context.Context, f vhostInfo, name string) (risks []error) {
	if text := f.describeMigration(ctx, name); text != "" {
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
func (q Queue) expiryRisk(ctx context.Context, f vhostInfo, queue topology.ManifestQueue) error {
	settings, _, _ := f.queueSettings(ctx, queue)
	for _, key := range []string{rmqtopology.ArgMessageTTL, rmqtopology.ArgExpires} {
		ms, isSet := settings.Setting(key).(int64)
		if !isSet || ms > shortTTL.Milliseconds() || key == rmqtopology.ArgMessageTTL && settings.DeadLetters() {
			continue
		}
		state := "it has no consumer"
		switch target, err := f.source.findQueue(queue.Name); {
		case amqp.ReplyCode(err) == amqp091.NotFound, target.Consumers > 0:
			return nil
		case err != nil:
			state = "its consumers cannot be counted (" + err.Error() + ")"
		}
		return fmt.Errorf("moving to queue %q %w: %s, and with %s = %d it drops unread messages. Start a consumer first",
			queue.Name, rmqtopology.ErrMayLose, state, key, ms)
	}
	return nil
}

// checkBacklogTTL keeps a run from building a backlog that would expire before the queue's consumers reach it. It does
// so with a [targetWatch], which makes the run wait for the consumers before each publish. It returns the risk if the
// run cannot wait for them.
func (g *guard) checkBacklogTTL(
	ctx context.Context, f vhostInfo, m *mover, queue topology.ManifestQueue, getsAllCopies bool,
) error {
	settings, _, _ := f.queueSettings(ctx, queue)
	ms, isSet := settings.Setting(rmqtopology.ArgMessageTTL).(int64)
	if !isSet || ms > shortTTL.Milliseconds() || settings.DeadLetters() {
		return nil
	}
	// A queue without consumers is reported by expiryRisk instead.
	if target, _ := m.source.findQueue(queue.Name); target.Consumers == 0 {
		return nil
	}
	if !getsAllCopies || ms == 0 || m.watch != nil && m.watch.queue != queue.Name {
		return fmt.Errorf("moving to queue %q %w: with %s = %d it drops the messages that its consumers do not take in "+
			"time. Give the queue a dead-letter route", queue.Name, rmqtopology.ErrMayLose, rmqtopology.ArgMessageTTL, ms)
	}
	if !g.acceptLoss && !m.opts.DryRun {
		m.watch = &targetWatch{
			queue: queue.Name, hasConsumers: true, ttl: time.Duration(ms) * time.Millisecond, startedAt: time.Now(),
		}
	}
	return nil
}

// RouteRisks lists the target's risks for callers that publish by themselves, to a queue by name or to a shard (one
// queue of an ordered topic) through its exchange. The caller must also check the queue's length limit.
func (q Queue) RouteRisks(ctx context.Context, conn *amqp.Conn, name string, byName bool) []error {
	f := q.vhostInfo(ctx, &source{conn: conn}, true)
	queue, _ := q.targetQueue(name)
	risks := []error{q.expiryRisk(ctx, f, queue)}
	if byName {
		risks = append(q.routeRisks(ctx, f, name), risks...)
	}
	return risks
}

// checkCapacity returns the risk if the messages may not fit into a queue. If that queue gets all of them, it
// makes the run stop before the queue drops its oldest messages.
func (g *guard) checkCapacity(
	ctx context.Context, f vhostInfo, m *mover, queue topology.ManifestQueue, getsAllCopies bool,
) error {
	name := queue.Name
	settings, isLive, settingsErr := f.queueSettings(ctx, queue)
	if settingsErr != nil && g.cfg.NeedsManagement && !m.source.isQueueMissing(name) {
		// Include the cause as text only, so that callers do not match it and add misleading advice.
		return fmt.Errorf("moving to queue %q %w: checking its length limit %w: %s",
			name, rmqtopology.ErrMayLose, ErrUnchecked, settingsErr.Error())
	}
	c := settings.Queue.Capacity(settings.Policies)
	dropsAtLimit := !c.RejectsWhenFull && c.MayFallShortOf(rmqtopology.UnlimitedCapacity())
	mayExpire := g.acceptLoss && settings.Setting(rmqtopology.ArgMessageTTL) != nil
	hasUnknownPolicies := !isLive && m.opts.Exchange == "" && name != g.source.Name && !settings.DeadLetters() &&
		!m.opts.DryRun
	if hasUnknownPolicies {
		g.uncheckedSettings = fmt.Sprintf("the policies of queue %q", name)
	} else if !dropsAtLimit && !mayExpire {
		return nil
	}
	target, err := m.source.findQueue(name)
	if amqp.ReplyCode(err) == amqp091.NotFound || err != nil && !dropsAtLimit && !mayExpire {
		// Report no risk if the queue has no known limit or is missing. [mover.probe] reports a missing queue.
		return nil
	} else if err != nil {
		if g.acceptLoss {
			m.warn("queue %q cannot be counted, and may have dropped messages at its limits.", name)
		}
		return fmt.Errorf("moving to queue %q %w: it has a length limit, and its message count cannot be read: %w",
			name, rmqtopology.ErrMayLose, err)
	}
	if getsAllCopies && dropsAtLimit && m.opts.Target == "" {
		m.opts.Target, m.opts.Capacity = name, c.Messages
	}
	switch mayOverflow := dropsAtLimit && (m.opts.Target != name || c.Bytes != rmqtopology.Unlimited); {
	case !getsAllCopies, settings.DeadLetters(), m.opts.DryRun:
	case mayOverflow, mayExpire, hasUnknownPolicies && g.acceptLoss:
		g.countedQueues = append(g.countedQueues, countedQueue{name, target.Messages})
	case hasUnknownPolicies && (target.Consumers == 0 || !c.RejectsWhenFull):
		m.watch = &targetWatch{queue: name, highestCount: target.Messages, hasConsumers: target.Consumers > 0}
	}
	if !dropsAtLimit {
		return nil
	}
	incomingCount := m.report.Found
	if m.opts.Limit > 0 {
		incomingCount = min(incomingCount, m.opts.Limit)
	}
	reason := c.Shortfall(rmqtopology.UnlimitedCapacity(), int64(target.Messages+incomingCount))
	fix := "Move fewer at a time, or set"
	if reason == "" {
		return nil
	}
	if c.Bytes != rmqtopology.Unlimited {
		fix = "Set"
	}
	return fmt.Errorf("moving to queue %q %w: it has %d, up to %d would be added, and %s. %s the queue's overflow to "+
		"reject-publish", name, rmqtopology.ErrMayLose, target.Messages, incomingCount, reason, fix)
}
