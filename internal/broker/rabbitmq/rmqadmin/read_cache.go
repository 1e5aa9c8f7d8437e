package rmqadmin

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
)

// readCache caches one kind of object. It reads the first few objects individually, and then all in one list. If the
// list fails, it continues with single reads. Concurrent callers share a read and also its error, because the read has
// already used its retries. A read whose caller's context ended is repeated for the next caller.
//
// A write invalidates earlier and overlapping reads of its object, which is then read again individually.
type readCache[T any] struct {
	fetchOne func(ctx context.Context, name string) (T, error)
	fetchAll func(ctx context.Context) (map[string]T, error)
	// dependsOn returns the other names whose writes invalidate a value. It is nil if there are none.
	dependsOn func(T) []string

	mu sync.Mutex
	// singleReads is how many more objects are read individually before the list is.
	singleReads int
	entries     map[string]*cacheEntry[T]
	// listRead is the read of the list, running or done. It is nil until that read starts.
	listRead *cacheEntry[map[string]T]
	// writeCount counts all writes. lastWrite has the number of each object's last write.
	writeCount int
	lastWrite  map[string]int
}

// cacheEntry is a running read, or its result once done is closed.
type cacheEntry[T any] struct {
	// writeCountAtStart is the cache's write count when the read started.
	writeCountAtStart int
	done              chan struct{}
	value             T
	err               error
}

func (r *cacheEntry[T]) isDone() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// hasFailed reports whether the read ended without showing whether the object exists.
func (r *cacheEntry[T]) hasFailed() bool {
	return r.isDone() && r.err != nil && !errors.Is(r.err, ErrNotFound)
}

func newReadCache[T any](
	singleReads int, fetchOne func(context.Context, string) (T, error),
	fetchAll func(context.Context) (map[string]T, error),
) *readCache[T] {
	return &readCache[T]{
		fetchOne: fetchOne, fetchAll: fetchAll, singleReads: singleReads, entries: map[string]*cacheEntry[T]{},
		lastWrite: map[string]int{},
	}
}

// get returns an object. If the list lacks it, found is false. If a single read does not find it, get returns that
// read's error.
func (s *readCache[T]) get(ctx context.Context, name string) (value T, found bool, err error) {
	return s.find(ctx, name, true)
}

// getUnlisted is get for an object that may exist although the list lacks it.
func (s *readCache[T]) getUnlisted(ctx context.Context, name string) (T, error) {
	value, _, err := s.find(ctx, name, false)
	return value, err
}

func (s *readCache[T]) find(ctx context.Context, name string, trustList bool) (value T, found bool, err error) {
	for {
		s.mu.Lock()
		r, mustRun, needsList := s.chooseRead(name, trustList)
		s.mu.Unlock()
		switch {
		case needsList:
			if err := s.loadList(ctx); err != nil && (ctx.Err() != nil || isRefusal(err)) {
				return value, false, err
			}
			continue // use the list, or single reads if it failed
		case r == nil:
			return value, false, nil
		case mustRun:
			s.read(ctx, name, r)
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return value, false, ctx.Err()
		}
		if ctx.Err() != nil || !r.hasFailed() || s.isCached(name, r) {
			return r.value, r.err == nil, r.err
		}
		// The read was cancelled by its caller, or replaced by the list's entry. Try again.
	}
}

// chooseRead decides how to get an object. It returns a read, which the caller must run if mustRun is set. Or it sets
// needsList if the list must be loaded first. It returns neither if the list lacks the object.
func (s *readCache[T]) chooseRead(name string, trustList bool) (r *cacheEntry[T], mustRun, needsList bool) {
	if r := s.entries[name]; r != nil && !s.isStale(name, r) {
		return r, false, false
	}
	isListDone := s.listRead != nil && s.listRead.isDone()
	switch {
	case trustList && isListDone && s.listRead.err == nil && s.lastWrite[name] <= s.listRead.writeCountAtStart &&
		s.entries[name] == nil:
		return nil, false, false
	case s.singleReads <= 0 && (!isListDone || isRefusal(s.listRead.err)):
		return nil, false, true
	}
	s.singleReads--
	r = &cacheEntry[T]{writeCountAtStart: s.writeCount, done: make(chan struct{})}
	s.entries[name] = r
	return r, true, false
}

// isRefusal reports whether a list failed for a reason that would fail a single read too.
func isRefusal(err error) bool {
	return errors.Is(err, ErrUnauthorized) || errors.Is(err, ErrVHostUnreadable)
}

// isStale reports whether a write since the read began may have changed its result.
func (s *readCache[T]) isStale(name string, r *cacheEntry[T]) bool {
	wasWrittenSince := func(name string) bool { return s.lastWrite[name] > r.writeCountAtStart }
	switch {
	case r.writeCountAtStart == s.writeCount:
		return false
	case wasWrittenSince(name):
		return true
	default:
		return s.dependsOn != nil && (!r.isDone() || slices.ContainsFunc(s.dependsOn(r.value), wasWrittenSince))
	}
}

// isCached reports whether r is still the object's cache entry.
func (s *readCache[T]) isCached(name string, r *cacheEntry[T]) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.entries[name] == r
}

func (s *readCache[T]) read(ctx context.Context, name string, r *cacheEntry[T]) {
	defer close(r.done)
	r.value, r.err = s.fetchOne(ctx, name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.err != nil && ctx.Err() != nil && s.entries[name] == r {
		delete(s.entries, name)
	}
}

// loadList reads the list, once.
func (s *readCache[T]) loadList(ctx context.Context) error {
	for {
		s.mu.Lock()
		r, mustRun := s.listRead, s.listRead == nil
		if mustRun {
			r = &cacheEntry[map[string]T]{writeCountAtStart: s.writeCount, done: make(chan struct{})}
			s.listRead = r
		}
		s.mu.Unlock()
		if mustRun {
			s.readAll(ctx, r)
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		s.mu.Lock()
		isCurrent := s.listRead == r
		s.mu.Unlock()
		if isCurrent || ctx.Err() != nil {
			return r.err
		}
	}
}

// readAll reads the list. Its entries replace single reads that are still running. Such a read may yet fail, and the
// object would then seem to be missing.
func (s *readCache[T]) readAll(ctx context.Context, r *cacheEntry[map[string]T]) {
	defer close(r.done)
	all, err := s.fetchAll(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.err = err
	if err != nil {
		if ctx.Err() != nil {
			s.listRead = nil
		}
		return
	}
	for name, value := range all {
		if entry := s.entries[name]; entry == nil || !entry.isDone() || entry.hasFailed() {
			s.entries[name] = &cacheEntry[T]{writeCountAtStart: r.writeCountAtStart, done: r.done, value: value}
		}
	}
}

// list returns all objects, by name.
func (s *readCache[T]) list(ctx context.Context) ([]T, error) {
	if err := s.loadList(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	names := maps.Clone(s.lastWrite)
	for name := range s.entries {
		names[name] = 0
	}
	s.mu.Unlock()
	out := make([]T, 0, len(names))
	for _, name := range slices.Sorted(maps.Keys(names)) {
		value, found, err := s.get(ctx, name)
		if ignoreNotFound(err) != nil {
			return nil, err
		}
		if found {
			out = append(out, value)
		}
	}
	return out, nil
}

// invalidate invalidates objects after a write, whether or not it succeeded.
func (s *readCache[T]) invalidate(names ...string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.writeCount++
	for _, name := range names {
		s.lastWrite[name] = s.writeCount
	}
}

// patch applies a successful write to a cached object. An uncached object stays uncached, and a running read is
// repeated. Each value is patched at most once, so the callback may append to it.
func (s *readCache[T]) patch(name string, change func(T) T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	entry := s.entries[name]
	isCurrent := entry != nil && entry.isDone() && entry.err == nil && !s.isStale(name, entry)
	s.writeCount++
	if !isCurrent {
		s.lastWrite[name] = s.writeCount
		return
	}
	s.entries[name] = &cacheEntry[T]{writeCountAtStart: s.writeCount, done: entry.done, value: change(entry.value)}
}

// cachedValue is a [readCache] of one value, which has the name onlyKey.
type cachedValue[T any] struct{ *readCache[T] }

const onlyKey = ""

func readOnce[T any](read func(context.Context) (T, error)) cachedValue[T] {
	fetch := func(ctx context.Context, _ string) (T, error) { return read(ctx) }
	return cachedValue[T]{newReadCache(math.MaxInt, fetch, nil)}
}

func (c cachedValue[T]) value(ctx context.Context) (T, error) { return c.getUnlisted(ctx, onlyKey) }

// syncMap is a [sync.Map] with types.
type syncMap[K comparable, V any] struct{ values sync.Map }

// get returns the zero value for a missing key.
func (m *syncMap[K, V]) get(key K) V {
	stored, _ := m.values.Load(key)
	value, _ := stored.(V)
	return value
}

// getOrCreate stores a new value if the key is missing. Concurrent callers may each create a value, but all get the
// first that was stored.
func (m *syncMap[K, V]) getOrCreate(key K, create func() V) V {
	stored, found := m.values.Load(key)
	if !found {
		stored, _ = m.values.LoadOrStore(key, create())
	}
	value, _ := stored.(V)
	return value
}

func (m *syncMap[K, V]) set(key K, value V) { m.values.Store(key, value) }
func (m *syncMap[K, V]) forget(key K)       { m.values.Delete(key) }

// objectKey identifies an object of a vhost.
type objectKey struct{ vhost, name string }
