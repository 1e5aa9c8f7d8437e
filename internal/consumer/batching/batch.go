// Package batching joins concurrent calls of a handler into batches. The engine (package consumer) still makes one call
// for each message, so retries, ordering and shutdown need no separate code for batches. The engine passes its [Host]
// in the handler's context, so that middleware cannot hide it.
package batching

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Host has the limits and the batches of one engine.
type Host struct {
	// The limits are those of redeliver.BatchConfig. Size is 0 if batching is not configured.
	Size, Bytes, Concurrency int
	Wait                     time.Duration
	// AfterFunc is the engine's clock. OnActivity is called when goroutines wake or become idle, so that a test knows when
	// to advance its clock.
	AfterFunc  func(time.Duration, func()) (stop func() bool)
	OnActivity func(change int)
	// Call wraps each call of [Sink].Handle. It applies the timeout, and turns a panic into an error.
	Call func(context.Context, func(context.Context) error) error
	// IsStarved reports whether a batch of n messages cannot grow, because the other messages wait for it to finish.
	IsStarved func(n int) bool
	// OnUnconfigured is called for each message if Size is 0.
	OnUnconfigured func()

	mu sync.Mutex
	// openBatches has the batch that each sink fills. dueBatches has the batches that should run, oldest first. They
	// may still accept members.
	openBatches map[*Sink]*batch
	dueBatches  []*batch
	// running counts the batches whose calls have begun.
	running  int
	flushing bool
}

// Sink is a batch handler.
type Sink struct {
	// Handle returns an error if the whole call has failed.
	Handle func(context.Context, []*Member) error
	// singleFailures counts the members that have failed in a batch of one since the last success.
	singleFailures atomic.Int64
}

// Member is one message in a batch.
type Member struct {
	// Item is the value that Sink.Handle processes. It is untyped because one host serves sinks of different types.
	Item  any
	Bytes int
	// Retries is the message's retry count.
	Retries int

	ctx  context.Context
	done chan error
}

type batch struct {
	sink      *Sink
	members   []*Member
	bytes     int
	isDue     bool
	stopTimer func() bool
}

type hostKey struct{}

// With returns a context whose handlers join the host's batches.
func (h *Host) With(ctx context.Context) context.Context { return context.WithValue(ctx, hostKey{}, h) }

// Join adds a member to a batch and waits for its call. It returns an error if the member has failed even in a batch of
// one, if no part of its batch has succeeded, or if ctx ended first. Without a host, the member is a batch of its own.
func (s *Sink) Join(ctx context.Context, m *Member) error {
	h, _ := ctx.Value(hostKey{}).(*Host)
	if h == nil || h.Size == 0 {
		if h != nil {
			h.OnUnconfigured()
		}
		return s.Handle(ctx, []*Member{m})
	}
	m.ctx, m.done = ctx, make(chan error, 1)
	b := h.add(s, m)
	h.OnActivity(-1)
	select {
	case err := <-m.done:
		return err
	case <-ctx.Done():
		h.endWait(b)
		return <-m.done
	}
}

func (h *Host) add(s *Sink, m *Member) *batch {
	h.mu.Lock()
	defer h.mu.Unlock()
	b := h.openBatches[s]
	if b != nil && (len(b.members) == h.Size || h.Bytes > 0 && b.bytes+m.Bytes > h.Bytes) {
		h.markDue(b)
		b = nil
	}
	if b == nil {
		b = h.openBatch(s)
	}
	b.members, b.bytes = append(b.members, m), b.bytes+m.Bytes
	isFull := len(b.members) == h.Size || h.Bytes > 0 && b.bytes >= h.Bytes
	if isFull || h.flushing || h.IsStarved(len(b.members)) {
		h.markDue(b)
	}
	return b
}

func (h *Host) endWait(b *batch) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.markDue(b)
}

// openBatch opens a batch. h.mu is held.
func (h *Host) openBatch(s *Sink) *batch {
	b := &batch{sink: s}
	b.stopTimer = h.AfterFunc(h.Wait, func() { h.endWait(b) })
	if h.openBatches == nil {
		h.openBatches = map[*Sink]*batch{}
	}
	h.openBatches[s] = b
	return b
}

// Flush makes all present and future batches run without waiting for more members.
func (h *Host) Flush() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.flushing = true
	for _, b := range h.openBatches {
		h.markDue(b)
	}
}

// markDue runs a batch as soon as the concurrency allows. It goes on filling until then. h.mu is held.
func (h *Host) markDue(b *batch) {
	if !b.isDue {
		b.isDue = true
		b.stopTimer()
		h.dueBatches = append(h.dueBatches, b)
		h.startNext()
	}
}

// startNext runs the oldest due batch, if the concurrency allows that. h.mu is held.
func (h *Host) startNext() {
	if len(h.dueBatches) == 0 || h.running == h.Concurrency {
		return
	}
	b := h.dueBatches[0]
	h.dueBatches[0], h.dueBatches = nil, h.dueBatches[1:]
	if h.openBatches[b.sink] == b {
		delete(h.openBatches, b.sink)
	}
	h.running++
	h.OnActivity(1)
	go func() {
		defer h.OnActivity(-1)
		h.run(b)
		h.mu.Lock()
		defer h.mu.Unlock()
		h.running--
		h.startNext()
	}()
}
