package amqp

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
)

// stalling is a publisher whose connection has confirmed one message for queue a, and is no longer read. RabbitMQ 3.10
// can do that when a busy quorum queue is deleted. Later connections work, and call beforeRedial first.
func stalling(t *testing.T, b *rmqtest.Broker, vhost string, beforeRedial func(context.Context)) *fates {
	t.Helper()
	declare(t, b, vhost, "a", nil)
	hole := tcpproxy.New(t, b.Address(), nil)
	first, later := dialerTo(t, hole.Rewrite(b.AMQPURL(vhost))), dialer(t, b, vhost)
	var dialed atomic.Bool
	f := publish(t, Options{PerKey: true, Window: 1, Dial: func(ctx context.Context) (*Conn, error) {
		if !dialed.Swap(true) {
			return first(ctx)
		}
		beforeRedial(ctx)
		return later(ctx)
	}}, patient)
	f.send("", "a", "before")
	f.await(1)
	f.want([]string{"before"}, nil)
	hole.Stall()
	t.Cleanup(hole.Resume)
	return f
}

func TestUnsentMessagesTakeANewConnection(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, b)
	declare(t, b, vhost, "b", nil)
	declare(t, b, vhost, "c", nil)
	var redials atomic.Int64
	f := stalling(t, b, vhost, func(context.Context) { redials.Add(1) })
	f.send("", "b", ids("b", 5)...)
	f.send("", "c", ids("c", 5)...)
	f.await(11)
	if n := f.failed(); n > 0 {
		t.Fatalf("%d messages failed: %v", n, f.await(0))
	}
	for _, queue := range []string{"b", "c"} {
		var got []string
		for _, d := range rmqtest.Drain(t, b, vhost, queue) {
			got = append(got, d.MessageId)
		}
		if want := ids(queue, 5); !slices.Equal(got, want) {
			t.Errorf("queue %q has %q, want %q", queue, got, want)
		}
	}
	if n := redials.Load(); n != 1 {
		t.Errorf("%d new connections, want 1", n)
	}
}

// TestUnsentMessagesFailDuringASlowRedial checks that they still time out, and that each error names the cause.
func TestUnsentMessagesFailDuringASlowRedial(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	f := stalling(t, b, rmqtest.VHost(t, b), func(ctx context.Context) { <-ctx.Done() })
	f.send("", "a", "written", "behind")
	f.awaitLane("a", "a write", func(l *lane) bool {
		written := l.links[0].inFlight.head
		if written == nil || written.confirm.Load() == nil {
			return false
		}
		written.waitStart = written.waitStart.Add(-2 * l.p.timeout)
		return true
	})
	f.p.checkTimeouts()
	f.awaitLane("a", "the connection to end", func(l *lane) bool { return l.p.conn.IsClosed() })
	f.send("", "a", "later")
	f.p.mu.Lock()
	f.p.timeout = time.Millisecond
	f.p.mu.Unlock()
	f.p.checkTimeouts()
	f.await(4)
	f.want([]string{"written", "behind"}, ErrUnconfirmed)
	f.want([]string{"later"}, ErrNotConnected)
}

func TestNoRedialIfANewConnectionEnds(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	dial := dialer(t, b, rmqtest.VHost(t, b))
	var dials atomic.Int64
	f := publish(t, Options{Dial: func(ctx context.Context) (*Conn, error) {
		conn, err := dial(ctx)
		if dials.Add(1) == 1 && err == nil {
			_ = conn.Close(ctx)
		}
		return conn, err
	}}, patient)
	f.send("", "a", "first")
	f.await(1)
	f.want([]string{"first"}, ErrNotConnected)
	if n := dials.Load(); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
}

func TestNoRedialAtAChannelLimit(t *testing.T) {
	t.Parallel()
	b := rmqtest.Shared(t)
	dial := dialerTo(t, withChannelLimit(t, b, rmqtest.VHost(t, b), 0))
	var dials atomic.Int64
	f := publish(t, Options{Dial: func(ctx context.Context) (*Conn, error) {
		dials.Add(1)
		return dial(ctx)
	}}, patient)
	if _, err := f.p.connection(t.Context()); err != nil {
		t.Fatal(err)
	}
	f.send("", "a", "first")
	f.await(1)
	f.want([]string{"first"}, ErrNotConnected)
	if n := dials.Load(); n != 1 {
		t.Errorf("%d connections, want 1", n)
	}
}
