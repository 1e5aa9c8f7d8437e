package redistransport

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
)

const (
	// maxReads is how many connections a watcher blocks at most.
	maxReads = 3
	// blockFor is how long one XREAD waits. The read on the last connection waits only blockBriefly, because no
	// further stream can be watched until a read ends.
	blockFor     = 2 * time.Second
	blockBriefly = 20 * time.Millisecond
)

// watcher waits for new entries in all idle streams of a client with one XREAD. A blocked read cannot be changed, so
// a stream that becomes idle starts another read for all of them. The earlier reads are not repeated.
type watcher struct {
	conn  *redisapi.Conn
	limit int

	mu      sync.Mutex
	waiters map[*waiter]struct{}
	// reads are in flight.
	reads []*read
}

// waiter waits for an entry after an id.
type waiter struct {
	stream, after string
	done          chan error
}

// read has the id after which it reads each stream.
type read struct{ after map[string]string }

func (x *waiter) coveredBy(r *read) bool {
	id, found := r.after[x.stream]
	return found && redisapi.CompareIDs(id, x.after) <= 0
}

func newWatcher(conn *redisapi.Conn) *watcher {
	w := &watcher{conn: conn, limit: maxReads, waiters: map[*waiter]struct{}{}}
	if client, ok := conn.UniversalClient.(*redis.Client); ok {
		w.limit = max(1, min(maxReads, client.Options().PoolSize/2))
	}
	return w
}

// await returns nil when a stream may have an entry after an id, and redis.Nil when ctx ends. Any other error may be
// that of another stream.
func (w *watcher) await(ctx context.Context, stream, after string) error {
	x := &waiter{stream, after, make(chan error, 1)}
	w.mu.Lock()
	w.waiters[x] = struct{}{}
	w.cover() //nolint:contextcheck // a read serves other waiters too
	w.mu.Unlock()
	select {
	case err := <-x.done:
		return err
	case <-ctx.Done():
		w.mu.Lock()
		defer w.mu.Unlock()
		delete(w.waiters, x)
		return redis.Nil
	}
}

// cover starts a read if a waiter has none. w.mu is held.
func (w *watcher) cover() {
	r, needed := &read{map[string]string{}}, false
	for x := range w.waiters {
		needed = needed || !slices.ContainsFunc(w.reads, x.coveredBy)
		if !x.coveredBy(r) {
			r.after[x.stream] = x.after
		}
	}
	if !needed || len(w.reads) == w.limit {
		return
	}
	block := blockFor
	if w.reads = append(w.reads, r); len(w.reads) == w.limit {
		block = blockBriefly
	}
	go w.run(r, block)
}

func (w *watcher) run(r *read, block time.Duration) {
	var streams, ids []string
	for stream, id := range r.after {
		streams, ids = append(streams, stream), append(ids, id)
	}
	args := &redis.XReadArgs{Streams: append(streams, ids...), Count: 1, Block: block}
	found, err := w.conn.XRead(context.Background(), args).Result()
	failed := err != nil && !errors.Is(err, redis.Nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	for x := range w.waiters {
		if failed || slices.ContainsFunc(found, func(s redis.XStream) bool { return s.Stream == x.stream }) {
			x.done <- err
			delete(w.waiters, x)
		}
	}
	w.reads = slices.DeleteFunc(w.reads, func(other *read) bool { return other == r })
	time.AfterFunc(linger, func() { // the streams that woke are often idle again by then, which saves a read
		w.mu.Lock()
		defer w.mu.Unlock()
		w.cover()
	})
}
