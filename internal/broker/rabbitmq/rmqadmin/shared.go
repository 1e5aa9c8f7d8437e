package rmqadmin

import (
	"context"
	"sync"
	"time"
)

const (
	// If a read took at least slowReadThreshold, [sharedRead.readRecent] reuses its result for cacheFactor times its
	// duration, up to maxCacheAge. Otherwise a Terraform run that deletes thousands of queues would spend all its time
	// listing them. Objects that were created since the read are missed: see the race in the package documentation.
	slowReadThreshold = 250 * time.Millisecond
	cacheFactor       = 5
	maxCacheAge       = 5 * time.Second
	// After bulkCallThreshold calls of [sharedRead.readRecent] the run is assumed to delete in bulk, and even a quick
	// read is cached for bulkCacheAge.
	bulkCallThreshold = 10
	bulkCacheAge      = time.Second
)

// sharedRead lets the callers of one run share costly reads. At most one read runs per vhost, and the next one serves
// all callers that arrive meanwhile. Only [sharedRead.readRecent] returns the result of a read that began before the
// call.
type sharedRead[T any] struct {
	read   func(ctx context.Context, vhost string) (T, error)
	vhosts syncMap[string, *vhostReads[T]]

	mu sync.Mutex // also guards the fields of each vhostReads
	// recentCalls counts the calls of readRecent.
	recentCalls int
}

// vhostReads is the state of one vhost's reads.
type vhostReads[T any] struct {
	running chan struct{} // a semaphore
	// latest is the last read that was planned, or nil.
	latest *plannedRead[T]
	// writes counts the calls of invalidate.
	writes int
	// cached is the result that readRecent returns until expiresAt.
	cached    T
	expiresAt time.Time
}

// plannedRead is a read that has not started yet, or is running. The channel done is closed when value and err are set,
// or when the caller that runs the read is cancelled. Another caller then reads.
type plannedRead[T any] struct {
	done        chan struct{}
	value       T
	err         error
	hasStarted  bool
	isAbandoned bool
}

func newSharedRead[T any](read func(ctx context.Context, vhost string) (T, error)) *sharedRead[T] {
	return &sharedRead[T]{read: read}
}

func (s *sharedRead[T]) readsOf(vhost string) *vhostReads[T] {
	return s.vhosts.getOrCreate(vhost, func() *vhostReads[T] { return &vhostReads[T]{running: make(chan struct{}, 1)} })
}

// readRecent returns a cached result if reads are slow or frequent, and then sets isCached. Otherwise it starts a read.
func (s *sharedRead[T]) readRecent(ctx context.Context, vhost string) (value T, isCached bool, err error) {
	v := s.readsOf(vhost)
	s.mu.Lock()
	s.recentCalls++
	value, isCached = v.cached, time.Now().Before(v.expiresAt)
	s.mu.Unlock()
	if !isCached {
		value, err = s.readFresh(ctx, vhost)
	}
	return value, isCached, err
}

// invalidate discards the cached result after a write of this client, and keeps a running read out of the cache.
func (s *sharedRead[T]) invalidate(vhost string) {
	v := s.readsOf(vhost)
	s.mu.Lock()
	defer s.mu.Unlock()
	v.writes++
	v.expiresAt = time.Time{}
}

// readFresh returns the result of a read that starts after the call.
func (s *sharedRead[T]) readFresh(ctx context.Context, vhost string) (T, error) {
	v := s.readsOf(vhost)
	var r *plannedRead[T]
	for {
		s.mu.Lock()
		// After an abandoned read r, any later read has started late enough.
		mustRun := v.latest == r || r == nil && v.latest.hasStarted
		if mustRun {
			v.latest = &plannedRead[T]{done: make(chan struct{})}
		}
		r = v.latest
		s.mu.Unlock()
		if mustRun {
			s.run(ctx, vhost, v, r)
			return r.value, r.err
		}
		select {
		case <-ctx.Done():
			var zero T
			return zero, ctx.Err()
		case <-r.done:
			if !r.isAbandoned {
				return r.value, r.err
			}
		}
	}
}

// run waits for the vhost's running read to end, and then reads. Until then other callers may join.
func (s *sharedRead[T]) run(ctx context.Context, vhost string, v *vhostReads[T], r *plannedRead[T]) {
	defer close(r.done)
	select {
	case v.running <- struct{}{}:
		defer release(v.running)
	case <-ctx.Done():
	}
	s.mu.Lock()
	r.hasStarted = true
	writes, start := v.writes, time.Now()
	s.mu.Unlock()
	if r.err = ctx.Err(); r.err == nil {
		r.value, r.err = s.read(ctx, vhost)
	}
	// This caller's cancellation must not fail the other callers.
	r.isAbandoned = r.err != nil && ctx.Err() != nil
	s.mu.Lock()
	defer s.mu.Unlock()
	if elapsed := time.Since(start); r.err == nil && v.writes == writes &&
		(elapsed >= slowReadThreshold || s.recentCalls > bulkCallThreshold) {
		v.cached, v.expiresAt = r.value, start.Add(min(max(cacheFactor*elapsed, bulkCacheAge), maxCacheAge))
	}
}
