package web

import (
	"context"
	"sync"
	"time"
)

// loadTimeout limits one load, so that a broker that stops answering shows as down.
const loadTimeout = 2 * time.Minute

// loadResult is the last value that loaded, if any, and the error of the last attempt.
type loadResult[T any] struct {
	Value *T        `json:"value,omitempty"`
	At    time.Time `json:"at,omitzero"`
	Error string    `json:"error,omitempty"`
	// started is when the last attempt began.
	started time.Time
}

// isBefore reports whether the last attempt began before a change, and so may lack it.
func (r loadResult[T]) isBefore(changed time.Time) bool { return r.started.Before(changed) }

// cache is a value that all browser tabs share. It has no timer, so it is idle while no tab asks.
type cache[T any] struct {
	mu        sync.Mutex
	last      loadResult[T]
	isLoading bool
	nextLoad  time.Time
}

func (c *cache[T]) current() loadResult[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// expire makes a load due, unless the last one began after a change.
func (c *cache[T]) expire(changed time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.last.isBefore(changed) {
		c.nextLoad = time.Time{}
	}
}

// get returns the last result at once, and starts a load in the background if a load is due. The pause between loads is
// at least as long as the last load took, which spares a slow or failing broker.
func (c *cache[T]) get(s *Server, pause time.Duration, load func(context.Context) (T, error)) loadResult[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := time.Now()
	if c.isLoading || start.Before(c.nextLoad) {
		return c.last
	}
	c.isLoading = true
	go func() {
		ctx, cancel := context.WithTimeout(s.ctx, loadTimeout)
		defer cancel()
		value, err := load(ctx)
		c.mu.Lock()
		defer c.mu.Unlock()
		now := time.Now()
		if err != nil {
			c.last.Error = errorText(err)
		} else {
			c.last = loadResult[T]{Value: &value, At: now}
		}
		c.last.started = start
		c.isLoading, c.nextLoad = false, now.Add(max(pause, now.Sub(start)))
	}()
	return c.last
}
