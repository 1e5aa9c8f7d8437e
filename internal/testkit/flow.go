package testkit

import (
	"context"
	"sync"
	"testing"
	"time"
)

// Flow is a publisher that sends two messages a second, with a consumer that keeps up.
type Flow struct {
	t    testing.TB
	stop func()

	sent, confirmed, handled int
}

// StartFlow calls send and then handle for each message. It returns after the first message.
func StartFlow(t testing.TB, send, handle func(context.Context) error) *Flow {
	f := &Flow{t: t}
	passMessage := func() {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()

		f.sent++
		if send(ctx) != nil {
			return
		}
		f.confirmed++
		if handle(ctx) == nil {
			f.handled++
		}
	}
	passMessage()

	stopped := make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for ticks := time.Tick(500 * time.Millisecond); ; {
			select {
			case <-stopped:
				return
			case <-ticks:
				passMessage()
			}
		}
	})

	f.stop = sync.OnceFunc(func() {
		close(stopped)
		running.Wait()
		t.Logf("sent %d, confirmed %d, handled %d", f.sent, f.confirmed, f.handled)
	})
	t.Cleanup(f.stop)
	return f
}

// StopAndExpectAll ends the flow, and checks that every message was confirmed and handled.
func (f *Flow) StopAndExpectAll() {
	f.t.Helper()
	f.stop()
	if f.handled != f.sent {
		f.t.Errorf("%d of %d messages were handled", f.handled, f.sent)
	}
}
