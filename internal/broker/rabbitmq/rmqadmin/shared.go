package rmqadmin

import (
	"context"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// joinWithin is how long a read may be delayed so that other callers can share it.
const joinWithin = 500 * time.Millisecond

const (
	// If a read took at least slowRead, [sharedRead.recent] reuses its result for cacheFactor times its duration, up to
	// maxCacheAge. Otherwise a run that deletes thousands of queues would spend all its time listing them. Objects that
	// were created since the read are missed: see the race in the package documentation.
	slowRead    = 250 * time.Millisecond
	cacheFactor = 5
	maxCacheAge = 5 * time.Second
	// After bulkAfter calls of [sharedRead.recent] the run deletes in bulk, and even a quick read is kept for bulkAge.
	bulkAfter = 10
	bulkAge   = time.Second
)

// sharedRead lets the callers of one run share costly reads. Each caller names the earliest start time that it accepts,
// and one read serves all callers that accept it. At most one read runs per vhost. Only [sharedRead.recent] returns the
// result of a read that ended before the call.
type sharedRead[T any] struct {
	read func(ctx context.Context, vhost string) (T, error)

	mu      sync.Mutex
	planned map[string][]*plannedRead[T]
	busy    map[string]chan struct{}
	last    map[string]cachedRead[T]
	// asked counts the calls of recent.
	asked int
}

// cachedRead is a result that is kept for [sharedRead.recent].
type cachedRead[T any] struct {
	value T
	until time.Time // when it is too old
}

// plannedRead is a read that has not started yet, or is running. done is closed when value and err are set, or when the
// caller that runs the read is cancelled. Another caller then reads.
type plannedRead[T any] struct {
	at        time.Time // when it is to start
	started   time.Time // when it did; zero before
	done      chan struct{}
	value     T
	err       error
	abandoned bool
	// outdated is set if this client wrote something after the read started.
	outdated bool
}

func newSharedRead[T any](read func(ctx context.Context, vhost string) (T, error)) *sharedRead[T] {
	return &sharedRead[T]{
		read: read, planned: map[string][]*plannedRead[T]{}, busy: map[string]chan struct{}{},
		last: map[string]cachedRead[T]{},
	}
}

// recent returns a cached result if reads are slow or frequent, and then sets cached. Otherwise it starts a read.
func (s *sharedRead[T]) recent(ctx context.Context, vhost string) (value T, cached bool, err error) {
	s.mu.Lock()
	s.asked++
	last, ok := s.last[vhost]
	s.mu.Unlock()
	now := time.Now()
	if ok && now.Before(last.until) {
		return last.value, true, nil
	}
	value, err = s.notBefore(ctx, vhost, now)
	return value, false, err
}

// outdated discards the cached result after a write of this client, and keeps running reads out of the cache.
func (s *sharedRead[T]) outdated(vhost string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.last, vhost)
	for _, r := range s.planned[vhost] {
		r.outdated = r.outdated || !r.started.IsZero()
	}
}

// keep caches a read's result for recent. The caller holds s.mu.
func (s *sharedRead[T]) keep(vhost string, r *plannedRead[T], now time.Time) {
	if took := now.Sub(r.started); r.err == nil && !r.outdated && (took >= slowRead || s.asked > bulkAfter) {
		s.last[vhost] = cachedRead[T]{value: r.value, until: r.started.Add(min(max(cacheFactor*took, bulkAge), maxCacheAge))}
	}
}

// notBefore returns the result of a read that starts no earlier than due.
func (s *sharedRead[T]) notBefore(ctx context.Context, vhost string, due time.Time) (T, error) {
	for {
		r, mine := s.join(vhost, due)
		if mine {
			return s.run(ctx, vhost, r)
		}
		select {
		case <-ctx.Done():
			var none T
			return none, ctx.Err()
		case <-r.done:
			if !r.abandoned {
				return r.value, r.err
			}
		}
	}
}

// join finds a read that starts late enough and soon enough, or plans a new read that the caller must run.
func (s *sharedRead[T]) join(vhost string, due time.Time) (r *plannedRead[T], mine bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, r := range s.planned[vhost] {
		if !r.started.IsZero() {
			if !r.started.Before(due) {
				return r, false
			}
			continue
		}
		if at := later(r.at, now); !at.Before(due) && at.Sub(later(due, now)) <= joinWithin {
			return r, false
		}
	}
	r = &plannedRead[T]{at: later(due, now), done: make(chan struct{})}
	if due.After(now) {
		// Delay the read so that slightly later callers can share it.
		r.at = due.Add(joinWithin)
	}
	s.planned[vhost] = append(s.planned[vhost], r)
	return r, true
}

func (s *sharedRead[T]) run(ctx context.Context, vhost string, r *plannedRead[T]) (T, error) {
	defer close(r.done)
	defer s.forget(vhost, r)
	busy, err := s.begin(ctx, vhost, r)
	if err != nil {
		r.abandoned = true
		return r.value, err
	}
	defer release(busy, 1)
	r.value, r.err = s.read(ctx, vhost)
	// This caller's cancellation must not fail the other callers.
	r.abandoned = r.err != nil && ctx.Err() != nil
	s.mu.Lock()
	s.keep(vhost, r, time.Now())
	s.mu.Unlock()
	return r.value, r.err
}

// begin waits for the read's time, and for the vhost's running read to end. Until then other callers may join.
func (s *sharedRead[T]) begin(ctx context.Context, vhost string, r *plannedRead[T]) (chan struct{}, error) {
	if err := sleep.For(ctx, time.Until(r.at)); err != nil {
		return nil, err
	}
	s.mu.Lock()
	busy := s.busy[vhost]
	if busy == nil {
		busy = make(chan struct{}, 1)
		s.busy[vhost] = busy
	}
	s.mu.Unlock()
	select {
	case busy <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.started = time.Now()
	return busy, nil
}

// forget removes a planned read, so that no more callers join it.
func (s *sharedRead[T]) forget(vhost string, r *plannedRead[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	planned := s.planned[vhost]
	for i := range planned {
		if planned[i] == r {
			s.planned[vhost] = append(planned[:i:i], planned[i+1:]...)
			return
		}
	}
}

func later(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
