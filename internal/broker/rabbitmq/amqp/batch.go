package amqp

import (
	"net"
	"sync"
	"time"
)

const (
	// batchMax is the number of buffered bytes at which Write blocks.
	batchMax = 64 << 10
	// flushTimeout bounds the last write of a connection that is closed.
	flushTimeout = time.Second
)

// batch buffers writes to a connection while an earlier write is in progress. Otherwise amqp091-go makes a system call,
// and wakes the broker, for every publish and every ack. Buffering is safe because only a confirm proves that a message
// arrived.
type batch struct {
	net.Conn

	// out is held during a write to the connection. It is taken before mu.
	out sync.Mutex

	mu      sync.Mutex
	changed *sync.Cond // on mu: something was written, or failed
	waiting []byte
	spare   []byte // the second buffer, swapped with waiting
	writing bool   // a flush goroutine has been started
	err     error  // the first write error; nothing is written after it
}

func newBatch(conn net.Conn) *batch {
	b := &batch{Conn: conn}
	b.changed = sync.NewCond(&b.mu)
	return b
}

// Write implements net.Conn. An error is that of an earlier write.
func (b *batch) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.waiting) >= batchMax && b.err == nil {
		b.changed.Wait()
	}
	if b.err != nil {
		return 0, b.err
	}
	b.waiting = append(b.waiting, p...)
	if !b.writing {
		b.writing = true
		go b.flush()
	}
	return len(p), nil
}

// flush writes until the buffer is empty.
func (b *batch) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.waiting) > 0 && b.err == nil {
		b.mu.Unlock()
		b.push()
		b.mu.Lock()
	}
	b.writing = false
	b.changed.Broadcast()
}

// push writes the buffer on the caller's goroutine, after any write in progress. It does not wait for flush to be
// scheduled.
func (b *batch) push() {
	b.out.Lock()
	defer b.out.Unlock()
	b.mu.Lock()
	out, err := b.waiting, b.err
	b.waiting = b.spare[:0]
	b.spare = nil
	b.mu.Unlock()
	if len(out) > 0 && err == nil {
		_, err = b.Conn.Write(out)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
	if cap(out) <= 2*batchMax { // a frame can be as large as the broker allows: such a buffer is not kept
		b.spare = out
	}
	b.changed.Broadcast()
}

// Close implements net.Conn. The buffer is written first.
func (b *batch) Close() error {
	_ = b.SetWriteDeadline(time.Now().Add(flushTimeout)) // fails only if the connection is already closed
	b.mu.Lock()
	for b.writing {
		b.changed.Wait()
	}
	b.mu.Unlock()
	return b.Conn.Close()
}
