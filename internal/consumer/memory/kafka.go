package memory

import (
	"bytes"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// kafkaPartitions is how many partitions each topic has.
const kafkaPartitions = 4

// kafka is the model of a Kafka topic with its group. Each partition belongs to one session. Commits and rebalances
// take no time, and a hold queue moves its due records to the work queue.
type kafka struct {
	*queue
	topic string
	added int
	// owners has each partition's session, and delivered its unsettled records.
	owners    [kafkaPartitions]*session
	delivered [kafkaPartitions]map[*message]*kafkaDelivery
}

// kafkaRecord is what the model knows about a message besides its content.
type kafkaRecord struct {
	partition, retries int
	waitsUntil         time.Time
	// careful is true once a session has been lost while handling the record. The record's handler calls are counted
	// from then on.
	careful bool
}

type kafkaDelivery struct {
	*message
	tag   uint64
	begun bool
	lost  atomic.Bool
}

func newKafka(q *queue, from topology.ManifestQueue) model {
	k := &kafka{queue: q, topic: from.Kafka.Topic}
	for p := range k.delivered {
		k.delivered[p] = map[*message]*kafkaDelivery{}
	}
	return k
}

func (q *kafka) accept(m redeliver.Message) (*message, error) {
	stored := &message{Message: redeliver.Message{ID: m.ID, Body: bytes.Clone(m.Body), RoutingKey: m.RoutingKey}}
	stored.Timestamp, stored.partition = m.Timestamp, q.added%kafkaPartitions
	if m.RoutingKey != "" {
		stored.partition = int(crc32.ChecksumIEEE([]byte(m.RoutingKey)) % kafkaPartitions)
	}
	if m.Timestamp.IsZero() {
		stored.Timestamp = q.broker.clock.Now()
	}
	if m.ID == "" {
		stored.ID = fmt.Sprintf("%s:%d:%d", q.topic, stored.partition, q.added)
	}
	q.added++
	for name, value := range m.Headers {
		if name == topology.HeaderMessageID {
			stored.ID = topology.HeaderText(value)
			continue
		}
		text, ok := kafkaHeader(value)
		if !ok {
			return nil, fmt.Errorf("header %q is a %T, which Kafka cannot carry: use text, bytes or a number", name, value)
		}
		if stored.Headers == nil {
			stored.Headers = map[string]any{}
		}
		stored.Headers[name] = text
	}
	return stored, nil
}

// kafkaHeader turns a value into text, or a list of values into a list of texts.
func kafkaHeader(value any) (any, bool) {
	list, repeated := value.([]any)
	if !repeated {
		return topology.ScalarText(value)
	}
	texts := make([]any, len(list))
	for i, one := range list {
		var ok bool
		if texts[i], ok = topology.ScalarText(one); !ok {
			return nil, false
		}
	}
	return texts, true
}

func (q *kafka) copied(c consumer.Copy) redeliver.Message {
	m, headers := c.Message, map[string]any{}
	maps.Copy(headers, m.Headers)
	for _, name := range c.Unset {
		delete(headers, name)
	}
	for name, value := range c.Set {
		if value != "" {
			headers[name] = value
		}
	}
	return redeliver.Message{ID: m.ID, Body: m.Body, RoutingKey: m.RoutingKey, Headers: headers}
}

func (q *kafka) arrive(m *message) {
	hold, holds := q.broker.holds[q.name]
	if !holds {
		q.insert(m)
		q.dispatch()
		return
	}
	q.waiting[m] = true
	q.at(q.broker.clock.Now().Add(hold.delay), m, func() {
		if home := q.broker.queues[hold.home]; home != nil {
			q.broker.arrive(home, m)
		}
	})
}

func (q *kafka) dispatch() {
	var open [kafkaPartitions]bool
	for p := range open {
		open[p] = q.assign(p) && q.owners[p].ifRoom() != nil
	}
	for i := 0; i < len(q.ready) && slices.Contains(open[:], true); i++ {
		m := q.ready[i]
		if s := q.owners[m.partition]; open[m.partition] && s.ifRoom() != nil {
			q.ready = slices.Delete(q.ready, i, i+1)
			i--
			s.deliver(m)
			q.delivered[m.partition][m] = &kafkaDelivery{message: m, tag: s.tags}
		} else {
			open[m.partition] = false
		}
	}
}

// assign moves a partition to the session that should have it, and reports whether that has it now. The old owner
// loses its records at once, and keeps the partition until its running handlers have returned.
func (q *kafka) assign(p int) bool {
	if len(q.sessions) == 0 {
		return false
	}
	old, next := q.owners[p], q.sessions[p%len(q.sessions)]
	if old == next {
		return true
	}
	for m, d := range q.delivered[p] {
		if d.begun || old.lost != nil { // lose requeues the records of a lost session
			continue
		}
		d.lost.Store(true)
		old.revoke(d.tag)
		delete(q.delivered[p], m)
		m.delivered = true
		q.insert(m)
	}
	if len(q.delivered[p]) == 0 {
		q.owners[p] = next
	}
	return q.owners[p] == next
}

func (q *kafka) settle(_ *session, m *message, verb consumer.Verb, _ time.Duration) {
	if delete(q.delivered[m.partition], m); verb != consumer.VerbAck {
		m.delivered = true
		q.insert(m)
	}
}

func (q *kafka) lose(m *message) {
	if d := q.delivered[m.partition][m]; d.begun {
		if m.careful {
			m.count++
		}
		m.careful = true
	}
	q.settle(nil, m, consumer.VerbHandBack, 0)
}

func (q *kafka) show(m *message) redeliver.Message {
	shown := m.Message
	shown.Redelivered = m.delivered
	return shown
}

func (q *kafka) received(m *message) consumer.Delivery {
	return consumer.Delivery{
		Message: q.show(m), Count: m.count, Retries: m.retries, Due: m.waitsUntil, Entry: q.delivered[m.partition][m],
	}
}

// kafkaSession implements consumer.Journal and consumer.Leaser.
type kafkaSession struct {
	*session
	topic *kafka
}

func kafkaDeliveryOf(d *consumer.Delivery) *kafkaDelivery { return d.Entry.(*kafkaDelivery) }

// Lost implements consumer.Leaser.
func (s kafkaSession) Lost(d *consumer.Delivery) bool {
	return s.alive.Err() != nil || kafkaDeliveryOf(d).lost.Load()
}

// Lease implements consumer.Leaser. A running handler loses its record only with the session.
func (s kafkaSession) Lease(ctx context.Context, _ *consumer.Delivery) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	stop := context.AfterFunc(s.alive, func() { cancel(redeliver.ErrLeaseLost) })
	return ctx, func() { stop(); cancel(nil) }
}

// Begin implements consumer.Journal.
func (s kafkaSession) Begin(_ context.Context, d *consumer.Delivery) error {
	s.lock()
	defer s.unlock()
	if s.Lost(d) {
		return redeliver.ErrLeaseLost
	}
	kafkaDeliveryOf(d).begun = true
	return nil
}

// Wait implements consumer.Journal.
func (s kafkaSession) Wait(d *consumer.Delivery, retries int, due time.Time) {
	s.lock()
	defer s.unlock()
	if s.Lost(d) {
		return
	}
	k := kafkaDeliveryOf(d)
	if k.retries, k.waitsUntil = retries, due; k.begun {
		k.begun, k.count = false, 0
		s.topic.dispatch()
	}
}

// Settle implements consumer.Session.
func (s kafkaSession) Settle(d *consumer.Delivery, verb consumer.Verb, after time.Duration) error {
	s.lock()
	defer s.unlock()
	if s.Lost(d) {
		return redeliver.ErrLeaseLost
	}
	return s.settle(d, verb, after)
}

// Close implements consumer.Session. A clean handover counts no handler call.
func (s kafkaSession) Close(ctx context.Context) error {
	s.lock()
	for _, m := range s.unsettled {
		s.topic.delivered[m.partition][m].begun = false
	}
	s.unlock()
	return s.session.Close(ctx)
}
