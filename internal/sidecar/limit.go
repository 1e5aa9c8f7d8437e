package sidecar

import (
	"context"
	"slices"
	"sync"
	"time"
)

// minLimit is the lowest limit. With two open requests, one can overtake the other, which shows that the server handles
// several at once.
const minLimit = 2

// limiter adapts the number of concurrent requests to the server's capacity. It keeps the server's queue short: a
// request that waits there cannot be withdrawn at a shutdown, so its message would be handled twice.
type limiter struct {
	// maxQueueWait is how long a request may wait in that queue.
	maxQueueWait time.Duration

	mu sync.Mutex
	// limit is the number of request slots. If --workers is set, it is 0, which means no limit. The field waiters has a
	// channel for each worker that waits for a request slot, oldest first.
	limit, inUse int
	waiters      []chan struct{}
	// usualDuration is the duration of the last request that hardly waited in the server's queue.
	usualDuration time.Duration
}

// acquire waits for a request slot. It returns false if the handler or the consumer ends first.
func (l *limiter) acquire(ctx context.Context, closing <-chan struct{}) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.waiters) == 0 && (l.limit == 0 || l.inUse < l.limit) {
		l.inUse++
		return true
	}
	grant := make(chan struct{})
	l.waiters = append(l.waiters, grant)
	l.mu.Unlock()
	select {
	case <-grant:
	case <-ctx.Done():
	case <-closing:
	}
	l.mu.Lock()
	l.waiters = slices.DeleteFunc(l.waiters, func(other chan struct{}) bool { return other == grant })
	return isClosed(grant)
}

func (l *limiter) slotsInUse() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.inUse
}

func (l *limiter) release() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.inUse--; len(l.waiters) > 0 && l.inUse < l.limit; l.inUse++ {
		close(l.waiters[0])
		l.waiters = l.waiters[1:]
	}
}

// observe halves the limit if an answered request seems to have waited long, and otherwise raises it if workers are
// waiting.
func (l *limiter) observe(t *timing, duration time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	queueWait := t.startedAt.Sub(t.sentAt)
	if queueWait < duration/4 {
		l.usualDuration = duration
	}
	switch {
	case !t.wasOvertaken && !t.hasOvertaken && queueWait > l.maxQueueWait && duration > l.usualDuration*3/2:
		l.limit = max(minLimit, l.inUse/2)
	case len(l.waiters) > 0:
		l.limit++
	}
}
