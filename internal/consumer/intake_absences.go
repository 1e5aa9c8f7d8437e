package consumer

import (
	"maps"
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A lost connection returns all unacked messages to the broker, which counts a delivery of each and forgets their
// waits. The consumer records each such message as an absence. If the message returns, it keeps its due time, and the
// lost deliveries are excused: they do not count as retries. A later requeue records them again.

const (
	// maxAbsences leaves room for the records of a full consumer beside as many whose messages went elsewhere.
	maxAbsences = 2 * redeliver.DefaultMaxRetrying
	// absenceGrace is how long a record is kept after its message is due, because a backlog may delay the message.
	absenceGrace = time.Hour
	// absencePurgeInterval is the shortest time between two searches for expired records.
	absencePurgeInterval = time.Minute
	// maxLossCost is how many deliveries one lost connection can cost. RabbitMQ may pass the messages of one closing
	// channel to the next.
	maxLossCost = 2
)

// absenceCause says how a message left the process. The zero value stands for no record.
type absenceCause uint8

const (
	_ absenceCause = iota
	leftByRequeue
	leftByLoss
	// leftInDoubt: identical messages have left, so a redelivery may be any of them.
	leftInDoubt
)

// absence has what the broker does not keep of a message that has left the process. There may be very many, so its
// times are nanoseconds since 1970.
type absence struct {
	// leftAt is when the message left. due is when its wait ends, or 0.
	leftAt, due int64
	// count is the delivery count that the message has if no delivery is lost. excused is the part of it that is no
	// retry. That is -1 if a lost delivery may take the place of a retry's requeue.
	count, excused int32
	// retries is the retry count of its next call.
	retries int32
	// session is the number of the session that had it.
	session int32

	cause                     absenceCause
	wasAttempted, isInherited bool
}

// absences are the records by [task.key].
type absences struct {
	records map[uint64]absence
	// connectedAt is when the current session began. No message could return during the time before it.
	connectedAt time.Time
	purgedAt    time.Time
}

func (s *absences) add(key uint64, a absence, now time.Time) {
	s.purge(now)
	if s.records == nil {
		s.records = map[uint64]absence{}
	}

	if _, hasTwin := s.records[key]; hasTwin {
		a.cause = leftInDoubt
	} else if len(s.records) >= maxAbsences {
		return
	}
	s.records[key] = a
}

// take removes and returns a message's record. A record in doubt stays for the other twins, and is not returned.
func (s *absences) take(key uint64, now time.Time) absence {
	s.purge(now)
	a := s.records[key]
	if a.cause == leftInDoubt {
		return absence{}
	}

	delete(s.records, key)
	if len(s.records) == 0 {
		s.records = nil // a map never shrinks
	}
	return a
}

// purge removes the records of messages that have gone to other instances.
func (s *absences) purge(now time.Time) {
	cutoff := now.Add(-absenceGrace)
	if now.Sub(s.purgedAt) < absencePurgeInterval || s.connectedAt.After(cutoff) {
		return
	}

	s.purgedAt = now
	maps.DeleteFunc(s.records, func(_ uint64, a absence) bool { return max(a.leftAt, a.due) < cutoff.UnixNano() })
}

// recordLoss records a task whose delivery is lost. next is the action that was to follow at holdEnd, or zero.
func (in *intake) recordLoss(t *task, next Action, holdEnd, now time.Time) {
	if in.policy.StoresRetryState {
		return
	}

	a := newAbsence(t, leftByLoss, now)
	if next.Fate.waits() {
		a.retries = narrow(max(t.retries(), next.RetryCount))
		a.due = next.dueAfter(holdEnd).UnixNano()
	}
	if next.Verb == VerbRequeue {
		a.excused--
	}
	in.recordAbsence(t, a, now)
}

// recordRequeue records a task that is about to be requeued.
func (in *intake) recordRequeue(t *task, next Action, now time.Time) {
	a := newAbsence(t, leftByRequeue, now)
	a.leftAt += next.After.Nanoseconds()

	switch {
	case in.policy.StoresRetryState:
	case next.Verb == VerbRequeue:
		a.count++
	case in.countsHandBack:
		a.count++
		a.excused++
	}
	in.recordAbsence(t, a, now)
}

func newAbsence(t *task, cause absenceCause, now time.Time) absence {
	return absence{
		leftAt: now.UnixNano(), count: narrow(t.Count), excused: narrow(t.excused), retries: narrow(t.retries()),
		session: narrow(t.session.number), cause: cause, wasAttempted: t.wasAttempted, isInherited: t.isInherited,
	}
}

// recordAbsence keeps the first record of a task. A dead letter has no retries to lose.
func (in *intake) recordAbsence(t *task, a absence, now time.Time) {
	if t.isAbsent || in.stopping || in.policy.NeverGivesUp {
		return
	}
	t.isAbsent = true
	in.absences.add(t.key(), a, now)
}

// applyAbsence continues a redelivered message where it left the process. It returns the record, or the zero value.
func (in *intake) applyAbsence(t *task, now time.Time) absence {
	if !t.Message.Redelivered || in.absences.records == nil {
		return absence{}
	}
	a := in.absences.take(t.key(), now)
	added := t.Count - int64(a.count)
	if a.cause == 0 || added < 0 {
		return absence{}
	}

	// Deliveries beyond our own losses are another instance's. It cannot have finished a retry within a delay.
	p := in.policy
	ours := int64(t.session.number) - int64(a.session)
	if a.cause == leftByLoss {
		ours = max(ours, 1) // a lease can end without its session
	}
	due := time.Unix(0, a.due)
	if due.After(now) || now.Sub(time.Unix(0, a.leftAt)) < p.delay(int(a.retries), 0) {
		ours *= maxLossCost
	}
	t.excused = max(0, min(int64(a.excused)+min(added, ours), p.spareDeliveries()))
	t.wasAttempted = t.wasAttempted || a.wasAttempted
	t.setRetries(max(p.RetryCount(&t.Delivery), min(int(a.retries), p.MaxRetries)))

	if added <= ours && due.After(now) {
		t.Due = due
		t.isResumed = true
	}
	return a
}

// narrow converts a count. A forged delivery count may be out of range.
func narrow[T int | int64](n T) int32 { return int32(clamp(int64(n), math.MaxInt32/2)) } //nolint:gosec // clamped
