package sidecar

import (
	"slices"
	"sync"
	"time"
)

// reorderWindow is the time within which requests may reach a server in any order.
const reorderWindow = 100 * time.Millisecond

// hangThreshold is how many requests in a row must go unanswered before the server counts as hanging.
const hangThreshold = 2

// serverQueue estimates how long the open requests wait inside the application's server. A server with few workers
// queues some requests, and does not say so. But it takes them in order: a request has started once all earlier
// requests have ended. An answer to a later request is only a hint, because each server process may have its own queue.
type serverQueue struct {
	mu           sync.Mutex
	openRequests []*timing
	// lastEndedAt is when the last request ended.
	lastEndedAt time.Time
	// unansweredStreak counts the consecutive requests that ended without an answer.
	unansweredStreak int
}

// timing holds the known and estimated times of one request.
type timing struct {
	// startedAt is the latest time at which the server can have begun the request.
	sentAt, startedAt time.Time
	// wasOvertaken is true once a later request has been answered. hasOvertaken is true if this request was answered
	// before an earlier request.
	wasOvertaken, hasOvertaken bool
	// timeout is nil once the request has ended.
	timeout *time.Timer
}

// add adds a request, and calls expire after the timeout. If excludeQueue is true, time in the server's queue does not
// count toward the timeout. That time does count once the server hangs: see hangThreshold.
func (q *serverQueue) add(timeout time.Duration, excludeQueue bool, expire func()) *timing {
	now := time.Now()
	t := &timing{sentAt: now, startedAt: now}
	q.mu.Lock()
	defer q.mu.Unlock()
	q.openRequests = append(q.openRequests, t)
	t.timeout = time.AfterFunc(timeout, func() {
		q.mu.Lock()
		defer q.mu.Unlock()
		if t.timeout == nil {
			return
		}
		mayBeQueued := q.openRequests[0] != t // t may be waiting behind an earlier request
		if excludeQueue && q.unansweredStreak < hangThreshold && (mayBeQueued || time.Since(t.startedAt) < timeout) {
			t.timeout.Reset(reorderWindow)
		} else {
			expire()
		}
	})
	return t
}

// remove removes a request that has ended, and returns how long it took.
func (q *serverQueue) remove(t *timing, wasAnswered bool) time.Duration {
	q.mu.Lock()
	defer q.mu.Unlock()
	t.timeout.Stop()
	t.timeout, q.lastEndedAt = nil, time.Now()
	q.unansweredStreak++
	if wasAnswered {
		q.unansweredStreak = 0
	}
	q.openRequests = slices.DeleteFunc(q.openRequests, func(other *timing) bool { return other == t })
	for _, other := range q.openRequests {
		// If t was answered before an earlier request, it has overtaken that request. A later request may have been
		// queued behind t, so it may have started only now.
		switch isEarlier := t.sentAt.Sub(other.sentAt) > reorderWindow; {
		case isEarlier && wasAnswered:
			other.wasOvertaken, t.hasOvertaken = true, true
		case !isEarlier && (wasAnswered || !other.wasOvertaken):
			other.startedAt = q.lastEndedAt
		}
	}
	return q.lastEndedAt.Sub(t.sentAt)
}

// isIdleFor reports whether no request has been open during the last d.
func (q *serverQueue) isIdleFor(d time.Duration) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return len(q.openRequests) == 0 && time.Since(q.lastEndedAt) >= d
}
