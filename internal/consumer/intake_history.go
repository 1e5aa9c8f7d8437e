package consumer

import (
	"slices"
	"time"
)

// historySize is the least number of messages that the history keeps. It keeps twice as many at most.
const historySize = 1 << 14

// history has a record of each message that this process has tried without success, by [task.key].
type history struct{ recent, older map[uint64]*record }

// record is what the broker cannot tell about a redelivered message.
type record struct {
	// retries is the count that its next delivery continues with, and due is when its wait ends.
	retries int
	due     time.Time
	// limit is its handler's deadline, if a call has run into the broker's consumer timeout.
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

// recognize applies what is known to a new delivery. It returns the record's values, which serve only once.
func (in *intake) recognize(t *task, now time.Time) (known record) {
	if t.Message.Redelivered || t.retries() > 0 {
		if r := in.history.find(t.key()); r != nil {
			known, *r = *r, record{limit: r.limit}
			t.tried, t.limit = true, known.limit
		}
	}
	in.suspects.judge(t, now)
	return known
}

// hang is a handler call that was running when its session ended.
type hang struct {
	key     uint64
	retries int
	ran     time.Duration
}

// hangs returns the calls that have run for most of the time for which the session's oldest delivery was unacked. If
// the session has ended by a consumer timeout, they caused it.
func (in *intake) hangs(s *session, now time.Time) (hangs []hang) {
	var oldest time.Duration
	for _, t := range slices.Concat(in.queued(), in.held.tasks(), in.running) {
		if t != nil && t.session == s {
			oldest = max(oldest, now.Sub(t.Received))
		}
	}
	for _, t := range in.running {
		if t != nil && t.session == s && now.Sub(t.started) > oldest*3/4 {
			hangs = append(hangs, hang{t.key(), t.retries(), now.Sub(t.started)})
		}
	}
	return hangs
}

// blame counts a hang as a failure. Later calls get a deadline, so that the other messages keep their deliveries.
func (in *intake) blame(h hang) {
	*in.history.of(h.key) = record{retries: h.retries + 1, limit: min(in.policy.MaxUnacked, h.ran*9/10)}
}

// stillHangs reports whether an earlier call for the task's message has not returned.
func (in *intake) stillHangs(t *task) bool {
	return slices.ContainsFunc(in.running, func(other *task) bool {
		return other != nil && other.session != t.session && other.key() == t.key()
	})
}
