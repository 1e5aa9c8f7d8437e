package rmqadmin

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
)

// never is the single-read limit of a cache that has no list to switch to.
const never = math.MaxInt

// readCache caches one kind of object. It reads the first few objects individually, and then all in one list. If the
// list fails, it continues with single reads. Concurrent callers share a read and also its error, because the read has
// already used its retries. A read whose caller's context ended is repeated for the next caller.
//
// A write invalidates earlier and overlapping reads of its object, which is then read again individually.
type readCache[T any] struct {
	one func(ctx context.Context, name string) (T, error)
	all func(ctx context.Context) (map[string]T, error)
	// dependsOn returns the other names whose writes invalidate a value. It is nil if there are none.
	dependsOn func(T) []string

	mu sync.Mutex
	// singleReads is how many more objects are read individually before the list is.
	singleReads int
	known       map[string]*reading[T]
	// listing is the read of the list, running or done. It is nil until that read starts.
	listing *reading[map[string]T]
	// writes counts all writes. written has the number of each object's last write.
	writes  int
	written map[string]int
}

// reading is a running read, or its result once done is closed.
type reading[T any] struct {
	// began is the cache's write count when the read started.
	began int
	done  chan struct{}
	value T
	err   error
}

func (r *reading[T]) isDone() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}

// failed reports whether the read ended without showing whether the object exists.
func (r *reading[T]) failed() bool {
	return r.isDone() && r.err != nil && !errors.Is(r.err, ErrNotFound)
}

func newReadCache[T any](
	singleReads int, one func(context.Context, string) (T, error), all func(context.Context) (map[string]T, error),
) *readCache[T] {
	return &readCache[T]{
		one: one, all: all, singleReads: singleReads, known: map[string]*reading[T]{}, written: map[string]int{},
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
		r, mine, list := s.plan(name, trustList)
		s.mu.Unlock()
		switch {
		case list:
			if err := s.load(ctx); err != nil && (ctx.Err() != nil || isRefusal(err)) {
				return value, false, err
			}
			continue // use the list, or single reads if it failed
		case r == nil:
			return value, false, nil
		case mine:
			s.read(ctx, name, r)
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return value, false, ctx.Err()
		}
		if ctx.Err() != nil || !r.failed() || s.isCached(name, r) {
			return r.value, r.err == nil, r.err
		}
		// The read was cancelled by its caller, or replaced by the list's entry. Try again.
	}
}

// plan decides how to get an object. It returns a read, which the caller must run if mine is set. Or it sets list if
// the list must be loaded first. It returns neither if the list lacks the object.
func (s *readCache[T]) plan(name string, trustList bool) (r *reading[T], mine, list bool) {
	if r := s.known[name]; r != nil && !s.isStale(name, r) {
		return r, false, false
	}
	listed := s.listing != nil && s.listing.isDone()
	switch {
	case trustList && listed && s.listing.err == nil && s.written[name] <= s.listing.began && s.known[name] == nil:
		return nil, false, false
	case s.singleReads <= 0 && (!listed || isRefusal(s.listing.err)):
		return nil, false, true
	}
	s.singleReads--
	r = &reading[T]{began: s.writes, done: make(chan struct{})}
	s.known[name] = r
	return r, true, false
}

// isRefusal reports whether a list failed for a reason that would fail a single read too.
func isRefusal(err error) bool {
	return errors.Is(err, ErrUnauthorized) || errors.Is(err, ErrVHostUnreadable)
}

// isStale reports whether a write since the read began may have changed its result.
func (s *readCache[T]) isStale(name string, r *reading[T]) bool {
	since := func(name string) bool { return s.written[name] > r.began }
	switch {
	case r.began == s.writes:
		return false
	case since(name):
		return true
	default:
		return s.dependsOn != nil && (!r.isDone() || slices.ContainsFunc(s.dependsOn(r.value), since))
	}
}

// isCached reports whether r is still the object's cache entry.
func (s *readCache[T]) isCached(name string, r *reading[T]) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.known[name] == r
}

func (s *readCache[T]) read(ctx context.Context, name string, r *reading[T]) {
	defer close(r.done)
	r.value, r.err = s.one(ctx, name)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.err != nil && ctx.Err() != nil && s.known[name] == r {
		delete(s.known, name)
	}
}

// load reads the list, once.
func (s *readCache[T]) load(ctx context.Context) error {
	for {
		s.mu.Lock()
		r, mine := s.listing, s.listing == nil
		if mine {
			r = &reading[map[string]T]{began: s.writes, done: make(chan struct{})}
			s.listing = r
		}
		s.mu.Unlock()
		if mine {
			s.readAll(ctx, r)
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return ctx.Err()
		}
		s.mu.Lock()
		kept := s.listing == r
		s.mu.Unlock()
		if kept || ctx.Err() != nil {
			return r.err
		}
	}
}

// readAll reads the list. Its entries replace single reads that are still running. Such a read may yet fail, and the
// object would then seem to be missing.
func (s *readCache[T]) readAll(ctx context.Context, r *reading[map[string]T]) {
	defer close(r.done)
	all, err := s.all(ctx)
	s.mu.Lock()
	defer s.mu.Unlock()
	r.err = err
	if err != nil {
		if ctx.Err() != nil {
			s.listing = nil
		}
		return
	}
	for name, value := range all {
		if have := s.known[name]; have == nil || !have.isDone() || have.failed() {
			s.known[name] = &reading[T]{began: r.began, done: r.done, value: value}
		}
	}
}

// list returns all objects, by name.
func (s *readCache[T]) list(ctx context.Context) ([]T, error) {
	if err := s.load(ctx); err != nil {
		return nil, err
	}
	s.mu.Lock()
	names := maps.Clone(s.written)
	for name := range s.known {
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
	s.writes++
	for _, name := range names {
		s.written[name] = s.writes
	}
}

// patch applies a successful write to a cached object. An uncached object stays uncached, and a running read is
// repeated. Each value is patched at most once, so change may append to it.
func (s *readCache[T]) patch(name string, change func(T) T) {
	s.mu.Lock()
	defer s.mu.Unlock()
	have := s.known[name]
	current := have != nil && have.isDone() && have.err == nil && !s.isStale(name, have)
	s.writes++
	if !current {
		s.written[name] = s.writes
		return
	}
	s.known[name] = &reading[T]{began: s.writes, done: have.done, value: change(have.value)}
}

// keyed is a map that builds each value on first use.
type keyed[T any] struct {
	build func(key string) T
	mu    sync.Mutex
	byKey map[string]T
}

func newKeyed[T any](build func(key string) T) *keyed[T] {
	return &keyed[T]{build: build, byKey: map[string]T{}}
}

func (k *keyed[T]) get(key string) T {
	k.mu.Lock()
	defer k.mu.Unlock()
	value, ok := k.byKey[key]
	if !ok {
		value = k.build(key)
		k.byKey[key] = value
	}
	return value
}

func (k *keyed[T]) forget(key string) {
	k.mu.Lock()
	defer k.mu.Unlock()
	delete(k.byKey, key)
}

// allowance is a counter that concurrent callers use up.
type allowance struct {
	mu   sync.Mutex
	left int
}

// take subtracts n and reports whether that much was left.
func (a *allowance) take(n int) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.left < n {
		a.left = 0
		return false
	}
	a.left -= n
	return true
}
