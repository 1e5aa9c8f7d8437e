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
	// blockTime is how long one XREAD waits. The read on the last connection waits only shortBlockTime, because no
	// further stream can be watched until a read ends.
	blockTime      = 2 * time.Second
	shortBlockTime = 20 * time.Millisecond
)

// watcher waits for new entries in all idle streams of a client with one XREAD. A blocked read cannot be changed, so
// a stream that becomes idle starts another read for all of them. The earlier reads are not repeated.
type watcher struct {
	conn  *redisapi.Conn
	limit int

	mu      sync.Mutex
	waiters map[*waiter]struct{}
	// reads are in flight.
	reads []*blockingRead
}

// waiter waits for an entry after an id.
type waiter struct {
	stream, after string
	done          chan error
}

// blockingRead has the id after which it reads each stream.
type blockingRead struct{ after map[string]string }

func (x *waiter) coveredBy(r *blockingRead) bool {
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

// await returns nil when a stream may have an entry after an id, and redis.Nil when ctx ends. Any other error may
// concern another stream.
func (w *watcher) await(ctx context.Context, stream, after string) error {
	x := &waiter{stream, after, make(chan error, 1)}
	w.mu.Lock()
	w.waiters[x] = struct{}{}
	w.ensureRead() //nolint:contextcheck // a read serves other waiters too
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

// ensureRead starts a read if no read in flight covers some waiter. w.mu is held.
func (w *watcher) ensureRead() {
	r, isNeeded := &blockingRead{map[string]string{}}, false
	for x := range w.waiters {
		isNeeded = isNeeded || !slices.ContainsFunc(w.reads, x.coveredBy)
		if !x.coveredBy(r) {
			r.after[x.stream] = x.after
		}
	}
	if !isNeeded || len(w.reads) == w.limit {
		return
	}
	block := blockTime
	w.reads = append(w.reads, r)
	if len(w.reads) == w.limit {
		block = shortBlockTime
	}
	go w.run(r, block)
}

func (w *watcher) run(r *blockingRead, block time.Duration) {
	var streams, ids []string
	for stream, id := range r.after {
		streams, ids = append(streams, stream), append(ids, id)
	}
	args := &redis.XReadArgs{Streams: append(streams, ids...), Count: 1, Block: block}
	results, err := w.conn.XRead(context.Background(), args).Result()
	hasFailed := err != nil && !errors.Is(err, redis.Nil)
	w.mu.Lock()
	defer w.mu.Unlock()
	for x := range w.waiters {
		if hasFailed || slices.ContainsFunc(results, func(s redis.XStream) bool { return s.Stream == x.stream }) {
			x.done <- err
			delete(w.waiters, x)
		}
	}
	w.reads = slices.DeleteFunc(w.reads, func(other *blockingRead) bool { return other == r })
	// Start the next read after a short pause. The streams that had entries are often idle again by then, so one read
	// covers them too.
	time.AfterFunc(linger, func() {
		w.mu.Lock()
		defer w.mu.Unlock()
		w.ensureRead()
	})
}
