package memory

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"sync/atomic"
	"time"
	"unicode/utf8"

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
	topic       string
	recordCount int
	// owners holds the session that each partition is assigned to. deliveries holds each partition's unsettled records.
	owners     [kafkaPartitions]*session
	deliveries [kafkaPartitions]map[*message]*kafkaDelivery
}

// kafkaRecord has a message's partition and retry state.
type kafkaRecord struct {
	partition, retries int
	waitsUntil         time.Time
	// tracksCrashes is true once a session has been lost while handling the record. Each further such loss raises the
	// record's delivery count.
	tracksCrashes bool
	// shedDelivery is set from the requeue of a shed record until its next delivery, which has the same entry.
	shedDelivery *kafkaDelivery
}

type kafkaDelivery struct {
	*message
	tag       uint64
	isRunning bool
	isLost    atomic.Bool
}

func newKafka(q *queue, spec topology.ManifestQueue) model {
	k := &kafka{queue: q, topic: spec.Kafka.Topic}
	for p := range k.deliveries {
		k.deliveries[p] = map[*message]*kafkaDelivery{}
	}
	return k
}

func (q *kafka) accept(m redeliver.Message) (*message, error) {
	stored := &message{Message: redeliver.Message{ID: m.ID, Body: bytes.Clone(m.Body), RoutingKey: m.RoutingKey}}
	stored.Tombstone, stored.partition = m.Body == nil, q.recordCount%kafkaPartitions
	stored.Timestamp = m.Timestamp.Truncate(time.Millisecond)
	if m.RoutingKey != "" {
		stored.partition = int(crc32.ChecksumIEEE([]byte(m.RoutingKey)) % kafkaPartitions)
	}
	if m.Timestamp.IsZero() {
		stored.Timestamp = q.broker.clock.Now()
	}
	if m.ID == "" {
		stored.ID = fmt.Sprintf("%s:%d:%d", q.topic, stored.partition, q.recordCount)
	}
	q.recordCount++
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

// kafkaHeader turns a value into text, or a list of values into a list of texts. Text that is not UTF-8 is bytes.
func kafkaHeader(value any) (any, bool) {
	list, isList := value.([]any)
	if !isList || len(list) == 1 { // only a header that repeats arrives as a list
		return kafkaText(topology.AsList(value)[0])
	}
	texts := make([]any, len(list))
	for i, item := range list {
		var ok bool
		if texts[i], ok = kafkaText(item); !ok {
			return nil, false
		}
	}
	return texts, true
}

func kafkaText(value any) (any, bool) {
	text, ok := topology.ScalarText(value)
	if !utf8.ValidString(text) {
		return []byte(text), true
	}
	return text, ok || value == nil
}

func (q *kafka) buildCopy(c consumer.Copy) redeliver.Message {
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

func (q *kafka) enqueue(m *message) {
	hold, isHold := q.broker.holds[q.name]
	if !isHold {
		q.insert(m)
		q.dispatch()
		return
	}
	q.waiting[m] = true
	q.schedule(q.broker.clock.Now().Add(hold.delay), m, func() {
		if workQueue := q.broker.queues[hold.workQueue]; workQueue != nil {
			q.broker.enqueue(workQueue, m)
		}
	})
}

func (q *kafka) dispatch() {
	var canDeliver [kafkaPartitions]bool
	for p := range canDeliver {
		canDeliver[p] = q.assign(p) && q.owners[p].ifAvailable() != nil
	}
	for i := 0; i < len(q.ready) && slices.Contains(canDeliver[:], true); i++ {
		m := q.ready[i]
		if s := q.owners[m.partition]; canDeliver[m.partition] && s.ifAvailable() != nil {
			q.ready = slices.Delete(q.ready, i, i+1)
			i--
			s.deliver(m)

			d := cmp.Or(m.shedDelivery, &kafkaDelivery{message: m})
			d.tag = s.lastTag
			m.shedDelivery = nil
			q.deliveries[m.partition][m] = d
		} else {
			canDeliver[m.partition] = false
		}
	}
}

// assign moves a partition to the session that should have it, and reports whether that session owns it now. The old
// owner loses its records at once, and keeps the partition until its running handlers have returned.
func (q *kafka) assign(p int) bool {
	if len(q.sessions) == 0 {
		return false
	}
	old, next := q.owners[p], q.sessions[p%len(q.sessions)]
	if old == next {
		return true
	}
	for m, d := range q.deliveries[p] {
		// Skip the records of running handlers. Skip those of a lost session too, because [kafka.lose] requeues them.
		if d.isRunning || old.endErr != nil {
			continue
		}
		d.isLost.Store(true)
		old.revoke(d.tag)
		delete(q.deliveries[p], m)
		m.wasDelivered = true
		q.insert(m)
	}
	if len(q.deliveries[p]) == 0 {
		q.owners[p] = next
	}
	return q.owners[p] == next
}

func (q *kafka) settle(_ *session, m *message, verb consumer.Verb, _ time.Duration) {
	delete(q.deliveries[m.partition], m)
	if verb != consumer.VerbAck {
		m.wasDelivered = true
		q.insert(m)
	}
}

func (q *kafka) lose(m *message) {
	if d := q.deliveries[m.partition][m]; d.isRunning {
		if m.tracksCrashes {
			m.count++
		}
		m.tracksCrashes = true
	}
	q.settle(nil, m, consumer.VerbHandBack, 0)
}

func (q *kafka) snapshot(m *message) redeliver.Message {
	msg := m.Message
	msg.Redelivered = m.wasDelivered
	return msg
}

func (q *kafka) deliveryOf(m *message) consumer.Delivery {
	return consumer.Delivery{
		Message: q.snapshot(m), Count: m.count, Retries: m.retries, Due: m.waitsUntil, Entry: q.deliveries[m.partition][m],
	}
}

// kafkaSession implements consumer.RetryStore and consumer.Leaser.
type kafkaSession struct {
	*session
	topic *kafka
}

func kafkaDeliveryOf(d *consumer.Delivery) *kafkaDelivery { return d.Entry.(*kafkaDelivery) }

// Lost implements consumer.Leaser.
func (s kafkaSession) Lost(d *consumer.Delivery) bool {
	return s.lifetime.Err() != nil || kafkaDeliveryOf(d).isLost.Load()
}

// Lease implements consumer.Leaser. A running handler loses its record only with the session. As on a real cluster, the
// handlers share a context, which outlasts their calls.
func (s kafkaSession) Lease(ctx context.Context, d *consumer.Delivery) (context.Context, func()) {
	s.lock()
	defer s.unlock()
	if s.sharedCtx == nil {
		s.sharedCtx, _ = leasingSession{s.session}.Lease(ctx, d)
	}
	return s.sharedCtx, func() {}
}

// Deleted implements consumer.RetryStore. The model deletes no record.
func (kafkaSession) Deleted(*consumer.Delivery) bool { return false }

// Begin implements consumer.RetryStore.
func (s kafkaSession) Begin(_ context.Context, d *consumer.Delivery) error {
	s.lock()
	defer s.unlock()
	if s.Lost(d) {
		return redeliver.ErrLeaseLost
	}
	kafkaDeliveryOf(d).isRunning = true
	return nil
}

// Wait implements consumer.RetryStore.
func (s kafkaSession) Wait(d *consumer.Delivery, retries int, due time.Time) {
	s.lock()
	defer s.unlock()
	if s.Lost(d) {
		return
	}
	k := kafkaDeliveryOf(d)
	k.retries, k.waitsUntil = retries, due
	if k.isRunning {
		k.isRunning, k.count = false, 0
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

	if k := kafkaDeliveryOf(d); d.IsShed && verb == consumer.VerbRequeue {
		k.shedDelivery = k
		k.waitsUntil = time.Time{}
	}
	return s.settle(d, verb, after)
}

// Shed implements consumer.Shedder. The model deletes no record.
func (kafkaSession) Shed(*consumer.Delivery, time.Time) bool { return true }

// Close implements consumer.Session. A clean handover does not count running handler calls as crashes.
func (s kafkaSession) Close(ctx context.Context) error {
	s.lock()
	for _, m := range s.unsettled {
		s.topic.deliveries[m.partition][m].isRunning = false
	}
	s.unlock()
	return s.session.Close(ctx)
}
