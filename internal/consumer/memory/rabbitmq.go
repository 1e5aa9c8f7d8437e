package memory

import (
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
	// keptFor is how long an unroutable dead letter is kept before the queue tries again.
	keptFor = 180 * time.Second
)

// The broker's reasons for dead-lettering a message.
const (
	rejected      = "rejected"
	expired       = "expired"
	deliveryLimit = "delivery_limit"
)

// way is how a message was requeued.
type way uint8

const (
	byReject way = iota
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
	// deadExchange and deadKey are the dead-letter route, if deadLetters is true. With an empty key, a message keeps
	// its routing key.
	deadLetters  bool
	deadExchange string
	deadKey      string
	// keepsDead: a message that cannot be dead-lettered stays.
	keepsDead bool
	// limit is the delivery limit; unlimited is none.
	limit int64
	// requeuesLast is true if requeued messages go to the back of the queue.
	requeuesLast bool
	// delays is true if a requeued message waits for delayMin times its count, at most delayMax.
	delays             bool
	delayMin, delayMax time.Duration
}

func newRabbitMQ(q *queue, from topology.ManifestQueue) model {
	args, v := from.Arguments, q.broker.version
	r := &rabbitMQ{queue: q, version: v, quorum: from.Type == rmqtopology.Quorum, limit: unlimited}
	r.ttl = milliseconds(args[rmqtopology.ArgMessageTTL])
	r.deadExchange, r.deadLetters = args[rmqtopology.ArgDeadLetterExchange].(string)
	r.deadKey, _ = args[rmqtopology.ArgDeadLetterKey].(string)
	r.keepsDead = args[rmqtopology.ArgDeadLetterStrategy] == "at-least-once"
	q.single = args[rmqtopology.ArgSingleActiveConsumer] == true
	if top, ok := args[rmqtopology.ArgMaxPriority].(int64); ok {
		q.priorities = uint8(top) //nolint:gosec // the manifest's, at most 255
	}
	if !r.quorum {
		return r
	}
	limit, limited := args[rmqtopology.ArgDeliveryLimit].(int64)
	switch {
	case limited && (limit >= 0 || v == v3): // on 3.10 a negative limit does not mean unlimited
		r.limit = max(0, limit)
	case !limited && v >= v4:
		r.limit = defaultLimit
	}
	r.requeuesLast = v == v3 && !limited || v == v4 && r.limit == unlimited
	if v >= v43 && args[rmqtopology.ArgDelayedRetryType] == "all" {
		r.delays = true
		r.delayMin, r.delayMax = milliseconds(args[rmqtopology.ArgDelayedRetryMin]), milliseconds(args[rmqtopology.ArgDelayedRetryMax])
	}
	return r
}

func milliseconds(value any) time.Duration {
	ms, _ := value.(int64)
	return time.Duration(ms) * time.Millisecond
}

func (r *rabbitMQ) arrive(m *message) {
	if r.ttl > 0 {
		m.due = r.broker.clock.Now().Add(r.ttl)
	}
	r.insert(m)
	r.dispatch()
	r.watch()
}

func (r *rabbitMQ) dispatch() {
	for r.head() != nil {
		s := r.receiver()
		if s == nil {
			return
		}
		s.deliver(r.pop())
	}
}

// watch schedules the expiry of the queue's first message. No other message expires before it.
func (r *rabbitMQ) watch() {
	m := r.head()
	if r.ttl == 0 || m == nil || r.events[m] != nil {
		return
	}
	r.at(m.due, m, func() {
		if r.head() == m {
			r.giveUp(r.pop(), expired)
			r.watch()
		}
	})
}

// rabbitMQSession implements consumer.Counter.
type rabbitMQSession struct{ *session }

func (s rabbitMQSession) CountsHandBack() bool { return s.client.broker.version < v43 }

// watchTimeout ends a session once a delivery is older than the consumer timeout. RabbitMQ checks that every minute.
func (r *rabbitMQ) watchTimeout(s *session) {
	b := r.broker
	b.clock.at(b.clock.Now().Add(time.Minute), func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		late, before := false, b.clock.Now().Add(-b.consumerTimeout)
		for _, m := range s.unsettled {
			late = late || m.deliveredAt.Before(before)
		}
		if !late {
			if s.lost == nil {
				r.watchTimeout(s)
			}
			return
		}
		for _, m := range s.lose(&consumer.LostError{Reason: consumer.LostConsumerTimeout}) {
			r.requeue(m, byNack) // 4.3 does not count it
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
		r.giveUp(m, rejected)
	}
}

func (r *rabbitMQ) lose(m *message) { r.requeue(m, byLoss) }

// requeue puts a message back that a consumer had, and counts that as the emulated version does.
func (r *rabbitMQ) requeue(m *message, how way) {
	m.delivered = true
	if r.quorum {
		m.acquired++
		if how != byNack || r.version < v43 {
			m.count++
		}
		if how == byLoss {
			m.lost++
		}
		if r.limit != unlimited && m.count > r.limit {
			r.giveUp(m, deliveryLimit)
			return
		}
	}
	if !r.delays {
		r.restore(m)
		r.watch()
		return
	}
	r.waiting[m] = true
	delay := min(r.delayMin*time.Duration(max(1, m.count)), r.delayMax)
	r.at(r.broker.clock.Now().Add(delay), m, func() {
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
		r.returned = append(r.returned, m)
	}
}

// giveUp dead-letters a message, or drops it if the queue has no dead-letter route.
func (r *rabbitMQ) giveUp(m *message, reason string) {
	if !r.deadLetters {
		return
	}
	key := r.deadKey
	if key == "" {
		key = m.RoutingKey
	}
	targets := r.broker.route(r.deadExchange, key)
	if len(targets) == 0 {
		if r.keepsDead { // it tries again later
			r.stuck[m] = true
			r.at(r.broker.clock.Now().Add(keptFor), m, func() { r.giveUp(m, reason) })
		}
		return
	}
	for _, target := range targets {
		dead := *m // a copy for each, though there is one target in every topology of the contract
		dead.die(redeliver.Death{
			Queue: r.name, Reason: reason, Exchange: m.Exchange, RoutingKeys: []string{m.RoutingKey}, Time: r.broker.clock.Now().Truncate(time.Second),
		}, r.version, r.quorum && target.kind == rmqtopology.Quorum)
		dead.Exchange, dead.RoutingKey = r.deadExchange, key
		r.broker.arrive(target, &dead)
	}
}

// withDirectRoutes gives a custom topic's queues the routes that its manifest relies on and does not state. They all
// take the default exchange.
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
