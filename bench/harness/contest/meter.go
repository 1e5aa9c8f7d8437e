package contest

import (
	"context"
	"sync/atomic"
	"time"
)

// Meter is the handler of a run. It counts the messages, and times them from the first call to the last.
type Meter struct {
	// Messages is the size of the backlog.
	Messages int
	// Work is how long a call sleeps.
	Work time.Duration

	handled, failed atomic.Int64
	start, end      atomic.Pointer[time.Time]
	done            chan struct{}
}

// NewMeter returns a meter for one run.
func NewMeter(messages int, work time.Duration) *Meter {
	return &Meter{Messages: messages, Work: work, done: make(chan struct{})}
}

// Handle handles a message, and reports whether it was the last.
func (m *Meter) Handle() (isLast bool) {
	time.Sleep(m.Work)
	n := m.handled.Add(1)
	if n == 1 {
		m.start.Store(new(time.Now()))
	}
	if n != int64(m.Messages) {
		return false
	}
	m.Extend()
	close(m.done)
	return true
}

// CountFailure excludes one handled message from the rate.
func (m *Meter) CountFailure() { m.failed.Add(1) }

// Extend moves the end of the run to now. A loop whose acks can lag behind its handlers calls it after the last
// confirmation.
func (m *Meter) Extend() { m.end.Store(new(time.Now())) }

// Wait waits until all messages are handled.
func (m *Meter) Wait(ctx context.Context) error {
	select {
	case <-m.done:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
