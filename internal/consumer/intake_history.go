package consumer

import (
	"slices"
	"time"
)

// historySize is the capacity of each of the history's two maps. When the recent map is full, it replaces the older
// map.
const historySize = 1 << 14

// history has a record of each message that this process has tried without success, by [task.key].
type history struct{ recent, older map[uint64]*historyRecord }

// historyRecord has the facts about a redelivered message that the broker does not keep.
type historyRecord struct {
	// retries is the retry count that its next delivery continues with, and due is when its wait ends.
	retries int
	due     time.Time
	// firstFailedAt is when its first handler call in this process ended.
	firstFailedAt time.Time
	// lastWaitSince is when an outage began to postpone its last attempt, or zero.
	lastWaitSince time.Time
	// hasHung is true if a call has run into the broker's consumer timeout. hangTimeout is then its handler's time
	// limit, or 0.
	hasHung     bool
	hangTimeout time.Duration
}

func (h *history) find(key uint64) *historyRecord {
	if r := h.recent[key]; r != nil {
		return r
	}
	return h.older[key]
}

// findOrCreate returns a message's record, and creates it if necessary.
func (h *history) findOrCreate(key uint64) *historyRecord {
	r := h.find(key)
	if r == nil {
		r = &historyRecord{}
	}
	if h.recent == nil || len(h.recent) >= historySize {
		h.older, h.recent = h.recent, map[uint64]*historyRecord{}
	}
	h.recent[key] = r
	return r
}

func (h *history) saveRetry(t *task, retries int, due time.Time) {
	r := h.findOrCreate(t.key())
	r.retries, r.due = retries, due
}

// recordAttempt notes a call without success, and returns when the message's first such call ended.
func (in *intake) recordAttempt(t *task, now time.Time) (firstFailedAt time.Time) {
	r := in.history.findOrCreate(t.key())
	if !t.wasAttempted || r.firstFailedAt.IsZero() {
		r.firstFailedAt = now
	}
	if t.turn != turnFreeProbe {
		r.lastWaitSince = time.Time{} // a replay of the message waits anew
	}

	t.wasAttempted = true
	return r.firstFailedAt
}

// recall applies to a new delivery what this process knows of its message. It returns the message's history, and clears
// the stored retry count and due time.
func (in *intake) recall(t *task, now time.Time) (saved historyRecord) {
	if t.Message.Redelivered || t.retries() > 0 {
		if r := in.history.find(t.key()); r != nil {
			saved = *r
			r.retries, r.due = 0, time.Time{}
			t.wasAttempted, t.hangTimeout = true, saved.hangTimeout
		}
	}

	if t.Message.Redelivered && !t.wasAttempted {
		in.keys.away--
	}
	in.noteWave(t, in.applyAbsence(t, now), now)
	in.suspects.classify(t, &in.outage)
	in.noteArrival(t)
	return saved
}

// hungCall is a handler call that was running when its session ended.
type hungCall struct {
	key     uint64
	retries int
	// deliveryAge is the age of its delivery.
	deliveryAge time.Duration
}

// hungCalls returns the running calls whose deliveries are the session's oldest, and have spent most of that time in
// the handler. If a consumer timeout ended the session, these calls caused it.
func (in *intake) hungCalls(s *session, now time.Time) (hungCalls []hungCall) {
	var maxAge time.Duration
	for _, t := range slices.Concat(in.queued(), in.held.tasks(), in.running) {
		if t != nil && t.session == s {
			maxAge = max(maxAge, now.Sub(t.Received))
		}
	}
	for r := range in.shed.all {
		maxAge = max(maxAge, now.Sub(r.received))
	}
	for _, t := range in.running {
		if t != nil && t.session == s && now.Sub(t.Received) > maxAge/20*19 && now.Sub(t.startedAt) > maxAge/4*3 {
			hungCalls = append(hungCalls, hungCall{t.key(), t.retries(), maxAge})
		}
	}
	return hungCalls
}

// recordHang counts a hang as a failed attempt. Later calls for the message get a deadline, so that another consumer
// timeout does not end the session and raise the delivery counts of the other messages. If the session ended before the
// manifest's consumer timeout, the broker may have cancelled it for another reason, so only a second such hang is
// counted.
func (in *intake) recordHang(h hungCall) {
	r := in.history.findOrCreate(h.key)
	if h.deliveryAge >= in.policy.MaxUnacked || r.hasHung {
		r.retries, r.hangTimeout = h.retries+1, h.deliveryAge/10*9
	}
	r.hasHung = true
}

// stillHangs reports whether an earlier call for the task's message has not returned.
func (in *intake) stillHangs(t *task) bool {
	return slices.ContainsFunc(in.running, func(other *task) bool {
		return other != nil && other.session != t.session && other.key() == t.key()
	})
}
