package kafkatransport

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// stage says where an entry is. A shed entry passes through the stages in this order, and is then delivered again.
type stage uint8

const (
	// stageDelivered: the engine has the entry and its record.
	stageDelivered stage = iota
	// stageShed: the entry waits in the engine. It has a record only if that was fetched early.
	stageShed
	// stageRequeued: the engine has requeued the entry, which waits for its record.
	stageRequeued
	// stageRefetched: the entry has its record, and waits for the window.
	stageRefetched
)

// maxReturning is how many requeued entries may wait before new records have to. The window does not count these
// entries, so a stream of failing records would otherwise add them without a bound.
const maxReturning = redeliver.DefaultMaxRetrying * 3 / 2

// Shed implements consumer.Shedder. The entry stays in its partition's list, so commits still have its history.
func (s *session) Shed(d *consumer.Delivery, until time.Time) bool {
	e := entryOf(d)
	s.mu.Lock()
	defer s.mu.Unlock()

	// A rewind unlinks the entries whose offsets may have other records now.
	isInLog := e.prev != nil && e.offset >= e.logStart.Load()
	if !isInLog || e.isLost() {
		return false
	}
	if retention := e.member.retentions[e.topic]; !retention.keeps(e.record, until) {
		return false
	}

	e.timestamp = e.record.Timestamp.UnixMilli()
	s.move(e, stageShed, nil)
	s.receivable.Signal() // the size of the unsettled records may have held deliveries back
	return true
}

// move sets an entry's stage and record.
func (s *session) move(e *entry, to stage, r *kgo.Record) {
	s.addLoad(e.partition, e.load(), -1)
	e.stage = to
	e.record = r
	s.addLoad(e.partition, e.load(), 1)
}

// requeueShed has a shed entry delivered again.
func (s *session) requeueShed(e *entry, verb consumer.Verb) {
	// An operator can end a wait early. A shutdown leaves the rest of the wait to the next consumer.
	if now := time.Now(); verb == consumer.VerbRequeue && e.history.Due.After(now) {
		e.history.Due = now
	}
	e.isRedelivery = true

	if e.record != nil {
		s.addRefetched(e, e.record)
		return
	}

	s.move(e, stageRequeued, nil)
	if isFirst := e.sweep.add(e); isFirst {
		signal(e.member.refetchRequests)
	}
	s.receivable.Signal() // the entry has left the window
}

// discard forgets a shed entry whose record Kafka no longer has, so that commits pass it. The caller reports the loss.
func (p *partition) discard(e *entry) {
	s := p.member.s
	s.addLoad(p, e.load(), -1)
	e.isDiscarded.Store(true)
	e.unlink()
	e.release()

	p.loss.Add(1, time.Now())
	p.version++

	if e.stage == stageShed {
		s.hasRevoked = true // the engine then drops its lost deliveries
	}
	s.receivable.Signal()
}

// refetchedQueue has the entries in stageRefetched, in the order of their delivery.
type refetchedQueue struct {
	entries []*entry
	bytes   int
	// hadTurn is true if the last delivery came from the queue.
	hadTurn bool
}

func (q *refetchedQueue) remove(p *partition) {
	q.entries = slices.DeleteFunc(q.entries, func(e *entry) bool { return e.partition == p })
	q.bytes = 0
	for _, e := range q.entries {
		q.bytes += e.size
	}
}

func (s *session) addRefetched(e *entry, r *kgo.Record) {
	s.move(e, stageRefetched, r)
	s.refetched.entries = append(s.refetched.entries, e)
	s.refetched.bytes += e.size
	s.receivable.Signal()
}

func (s *session) takeRefetched() *entry {
	q := &s.refetched
	e := q.entries[0]
	q.entries[0] = nil
	q.entries = q.entries[1:]
	s.move(e, stageDelivered, e.record)

	wasFull := q.bytes >= refetchBelowBytes
	q.bytes -= e.size
	if wasFull && q.bytes < refetchBelowBytes {
		signal(e.member.refetchRequests)
	}
	return e
}
