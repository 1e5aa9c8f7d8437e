package rmqadmin

import (
	"context"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
)

// maxShareDelay is how long a read may be delayed so that other callers can share it.
const maxShareDelay = 500 * time.Millisecond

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

// sharedRead lets the callers of one run share costly reads. Each caller names the earliest start time that it accepts,
// and one read serves all callers that accept it. At most one read runs per vhost. Only [sharedRead.readRecent] returns
// the result of a read that ended before the call.
type sharedRead[T any] struct {
	read func(ctx context.Context, vhost string) (T, error)

	mu           sync.Mutex
	plannedReads map[string][]*plannedRead[T]
	semaphores   map[string]chan struct{}
	cache        map[string]cachedRead[T]
	// recentCalls counts the calls of readRecent.
	recentCalls int
}

// cachedRead is a result that is kept for [sharedRead.readRecent].
type cachedRead[T any] struct {
	value     T
	expiresAt time.Time // when it is too old
}

// plannedRead is a read that has not started yet, or is running. The channel done is closed when value and err are set,
// or when the caller that runs the read is cancelled. Another caller then reads.
type plannedRead[T any] struct {
	scheduledAt time.Time // when it is to start
	startedAt   time.Time // zero until the read starts
	done        chan struct{}
	value       T
	err         error
	isAbandoned bool
	// isOutdated is set if this client wrote something after the read started.
	isOutdated bool
}

func newSharedRead[T any](read func(ctx context.Context, vhost string) (T, error)) *sharedRead[T] {
	return &sharedRead[T]{
		read: read, plannedReads: map[string][]*plannedRead[T]{}, semaphores: map[string]chan struct{}{},
		cache: map[string]cachedRead[T]{},
	}
}

// readRecent returns a cached result if reads are slow or frequent, and then sets isCached. Otherwise it starts a read.
func (s *sharedRead[T]) readRecent(ctx context.Context, vhost string) (value T, isCached bool, err error) {
	s.mu.Lock()
	s.recentCalls++
	entry, ok := s.cache[vhost]
	s.mu.Unlock()
	now := time.Now()
	if ok && now.Before(entry.expiresAt) {
		return entry.value, true, nil
	}
	value, err = s.readNotBefore(ctx, vhost, now)
	return value, false, err
}

// invalidate discards the cached result after a write of this client, and keeps running reads out of the cache.
func (s *sharedRead[T]) invalidate(vhost string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.cache, vhost)
	for _, r := range s.plannedReads[vhost] {
		r.isOutdated = r.isOutdated || !r.startedAt.IsZero()
	}
}

// cacheResult caches a read's result for readRecent. The caller holds s.mu.
func (s *sharedRead[T]) cacheResult(vhost string, r *plannedRead[T], now time.Time) {
	if elapsed := now.Sub(r.startedAt); r.err == nil && !r.isOutdated &&
		(elapsed >= slowReadThreshold || s.recentCalls > bulkCallThreshold) {
		s.cache[vhost] = cachedRead[T]{
			value: r.value, expiresAt: r.startedAt.Add(min(max(cacheFactor*elapsed, bulkCacheAge), maxCacheAge)),
		}
	}
}

// readNotBefore returns the result of a read that starts no earlier than earliestStart.
func (s *sharedRead[T]) readNotBefore(ctx context.Context, vhost string, earliestStart time.Time) (T, error) {
	for {
		r, mustRun := s.join(vhost, earliestStart)
		if mustRun {
			return s.run(ctx, vhost, r)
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

// join finds a read that starts late enough and soon enough, or plans a new read that the caller must run.
func (s *sharedRead[T]) join(vhost string, earliestStart time.Time) (r *plannedRead[T], mustRun bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	now := time.Now()
	for _, r := range s.plannedReads[vhost] {
		if !r.startedAt.IsZero() {
			if !r.startedAt.Before(earliestStart) {
				return r, false
			}
			continue
		}
		if scheduledAt := laterOf(r.scheduledAt, now); !scheduledAt.Before(earliestStart) &&
			scheduledAt.Sub(laterOf(earliestStart, now)) <= maxShareDelay {
			return r, false
		}
	}
	r = &plannedRead[T]{scheduledAt: laterOf(earliestStart, now), done: make(chan struct{})}
	if earliestStart.After(now) {
		// Delay the read so that slightly later callers can share it.
		r.scheduledAt = earliestStart.Add(maxShareDelay)
	}
	s.plannedReads[vhost] = append(s.plannedReads[vhost], r)
	return r, true
}

func (s *sharedRead[T]) run(ctx context.Context, vhost string, r *plannedRead[T]) (T, error) {
	defer close(r.done)
	defer s.forget(vhost, r)
	semaphore, err := s.begin(ctx, vhost, r)
	if err != nil {
		r.isAbandoned = true
		return r.value, err
	}
	defer release(semaphore, 1)
	r.value, r.err = s.read(ctx, vhost)
	// This caller's cancellation must not fail the other callers.
	r.isAbandoned = r.err != nil && ctx.Err() != nil
	s.mu.Lock()
	s.cacheResult(vhost, r, time.Now())
	s.mu.Unlock()
	return r.value, r.err
}

// begin waits for the read's time, and for the vhost's running read to end. Until then other callers may join.
func (s *sharedRead[T]) begin(ctx context.Context, vhost string, r *plannedRead[T]) (chan struct{}, error) {
	if err := sleep.For(ctx, time.Until(r.scheduledAt)); err != nil {
		return nil, err
	}
	s.mu.Lock()
	semaphore := s.semaphores[vhost]
	if semaphore == nil {
		semaphore = make(chan struct{}, 1)
		s.semaphores[vhost] = semaphore
	}
	s.mu.Unlock()
	select {
	case semaphore <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	r.startedAt = time.Now()
	return semaphore, nil
}

// forget removes a planned read, so that no more callers join it.
func (s *sharedRead[T]) forget(vhost string, r *plannedRead[T]) {
	s.mu.Lock()
	defer s.mu.Unlock()
	plannedReads := s.plannedReads[vhost]
	for i := range plannedReads {
		if plannedReads[i] == r {
			s.plannedReads[vhost] = append(plannedReads[:i:i], plannedReads[i+1:]...)
			return
		}
	}
}

func laterOf(a, b time.Time) time.Time {
	if a.After(b) {
		return a
	}
	return b
}
