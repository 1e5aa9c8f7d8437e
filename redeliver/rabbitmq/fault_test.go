package rabbitmq_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// consumerTimeout is short enough for a test. Before 4.3 the broker looks for
// consumers that exceeded it once a minute only.
const consumerTimeout = 4 * time.Second

func shortTimeout(s *rmqtopology.Spec) {
	s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {rmqtopology.ArgConsumerTimeout: consumerTimeout.Milliseconds()}}
}

// TestConsumerTimeout: held messages are requeued before the broker takes them, which spends a retry before 4.3. A
// message whose handler hangs is dead-lettered, and the error says why.
func TestConsumerTimeout(t *testing.T) {
	testtier.Full(t) // it waits for the broker's timeout
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{Config: []string{
		fmt.Sprintf("consumer_timeout = %d", consumerTimeout.Milliseconds()),
	}})
	spent := 1
	if rmqtest.HasVersion(b, "4.3") {
		spent = 0
	}
	t.Run("held messages are handed back", func(t *testing.T) {
		t.Parallel()
		w := newWorldOn(t, b, shortTimeout, func(s *rmqtopology.Spec) {
			s.Retry.Delays, s.Retry.Jitter = []time.Duration{1800 * time.Millisecond}, 0
		})
		var c calls
		l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			switch n := c.note(m); {
			case m.ID == "too long" && m.RetryCount == 0:
				return redeliver.RetryAfter(3500*time.Millisecond, errBoom)
			case n < 4:
				return redeliver.Defer()
			default:
				return redeliver.Ack()
			}
		})
		w.publish("deferred")
		l.await(redeliver.EventAcked, 1)
		w.publish("too long")
		l.await(redeliver.EventAcked, 2)
		l.mustStop()
		// The calls are 1.8 s apart, and the message is requeued every 3 s. No call falls near a requeue.
		if want := []int{0, 0, spent, spent, 2 * spent, 0, 1}; !slices.Equal(c.counts, want) {
			t.Errorf("handled with the retry counts %v, want %v", c.counts, want)
		}
		s := l.Stats()
		if s.SessionsLost != 0 || s.HandedBack != 3 || s.DeadLettered != 0 {
			t.Errorf("%+v", s)
		}
		if !strings.Contains(l.log.String(), "requeued before its delay ended") {
			t.Error("the log does not say so")
		}
	})
	t.Run("a slow handler is told apart", func(t *testing.T) {
		t.Parallel()
		w := newWorldOn(t, b, shortTimeout)
		g := newGate()
		l := w.consume(redeliver.Config{Workers: 2}, func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID != "slow" {
				return redeliver.Ack()
			}
			return g.handle(ctx, m)
		})
		w.publish("first") // it goes to the consumer with a window of one, which is then replaced
		l.await(redeliver.EventAcked, 1)
		w.publish("slow")
		slow := g.next(t)
		// RabbitMQ 4.3 can miss the timeout on an idle queue, until the next message arrives.
		time.Sleep(consumerTimeout + time.Second)
		w.publish("next")
		lost := l.await(redeliver.EventDisconnected, 1)
		if !strings.Contains(lost[0].Err.Error(), "consumer timeout") {
			t.Errorf("disconnected because %v", lost[0].Err)
		}
		// The first call still runs, so each retry fails without another one.
		if dead := l.await(redeliver.EventDeadLettered, 1); !strings.Contains(dead[0].Err.Error(), "has not returned") {
			t.Errorf("dead-lettered because %v", dead[0].Err)
		}
		dropped := l.Stats().Dropped
		slow.answer <- redeliver.Ack()
		l.await(redeliver.EventDropped, int(dropped)+1) //nolint:gosec // at most the three messages
		l.mustStop()
		w.drained("orders-dlq", "slow")
	})
}

// TestBrokerGoneForGood: with a bound on attempts, Run ends with the reason.
func TestBrokerGoneForGood(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := tcpproxy.New(t, w.broker.Address(), nil)
	w.via = p.Rewrite(w.url())
	l := w.consume(redeliver.Config{MaxReconnectAttempts: 3}, acking)
	p.Close()
	err := l.ended()
	if err == nil || !strings.Contains(err.Error(), "gave up connecting after 3 attempts") || !strings.Contains(err.Error(), "refused") {
		t.Errorf("Run returned %v", err)
	}
}

// TestBlockedPublisher: while an alarm blocks publishers, a consumer starts and
// acknowledges, and what cannot be parked is kept until it can.
func TestBlockedPublisher(t *testing.T) {
	t.Parallel()
	b := rmqtest.Dedicated(t, rmqtest.Options{})
	w := newWorldOn(t, b, parking)
	w.publish("a", "unreadable", "b")
	conf := filepath.Join(b.Dir(), "rabbitmq.conf")
	calm, err := os.ReadFile(conf)
	if err != nil {
		t.Fatal(err)
	}
	restartWith := func(text []byte) {
		t.Helper()
		if err := os.WriteFile(conf, text, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := b.Restart(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	restartWith(append(slices.Clone(calm), "vm_memory_high_watermark.absolute = 1MB\n"...))
	l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.ID == "unreadable" {
			return redeliver.Park(errBoom)
		}
		return redeliver.Ack()
	})
	l.await(redeliver.EventAcked, 2)
	failed := l.await(redeliver.EventSetAsideFailed, 1)
	if text := failed[0].Err.Error(); !strings.Contains(text, "alarm") {
		t.Errorf("the failure reads %q", text)
	}
	if s := l.Stats(); s.SessionsLost != 0 {
		t.Errorf("%+v", s)
	}
	restartWith(calm)
	l.await(redeliver.EventParked, 1)
	l.mustStop()
	w.waitDepth("orders", 0)
	for _, d := range rmqtest.Drain(t, b, w.vhost, "orders-parked") { // an unconfirmed copy may have been taken after all
		if d.MessageId != "unreadable" {
			t.Errorf("parked: %q", d.MessageId)
		}
	}
}

// TestDrainOfAHungConnection: a connection that takes nothing any more does not
// keep the consumer from closing on time, and nothing is lost.
func TestDrainOfAHungConnection(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := tcpproxy.New(t, w.broker.Address(), nil)
	g := newGate()
	cfg := redeliver.Config{DrainTimeout: 2 * time.Second, Workers: 2, Prefetch: 20}
	w.via = p.Rewrite(w.url())
	l := w.consume(cfg, g.handle)
	w.publish(ids(20)...)
	first, second := g.next(t), g.next(t)
	testkit.WaitFor(t, func() (bool, string) {
		got := l.Stats().Delivered
		return got == 20, fmt.Sprintf("%d messages received", got)
	})
	p.Stall()
	begun := time.Now()
	l.stop()
	first.answer <- redeliver.Ack()
	second.answer <- redeliver.Retry(errBoom)
	err := l.ended()
	if took := time.Since(begun); took > 10*time.Second { // TestDrainEndsWithinItsTimeout has the exact bound
		t.Errorf("closed after %s", took)
	}
	var left *redeliver.DrainError
	if !errors.As(err, &left) || len(left.Stranded) < 16 {
		t.Errorf("error %v, want one that names the messages that could not be given back", err)
	}
	p.Close()
	w.drained("orders", ids(20)...)
}

// TestPacketsDropped: a network that drops everything for longer than the heartbeat, and then works again.
func TestPacketsDropped(t *testing.T) {
	t.Parallel()
	underStrategies(t, func(t *testing.T, change func(*rmqtopology.Spec)) {
		w := newWorld(t, change)
		p := tcpproxy.New(t, w.broker.Address(), nil)
		w.via = p.Rewrite(w.url()) + "?heartbeat=2"
		tr := begin(w, true)
		for range 2 {
			tr.goOn(100)
			n := len(tr.live.of(redeliver.EventDisconnected)) // a busy machine can miss heartbeats too
			p.Stall()
			tr.live.await(redeliver.EventDisconnected, n+1)
			tr.awaitHealth(redeliver.HealthDown, "is reconnecting")
			p.ResumeNew()
			tr.awaitUp()
		}
		tr.goOn(100)
		tr.end()
	})
}

// The publishing connection fails at the start. The consumer opens anyway, and publishes later.
func TestFailedProbeDoesNotPreventConsuming(t *testing.T) {
	t.Parallel()
	w, log := newWorld(t, parking), conformance.NewLog(t)
	cfg := w.config(redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Park(errBoom) }),
		redeliver.Config{Logger: slog.New(slog.NewTextHandler(log, nil))})
	var connections atomic.Int32
	cfg.Credentials = func(context.Context) (rabbitmq.Credentials, error) {
		if connections.Add(1) == 1 {
			return rabbitmq.Credentials{}, errBoom
		}
		return rabbitmq.Credentials{User: w.user, Password: w.pass}, nil
	}
	c, err := rabbitmq.Open(t.Context(), cfg)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if !strings.Contains(log.String(), errBoom.Error()) {
		t.Errorf("the log lacks the callback's error: %s", log)
	}
	go func() { _ = c.Run(t.Context()) }()
	w.publish("a")
	w.drained("orders-parked", "a")
}
