package sqstransport

import (
	"context"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
)

const (
	// flushAfter is how long an entry waits for its batch to fill. flushGroupAfter replaces it on a FIFO queue, because
	// a group's next messages wait for the request.
	flushAfter      = 100 * time.Millisecond
	flushGroupAfter = 20 * time.Millisecond
	// maxSenders limits the concurrent requests of each batcher.
	maxSenders = 24
)

// batcher collects entries into requests. It sends a batch when the batch is full or has waited for maxWait.
type batcher[E any] struct {
	maxWait time.Duration
	send    func([]E) // returns when every entry has succeeded, failed or timed out
	slots   chan struct{}

	mu      sync.Mutex
	idle    sync.Cond
	waiting []E
	timer   *time.Timer
	// pending counts the entries that are waiting or being sent.
	pending int
	// sending has a channel for each batch that is being sent. It is closed when the batch has finished.
	sending map[chan struct{}]struct{}
}

func newBatcher[E any](maxWait time.Duration, send func([]E)) *batcher[E] {
	b := &batcher[E]{maxWait: maxWait, send: send, slots: make(chan struct{}, maxSenders)}
	b.sending = make(map[chan struct{}]struct{})
	b.idle.L = &b.mu
	b.timer = time.AfterFunc(time.Hour, b.flush)
	b.timer.Stop()
	return b
}

// add adds an entry. If flushNow is true, it sends all waiting entries at once.
func (b *batcher[E]) add(e E, flushNow bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending++
	b.waiting = append(b.waiting, e)
	switch {
	case flushNow || b.maxWait == 0 || len(b.waiting) >= sqsapi.BatchMax:
		b.flushLocked()
	case len(b.waiting) == 1:
		b.timer.Reset(b.maxWait)
	}
}

// flush sends the waiting entries.
func (b *batcher[E]) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.flushLocked()
}

// flushLocked is flush with b.mu held.
func (b *batcher[E]) flushLocked() {
	b.timer.Stop()
	if len(b.waiting) > 0 {
		done := make(chan struct{})
		b.sending[done] = struct{}{}
		go b.sendBatch(b.waiting, done)
	}
	b.waiting = nil
}

func (b *batcher[E]) sendBatch(batch []E, done chan struct{}) {
	b.slots <- struct{}{}
	b.send(batch)
	<-b.slots
	b.mu.Lock()
	defer b.mu.Unlock()
	close(done)
	delete(b.sending, done)
	b.pending -= len(batch)
	if b.pending == 0 {
		b.idle.Broadcast()
	}
}

func (b *batcher[E]) len() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.pending
}

// drain sends the waiting entries, and blocks until all requests have finished or ctx is done.
func (b *batcher[E]) drain(ctx context.Context) {
	defer context.AfterFunc(ctx, func() {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.idle.Broadcast()
	})()
	b.mu.Lock()
	defer b.mu.Unlock()
	b.flushLocked()
	for b.pending > 0 && ctx.Err() == nil {
		b.idle.Wait()
	}
}

// flushAll sends the batchers' waiting entries, and blocks until the entries so far have finished or ctx is done.
// Unlike drain, it returns although new entries keep coming.
func flushAll[E any](ctx context.Context, batchers ...*batcher[E]) {
	var batches []chan struct{}
	for _, b := range batchers {
		b.mu.Lock()
		b.flushLocked()
		batches = slices.AppendSeq(batches, maps.Keys(b.sending))
		b.mu.Unlock()
	}

	for _, done := range batches {
		select {
		case <-done:
		case <-ctx.Done():
			return
		}
	}
}
