package sqstransport

import (
	"context"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/sqs/sqsapi"
)

const (
	// flushAfter is how long an entry waits for its batch to fill. flushGroupAfter replaces it on a FIFO queue, because
	// a group's next messages wait for the request.
	flushAfter      = 100 * time.Millisecond
	flushGroupAfter = 20 * time.Millisecond
	// senders limits the concurrent requests of each batcher.
	senders = 16
)

// batcher collects entries into requests. It sends a batch when the batch is full or has waited for the duration in
// after.
type batcher[E any] struct {
	after time.Duration
	send  func([]E) // returns when every entry has succeeded, failed or timed out
	slots chan struct{}

	mu      sync.Mutex
	idle    sync.Cond
	waiting []E
	timer   *time.Timer
	armed   bool
	// pending counts the entries that are waiting or being sent.
	pending int
}

func newBatcher[E any](after time.Duration, send func([]E)) *batcher[E] {
	b := &batcher[E]{after: after, send: send, slots: make(chan struct{}, senders)}
	b.idle.L = &b.mu
	b.timer = time.AfterFunc(time.Hour, b.flush)
	b.timer.Stop()
	return b
}

// add adds an entry. If now is true, it sends all waiting entries at once.
func (b *batcher[E]) add(e E, now bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.pending++
	b.waiting = append(b.waiting, e)
	switch {
	case now || b.after == 0 || len(b.waiting) >= sqsapi.BatchMax:
		b.leave()
	case !b.armed:
		b.armed = true
		b.timer.Reset(b.after)
	}
}

// flush sends the waiting entries.
func (b *batcher[E]) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.leave()
}

// leave is flush with b.mu held.
func (b *batcher[E]) leave() {
	b.armed = false
	b.timer.Stop()
	for len(b.waiting) > 0 {
		n := min(len(b.waiting), sqsapi.BatchMax)
		batch := b.waiting[:n:n]
		b.waiting = b.waiting[n:]
		go b.carry(batch)
	}
	b.waiting = nil
}

func (b *batcher[E]) carry(batch []E) {
	b.slots <- struct{}{}
	b.send(batch)
	<-b.slots
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending -= len(batch); b.pending == 0 {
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
	b.leave()
	for b.pending > 0 && ctx.Err() == nil {
		b.idle.Wait()
	}
}
