package memory

import (
	"cmp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// queue is what the queues of all brokers have in common. All of it is guarded by the broker's lock.
type queue struct {
	model
	broker *Broker
	name   string
	kind   topology.QueueType

	// returned has requeued messages, which are delivered before the messages in ready. Both are in delivery order.
	returned, ready []*message
	// waiting has delayed messages. stuck has dead letters that could not be routed.
	waiting, stuck map[*message]bool
	sessions       []*session
	// turn is the index of the next session in the round robin.
	turn int
	// events has the scheduled clock event of each message.
	events map[*message]*event

	// retention is the age at which a message is deleted; 0 is never.
	retention  time.Duration
	priorities uint8
	// single is true if only the oldest consumer gets messages (single active consumer).
	single bool
	// unbound is true if no copy reaches the queue.
	unbound bool
}

// model is what one kind of broker does with the messages of a queue. The broker's lock is held in every method.
type model interface {
	// accept converts a published message to its stored form. copied returns the message that is published for a copy.
	accept(m redeliver.Message) (*message, error)
	copied(c consumer.Copy) redeliver.Message
	// arrive puts a published or dead-lettered message into the queue.
	arrive(m *message)
	// dispatch delivers ready messages to consumers that have capacity.
	dispatch()
	// settle settles a message that a session had; lose puts it back because its session was lost. The caller dispatches.
	settle(s *session, m *message, verb consumer.Verb, after time.Duration)
	lose(m *message)
	// show returns a message as the next consumer would see it. received returns it as its current consumer sees it.
	show(m *message) redeliver.Message
	received(m *message) consumer.Delivery
}

// models make the model of a queue, by the kind of broker.
var models = map[string]func(*queue, topology.ManifestQueue) model{
	rmqtopology.Name:   newRabbitMQ,
	sqstopology.Name:   newSQS,
	natstopology.Name:  newNATS,
	redistopology.Name: newRedis,
	kafkatopology.Name: newKafka,
}

func newQueue(b *Broker, kind string, from topology.ManifestQueue) *queue {
	q := &queue{
		broker: b, name: from.Name, kind: from.Type,
		waiting: make(map[*message]bool), stuck: make(map[*message]bool), events: make(map[*message]*event),
	}
	q.model = models[kind](q, from)
	return q
}

// at schedules do for the time due. It removes m from waiting and stuck just before do runs.
func (q *queue) at(due time.Time, m *message, do func()) {
	q.events[m] = q.broker.clock.at(due, func() {
		q.broker.mu.Lock()
		defer q.broker.mu.Unlock()
		delete(q.events, m)
		delete(q.waiting, m)
		delete(q.stuck, m)
		do()
	})
}

// hide makes a message invisible for a duration. The caller dispatches.
func (q *queue) hide(m *message, while time.Duration) {
	if while <= 0 {
		q.insert(m)
		return
	}
	q.waiting[m] = true
	q.at(q.broker.clock.Now().Add(while), m, func() {
		q.insert(m)
		q.dispatch()
	})
}

// expire deletes what is older than the retention.
func (q *queue) expire() {
	if now := q.broker.clock.Now(); q.retention > 0 {
		q.ready = slices.DeleteFunc(q.ready, func(m *message) bool { return !now.Before(m.due) })
	}
}

// insert puts a message in its place, by priority and then in the order in which messages came. A classic queue places
// requeued messages the same way.
func (q *queue) insert(m *message) {
	i := len(q.ready)
	for i > 0 && q.before(m, q.ready[i-1]) {
		i--
	}
	q.ready = slices.Insert(q.ready, i, m)
}

func (q *queue) before(a, b *message) bool {
	if p, o := min(a.Priority, q.priorities), min(b.Priority, q.priorities); p != o {
		return p > o
	}
	return a.arrival < b.arrival
}

// head is the message that is delivered next, or nil if there is none.
func (q *queue) head() *message {
	switch {
	case len(q.returned) > 0:
		return q.returned[0]
	case len(q.ready) > 0:
		return q.ready[0]
	default:
		return nil
	}
}

// pop takes the head out.
func (q *queue) pop() *message {
	from := &q.ready
	if len(q.returned) > 0 {
		from = &q.returned
	}
	m := (*from)[0]
	(*from)[0] = nil
	*from = (*from)[1:]
	return m
}

// receiver is the session that gets the next message, or nil if none can take one.
func (q *queue) receiver() *session {
	if q.single {
		for _, s := range q.sessions {
			if !s.stopped {
				return s.ifRoom()
			}
		}
		return nil
	}
	for i := range q.sessions {
		k := (q.turn + i) % len(q.sessions)
		if s := q.sessions[k].ifRoom(); s != nil {
			q.turn = k + 1
			return s
		}
	}
	return nil
}

// away are the messages that are neither ready nor stuck.
func (q *queue) away() []*message {
	var all []*message
	for _, s := range q.sessions {
		for _, m := range s.unsettled {
			all = append(all, m)
		}
	}
	for m := range q.waiting {
		all = append(all, m)
	}
	return inOrder(all)
}

func (q *queue) all() []*message {
	all := append(q.away(), q.returned...)
	all = append(all, q.ready...)
	for m := range q.stuck {
		all = append(all, m)
	}
	return inOrder(all)
}

func inOrder(msgs []*message) []*message {
	slices.SortFunc(msgs, func(a, b *message) int { return cmp.Compare(a.arrival, b.arrival) })
	return msgs
}
