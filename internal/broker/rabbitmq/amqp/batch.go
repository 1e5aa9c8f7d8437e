package amqp

import (
	"net"
	"sync"
	"time"
)

const (
	// maxBufferedBytes is the number of buffered bytes at which Write blocks.
	maxBufferedBytes = 64 << 10
	// flushTimeout bounds the last write of a connection that is closed.
	flushTimeout = time.Second
)

// bufferedWriter buffers writes while an earlier write is in progress. Otherwise amqp091-go makes a
// system call, and wakes the broker, for every publish and every ack. Buffering is safe because only a confirm proves
// that a message arrived.
type bufferedWriter struct {
	conn net.Conn

	// writeMu is held during a write to the connection. It is taken before mu.
	writeMu sync.Mutex

	mu           sync.Mutex
	stateChanged *sync.Cond // on mu: something was written, or failed
	buffer       []byte
	spareBuffer  []byte // the second buffer, swapped with buffer
	isFlushing   bool   // a flush goroutine has been started
	err          error  // the first write error; nothing is written after it
}

func newBufferedWriter(conn net.Conn) *bufferedWriter {
	b := &bufferedWriter{conn: conn}
	b.stateChanged = sync.NewCond(&b.mu)
	return b
}

// Write implements io.Writer. It only buffers p, so an error comes from an earlier write.
func (b *bufferedWriter) Write(p []byte) (int, error) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.buffer) >= maxBufferedBytes && b.err == nil {
		b.stateChanged.Wait()
	}
	if b.err != nil {
		return 0, b.err
	}
	b.buffer = append(b.buffer, p...)
	if !b.isFlushing {
		b.isFlushing = true
		go b.flush()
	}
	return len(p), nil
}

// flush writes until the buffer is empty.
func (b *bufferedWriter) flush() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for len(b.buffer) > 0 && b.err == nil {
		b.mu.Unlock()
		b.writeBuffer()
		b.mu.Lock()
	}
	b.isFlushing = false
	b.stateChanged.Broadcast()
}

// writeBuffer writes the buffer on the caller's goroutine, after any write in progress. It does not wait for flush to
// be scheduled.
func (b *bufferedWriter) writeBuffer() {
	b.writeMu.Lock()
	defer b.writeMu.Unlock()
	b.mu.Lock()
	data, err := b.buffer, b.err
	b.buffer = b.spareBuffer[:0]
	b.spareBuffer = nil
	b.mu.Unlock()
	if len(data) > 0 && err == nil {
		_, err = b.conn.Write(data)
	}
	b.mu.Lock()
	defer b.mu.Unlock()
	b.err = err
	// Reuse the buffer, unless a large frame has grown it.
	if cap(data) <= 2*maxBufferedBytes {
		b.spareBuffer = data
	}
	b.stateChanged.Broadcast()
}

// Close writes the buffer, and closes the connection.
func (b *bufferedWriter) Close() error {
	_ = b.conn.SetWriteDeadline(time.Now().Add(flushTimeout)) // fails only if the connection is already closed
	b.mu.Lock()
	for b.isFlushing {
		b.stateChanged.Wait()
	}
	b.mu.Unlock()
	return b.conn.Close()
}
