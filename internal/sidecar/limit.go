package sidecar

import (
	"context"
	"slices"
	"sync"
	"time"
)

// leastLimit lets one request overtake another, which shows that the server handles several at once.
const leastLimit = 2

// limiter adapts the concurrent requests to the server. Requests in the server's queue cannot be taken back at a
// shutdown, so they would run twice.
type limiter struct {
	// patience is how long a request may wait in that queue.
	patience time.Duration

	mu sync.Mutex
	// limit is 0 if --workers is set. waiting has a channel for each worker without a turn, oldest first.
	limit, used int
	waiting     []chan struct{}
	// usual is the time of the last request that did not wait.
	usual time.Duration
}

// acquire waits for a turn. It returns false if the handler or the consumer ends first.
func (l *limiter) acquire(ctx context.Context, closing <-chan struct{}) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiting) == 0 && (l.limit == 0 || l.used < l.limit) {
		l.used++
		return true
	}
	turn := make(chan struct{})
	l.waiting = append(l.waiting, turn)
	l.mu.Unlock()
	select {
	case <-turn:
	case <-ctx.Done():
	case <-closing:
	}
	l.mu.Lock()
	l.waiting = slices.DeleteFunc(l.waiting, func(other chan struct{}) bool { return other == turn })
	return isClosed(turn)
}

func (l *limiter) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.used--; len(l.waiting) > 0 && l.used < l.limit; l.used++ {
		close(l.waiting[0])
		l.waiting = l.waiting[1:]
	}
}

// observe halves the limit if an answered request seems to have waited long, and otherwise raises it.
func (l *limiter) observe(t *timing, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	waited := t.started.Sub(t.sent)
	if waited < took/4 {
		l.usual = took
	}
	switch {
	case !t.overtaken && !t.overtook && waited > l.patience && took > l.usual*3/2:
		l.limit = max(leastLimit, l.used/2)
	case len(l.waiting) > 0:
		l.limit++
	}
}
