package consumer

import (
	"slices"
	"time"
)

// historySize is the least number of messages that the history keeps. It keeps twice as many at most.
const historySize = 1 << 14

// history has a record of each message that this process has tried without success, by [task.key].
type history struct{ recent, older map[uint64]*record }

// record has the facts about a redelivered message that the broker does not keep.
type record struct {
	// retries is the count that its next delivery continues with, and due is when its wait ends.
	retries int
	due     time.Time
	// firstFailed is when its first call here ended.
	firstFailed time.Time
	// hung is true if a call has run into the broker's consumer timeout. limit is then its handler's deadline, or 0.
	hung  bool
	limit time.Duration
}

func (h *history) find(key uint64) *record {
	if r := h.recent[key]; r != nil {
		return r
	}
	return h.older[key]
}

// of returns a message's record, and creates it if necessary.
func (h *history) of(key uint64) *record {
	r := h.find(key)
	if r == nil {
		r = &record{}
	}
	if h.recent == nil || len(h.recent) >= historySize {
		h.older, h.recent = h.recent, map[uint64]*record{}
	}
	h.recent[key] = r
	return r
}

// recognize applies the history to a new delivery. It returns the message's record, and clears the stored retry count
// and due time.
func (in *intake) recognize(t *task) (known record) {
	if t.Message.Redelivered || t.retries() > 0 {
		if r := in.history.find(t.key()); r != nil {
			known, *r = *r, record{firstFailed: r.firstFailed, hung: r.hung, limit: r.limit}
			t.tried, t.limit = true, known.limit
		}
	}
	in.suspects.judge(t, &in.outage)
	return known
}

// hang is a handler call that was running when its session ended.
type hang struct {
	key     uint64
	retries int
	// unacked is the age of its delivery.
	unacked time.Duration
}

// hangs returns the running calls whose deliveries are the session's oldest, and have spent most of that time in the
// handler. If a consumer timeout ended the session, these calls caused it.
func (in *intake) hangs(s *session, now time.Time) (hangs []hang) {
	var oldest time.Duration
	for _, t := range slices.Concat(in.queued(), in.held.tasks(), in.running) {
		if t != nil && t.session == s {
			oldest = max(oldest, now.Sub(t.Received))
		}
	}
	for _, t := range in.running {
		if t != nil && t.session == s && now.Sub(t.Received) > oldest/20*19 && now.Sub(t.started) > oldest/4*3 {
			hangs = append(hangs, hang{t.key(), t.retries(), oldest})
		}
	}
	return hangs
}

// blame counts a hang as a failure. Later calls get a deadline, so that the other messages keep their deliveries. A
// timeout that is shorter than the manifest's may have been a cancel for another reason, so it has to happen twice.
func (in *intake) blame(h hang) {
	r := in.history.of(h.key)
	if h.unacked >= in.policy.MaxUnacked || r.hung {
		r.retries, r.limit = h.retries+1, h.unacked/10*9
	}
	r.hung = true
}

// stillHangs reports whether an earlier call for the task's message has not returned.
func (in *intake) stillHangs(t *task) bool {
	return slices.ContainsFunc(in.running, func(other *task) bool {
		return other != nil && other.session != t.session && other.key() == t.key()
	})
}
