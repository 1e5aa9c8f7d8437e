package sidecar

import (
	"slices"
	"sync"
	"time"
)

// sentTogether is the time within which requests may reach a server in any order.
const sentTogether = 100 * time.Millisecond

// hangsAfter is how many requests in a row must go unanswered before the server counts as hanging.
const hangsAfter = 2

// serverQueue has the open requests. A server with few workers keeps some of them waiting, and does not say so. But it
// takes them in order: a request has started once all earlier ones have ended. An answer to a later one is only a hint,
// because each of its processes may have a queue.
type serverQueue struct {
	mu   sync.Mutex
	open []*timing
	// ended is when the last one ended.
	ended time.Time
	// unanswered counts those in a row that ended without an answer.
	unanswered int
}

// timing is what is known about one request.
type timing struct {
	// started is the latest time at which the server can have begun it.
	sent, started time.Time
	// overtaken is true once a later request has been answered, and overtook if it was answered before an earlier one.
	overtaken, overtook bool
	// timeout is nil once it has ended.
	timeout *time.Timer
}

// add adds a request, and calls expire after the timeout. With excludeQueue, time in the server's queue does not count,
// unless the server hangs.
func (q *serverQueue) add(timeout time.Duration, excludeQueue bool, expire func()) *timing {
	now := time.Now()
	t := &timing{sent: now, started: now}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open = append(q.open, t)
	t.timeout = time.AfterFunc(timeout, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if t.timeout == nil {
			return
		}
		mayWait := q.open[0] != t // the first one's end decides when this one starts
		if excludeQueue && q.unanswered < hangsAfter && (mayWait || time.Since(t.started) < timeout) {
			t.timeout.Reset(sentTogether)
		} else {
			expire()
		}
	})
	return t
}

// remove removes a request that has ended, and returns how long it took.
func (q *serverQueue) remove(t *timing, answered bool) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.timeout.Stop()
	t.timeout, q.ended = nil, time.Now()
	if q.unanswered++; answered {
		q.unanswered = 0
	}
	q.open = slices.DeleteFunc(q.open, func(other *timing) bool { return other == t })
	for _, other := range q.open {
		switch isEarlier := t.sent.Sub(other.sent) > sentTogether; {
		case isEarlier && answered:
			other.overtaken, t.overtook = true, true
		case !isEarlier && (answered || !other.overtaken):
			other.started = q.ended
		}
	}
	return q.ended.Sub(t.sent)
}

// idleFor reports whether no request has been open for a time.
func (q *serverQueue) idleFor(d time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.open) == 0 && time.Since(q.ended) >= d
}
