package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// defaultLimit is the delivery limit of a quorum queue that states none, since 4.0.
	defaultLimit = 20
	// unlimited is the limit of a queue that has none.
	unlimited = -1
	// deadLetterRetryDelay is how long an unroutable dead letter is kept before the queue tries again.
	deadLetterRetryDelay = 180 * time.Second
)

// The broker's reasons for dead-lettering a message.
const (
	reasonRejected      = "rejected"
	reasonExpired       = "expired"
	reasonDeliveryLimit = "delivery_limit"
)

// requeueCause is how a message was requeued.
type requeueCause uint8

const (
	byReject requeueCause = iota
	byNack
	byLoss
)

// rabbitMQ is the model of a queue of RabbitMQ.
type rabbitMQ struct {
	*queue
	version version
	quorum  bool
	// ttl is how long a message stays; 0 is for ever.
	ttl time.Duration
	// deadExchange and deadKey are the dead-letter route, if hasDeadRoute is true. With an empty key, a message keeps
	// its routing key.
	hasDeadRoute bool
	deadExchange string
	deadKey      string
	// isAtLeastOnce is true if a message that cannot be dead-lettered stays in the queue.
	isAtLeastOnce bool
	// limit is the delivery limit, or the constant unlimited.
	limit int64
	// requeuesLast is true if requeued messages go to the back of the queue.
	requeuesLast bool
	// delaysRequeues is true if a requeued message waits for delayMin times its delivery count, at most delayMax.
	delaysRequeues     bool
	delayMin, delayMax time.Duration
}

func newRabbitMQ(q *queue, spec topology.ManifestQueue) model {
	args, v := spec.Arguments, q.broker.version
	r := &rabbitMQ{queue: q, version: v, quorum: spec.Type == rmqtopology.Quorum, limit: unlimited}
	r.ttl = milliseconds(args[rmqtopology.ArgMessageTTL])
	r.deadExchange, r.hasDeadRoute = args[rmqtopology.ArgDeadLetterExchange].(string)
	r.deadKey, _ = args[rmqtopology.ArgDeadLetterKey].(string)
	r.isAtLeastOnce = args[rmqtopology.ArgDeadLetterStrategy] == "at-least-once"
	q.isSingleActive = args[rmqtopology.ArgSingleActiveConsumer] == true
	if maxPriority, ok := args[rmqtopology.ArgMaxPriority].(int64); ok {
		q.maxPriority = uint8(maxPriority) //nolint:gosec // the manifest's, at most 255
	}
	if !r.quorum {
		return r
	}
	limit, hasLimit := args[rmqtopology.ArgDeliveryLimit].(int64)
	switch {
	case hasLimit && (limit >= 0 || v == v3): // on 3.10 a negative limit does not mean unlimited
		r.limit = max(0, limit)
	case !hasLimit && v >= v4:
		r.limit = defaultLimit
	}
	r.requeuesLast = v == v3 && !hasLimit || v == v4 && r.limit == unlimited
	if v >= v43 && args[rmqtopology.ArgDelayedRetryType] == "all" {
		r.delaysRequeues = true
		r.delayMin, r.delayMax = milliseconds(args[rmqtopology.ArgDelayedRetryMin]), milliseconds(args[rmqtopology.ArgDelayedRetryMax])
	}
	return r
}

func milliseconds(value any) time.Duration {
	ms, _ := value.(int64)
	return time.Duration(ms) * time.Millisecond
}

func (r *rabbitMQ) enqueue(m *message) {
	if r.ttl > 0 {
		m.expiresAt = r.broker.clock.Now().Add(r.ttl)
	}
	r.insert(m)
	r.dispatch()
	r.scheduleExpiry()
}

func (r *rabbitMQ) dispatch() {
	for r.head() != nil {
		s := r.nextReceiver()
		if s == nil {
			return
		}
		s.deliver(r.pop())
	}
}

// scheduleExpiry schedules the expiry of the queue's first message. No other message expires before it.
func (r *rabbitMQ) scheduleExpiry() {
	m := r.head()
	if r.ttl == 0 || m == nil || r.events[m] != nil {
		return
	}
	r.schedule(m.expiresAt, m, func() {
		if r.head() == m {
			r.deadLetter(r.pop(), reasonExpired)
			r.scheduleExpiry()
		}
	})
}

// rabbitMQSession implements consumer.RequeueCounter.
type rabbitMQSession struct{ *session }

func (s rabbitMQSession) RequeueUsesRetry() bool { return s.client.broker.version < v43 }

// Shed implements consumer.Shedder.
func (rabbitMQSession) Shed(*consumer.Delivery, time.Time) bool { return true }

// watchTimeout ends a session once a delivery is older than the consumer timeout. RabbitMQ checks that every minute.
func (r *rabbitMQ) watchTimeout(s *session) {
	b := r.broker
	b.clock.at(b.clock.Now().Add(time.Minute), func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		isLate, cutoff := false, b.clock.Now().Add(-b.consumerTimeout)
		for _, m := range s.unsettled {
			isLate = isLate || m.deliveredAt.Before(cutoff)
		}
		if !isLate {
			if s.endErr == nil {
				r.watchTimeout(s)
			}
			return
		}
		for _, m := range s.lose(&consumer.LostError{Reason: consumer.LostConsumerTimeout}) {
			// RabbitMQ 4.3 does not raise the delivery count after a consumer timeout, so treat it as a nack.
			r.requeue(m, byNack)
		}
		r.dispatch()
	})
}

func (r *rabbitMQ) settle(_ *session, m *message, verb consumer.Verb, _ time.Duration) {
	switch verb {
	case consumer.VerbRequeue:
		r.requeue(m, byReject)
	case consumer.VerbHandBack:
		r.requeue(m, byNack)
	case consumer.VerbDeadLetter:
		r.deadLetter(m, reasonRejected)
	}
}

func (r *rabbitMQ) lose(m *message) { r.requeue(m, byLoss) }

// requeue puts a message back that a consumer had, and counts that as the emulated version does.
func (r *rabbitMQ) requeue(m *message, cause requeueCause) {
	m.wasDelivered = true
	if r.quorum {
		m.acquiredCount++
		if cause != byNack || r.version < v43 {
			m.count++
		}
		if cause == byLoss {
			m.lostCount++
		}
		if r.limit != unlimited && m.count > r.limit {
			r.deadLetter(m, reasonDeliveryLimit)
			return
		}
	}
	if !r.delaysRequeues {
		r.restore(m)
		r.scheduleExpiry()
		return
	}
	r.waiting[m] = true
	delay := min(r.delayMin*time.Duration(max(1, m.count)), r.delayMax)
	r.schedule(r.broker.clock.Now().Add(delay), m, func() {
		r.restore(m)
		r.dispatch()
	})
}

// restore puts a requeued message back among the ready messages.
func (r *rabbitMQ) restore(m *message) {
	switch {
	case !r.quorum:
		r.insert(m)
	case r.requeuesLast:
		r.ready = append(r.ready, m)
	default:
		r.requeued = append(r.requeued, m)
	}
}

// deadLetter dead-letters a message, or drops it if the queue has no dead-letter route.
func (r *rabbitMQ) deadLetter(m *message, reason string) {
	if !r.hasDeadRoute {
		return
	}
	key := cmp.Or(r.deadKey, m.RoutingKey)
	targets := r.broker.route(r.deadExchange, key)
	if len(targets) == 0 {
		if r.isAtLeastOnce { // it tries again later
			r.unroutable[m] = true
			r.schedule(r.broker.clock.Now().Add(deadLetterRetryDelay), m, func() { r.deadLetter(m, reason) })
		}
		return
	}
	for _, target := range targets {
		// Give each target a separate copy, although the topologies that we create have only one target.
		dead := *m
		dead.recordDeath(redeliver.Death{
			Queue: r.name, Reason: reason, Exchange: m.Exchange, RoutingKeys: []string{m.RoutingKey}, Time: r.broker.clock.Now().Truncate(time.Second),
		}, r.version, r.quorum && target.kind == rmqtopology.Quorum)
		dead.Exchange, dead.RoutingKey = r.deadExchange, key
		r.broker.enqueue(target, &dead)
	}
}

// withDirectRoutes adds dead-letter arguments to the work and hold queues of a topic with the convention "custom". Such
// a manifest relies on these routes but does not state them. The added routes all use the default exchange.
func withDirectRoutes(m topology.Manifest) topology.Manifest {
	route := func(q *topology.ManifestQueue, to string) {
		q.Arguments = q.Arguments.Clone()
		q.Arguments[rmqtopology.ArgDeadLetterExchange], q.Arguments[rmqtopology.ArgDeadLetterKey] = "", to
	}
	if to := rmqtopology.RejectsTo(m); to != "" {
		route(&m.WorkQueue, to)
	}
	m.HoldQueues = slices.Clone(m.HoldQueues)
	for i := range m.HoldQueues {
		route(&m.HoldQueues[i].ManifestQueue, m.WorkQueue.Name)
	}
	return m
}
