package web

import (
	"context"
	"sync"
	"time"
)

// loadTimeout limits one load, so that a broker that stops answering shows as down.
const loadTimeout = 2 * time.Minute

// reading is the last value that loaded, if any, and the error of the last attempt.
type reading[T any] struct {
	Value *T        `json:"value,omitempty"`
	At    time.Time `json:"at,omitzero"`
	Error string    `json:"error,omitempty"`
}

// cache is a value that all tabs share. It has no timer, so it is idle while no tab asks.
type cache[T any] struct {
	mu      sync.Mutex
	last    reading[T]
	loading bool
	due     time.Time
}

func (c *cache[T]) current() reading[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.last
}

// get returns the last reading at once, and starts a load in the background if one is due. The pause between loads is
// at least as long as the last load took, which spares a slow or failing broker.
func (c *cache[T]) get(s *Server, pause time.Duration, load func(context.Context) (T, error)) reading[T] {
	c.mu.Lock()
	defer c.mu.Unlock()
	start := time.Now()
	if c.loading || start.Before(c.due) {
		return c.last
	}
	c.loading = true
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
			c.last = reading[T]{Value: &value, At: now}
		}
		c.loading, c.due = false, now.Add(max(pause, now.Sub(start)))
	}()
	return c.last
}

// cacheMap has one cache per key.
type cacheMap[K comparable, T any] struct {
	mu  sync.Mutex
	all map[K]*cache[T]
}

func (m *cacheMap[K, T]) of(key K) *cache[T] {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.all == nil {
		m.all = map[K]*cache[T]{}
	}
	if m.all[key] == nil {
		m.all[key] = &cache[T]{}
	}
	return m.all[key]
}
