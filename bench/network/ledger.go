package main

import (
	"sync"
	"time"
)

// ledger counts the handler calls of both instances of a deploy. Messages with the lowest numbers fail, and the rest of
// the backlog succeeds. Probes follow: those are the healthy messages that are published during the deploy.
type ledger struct {
	failing int
	backlog int

	mu sync.Mutex
	// calls has the number of calls for each message.
	calls map[int]int
	// unhandled has the time at which each probe was published, until its first call has ended.
	unhandled  map[int]time.Time
	lastCallAt time.Time
	counts     tally
}

// tally is the state of a ledger at one time.
type tally struct {
	// failed and succeeded count the messages of the backlog that were tried.
	failed    int
	succeeded int
	// retried and repeated count the failing and the healthy messages that had a second call.
	retried  int
	repeated int

	probes          int
	unhandledProbes int
	// longestWait includes the probes that still wait.
	longestWait time.Duration
	// silence is the time since the last call. It is 0 before the first.
	silence time.Duration
}

func newLedger(failing, backlog int) *ledger {
	return &ledger{failing: failing, backlog: backlog, calls: map[int]int{}, unhandled: map[int]time.Time{}}
}

// newProbe returns the number of a probe that is about to be published.
func (l *ledger) newProbe(now time.Time) int {
	l.mu.Lock()
	defer l.mu.Unlock()

	number := l.backlog + l.counts.probes
	l.counts.probes++
	l.unhandled[number] = now
	return number
}

func (l *ledger) called(number int, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()

	l.lastCallAt = now
	l.calls[number]++

	fails := number < l.failing
	switch calls := l.calls[number]; {
	case calls > 2: // a message counts once
	case calls == 2 && fails:
		l.counts.retried++
	case calls == 2:
		l.counts.repeated++
	case fails:
		l.counts.failed++
	case number < l.backlog:
		l.counts.succeeded++
	default:
		l.counts.longestWait = max(l.counts.longestWait, now.Sub(l.unhandled[number]))
		delete(l.unhandled, number)
	}
}

func (l *ledger) tally(now time.Time) tally {
	l.mu.Lock()
	defer l.mu.Unlock()

	t := l.counts
	t.unhandledProbes = len(l.unhandled)
	for _, publishedAt := range l.unhandled {
		t.longestWait = max(t.longestWait, now.Sub(publishedAt))
	}
	if !l.lastCallAt.IsZero() {
		t.silence = now.Sub(l.lastCallAt)
	}
	return t
}
