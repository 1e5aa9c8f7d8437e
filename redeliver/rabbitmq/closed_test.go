package rabbitmq_test

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// TestConnectionsClosed: an operator closes all connections, again and again.
func TestConnectionsClosed(t *testing.T) {
	t.Parallel()
	underStrategies(t, func(t *testing.T, change func(*rmqtopology.Spec)) {
		tr := begin(newWorld(t, change), false)
		tr.alive = true
		var calls turnstile
		tr.live = tr.w.consume(redeliver.Config{OnEvent: tr.book.told}, calls.before(tr.book.handle))

		for n := range 3 {
			tr.goOn(100)
			tr.closeAmidAcks(&calls, n+1)
			tr.live.await(redeliver.EventConnected, n+2)
		}

		tr.goOn(100)
		tr.end()
		if s := tr.live.Stats(); s.SessionsLost != 3 || s.Reconnects != 3 {
			t.Errorf("%+v", s)
		}
	})
}

// closeAmidAcks closes the connections for the nth time, and lets acksOnTheirWay calls run until the consumer notices.
// A broker ignores acks while it closes a connection, and a busy one takes long enough for dozens of them.
func (tr *trial) closeAmidAcks(calls *turnstile, nth int) {
	tr.Helper()
	unlock := calls.admit(acksOnTheirWay)
	defer unlock()

	tr.w.closeConnections()
	tr.live.await(redeliver.EventDisconnected, nth)
}

// turnstile limits the calls of a handler. It begins without a limit.
type turnstile struct{ tickets atomic.Pointer[chan struct{}] }

// admit lets n more calls run. The others wait for unlock.
func (g *turnstile) admit(n int) (unlock func()) {
	tickets := make(chan struct{}, n)
	for range n {
		tickets <- struct{}{}
	}

	g.tickets.Store(&tickets)
	return func() { close(tickets) }
}

func (g *turnstile) before(handle redeliver.HandlerFunc) redeliver.HandlerFunc {
	return func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		if tickets := g.tickets.Load(); tickets != nil {
			<-*tickets
		}
		return handle(ctx, m)
	}
}
