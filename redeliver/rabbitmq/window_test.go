package rabbitmq_test

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tcpproxy"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// waitLong keeps a message in the consumer for the rest of a test, and says nothing of an outage.
var waitLong = redeliver.RetryAfter(10*time.Minute, nil)

// Messages keep arriving while the window grows. None of them is requeued by that, which would cost it a retry.
func TestWideningRequeuesNothing(t *testing.T) {
	t.Parallel()
	const messages = 1500
	w := newWorld(t)
	l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.Redelivered {
			t.Errorf("%s was redelivered", m.ID)
		}
		if strings.HasSuffix(m.ID, "0") {
			return redeliver.Ack()
		}
		return waitLong
	})
	ch := rmqtest.Channel(t, w.broker, w.vhost)
	for _, id := range ids(messages) {
		if err := ch.Publish("", "orders", false, false, amqp091.Publishing{MessageId: id}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Millisecond) // a trickle, so that the window is seldom full
	}
	l.await(redeliver.EventAcked, messages/10)
	l.await(redeliver.EventRetried, messages-messages/10)
	l.mustStop()
}

// Messages wait on many channels. A lost connection can cost each two deliveries, but no retry, and none is lost.
func TestLostConnectionWithManyChannels(t *testing.T) {
	t.Parallel()
	const messages = 1000
	w := newWorld(t)
	w.publish(ids(messages)...)
	proxy := tcpproxy.New(t, w.broker.Address(), nil)
	w.via = proxy.Rewrite(w.url())
	var cut atomic.Bool
	l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if !cut.Load() {
			return waitLong
		}
		if m.RetryCount != 1 {
			t.Errorf("%s has the retry count %d", m.ID, m.RetryCount)
		}
		return redeliver.Ack()
	})
	l.await(redeliver.EventRetried, messages)
	cut.Store(true)
	proxy.Cut()
	l.await(redeliver.EventConnected, 2)
	testkit.WaitFor(t, func() (bool, string) { return l.Stats().Held == messages, "not all messages have returned" })
	actOnListed(t, l, retrying.Retry)
	testkit.WaitFor(t, func() (bool, string) {
		acked := map[string]bool{}
		for _, e := range l.of(redeliver.EventAcked) {
			acked[e.Message.ID] = true
		}
		return len(acked) == messages, "not all messages are acked"
	})
	l.mustStop()
}

// The user may open only ten channels. The window grows all the same, and no waiting message returns.
func TestWideningUnderAChannelLimit(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	if status, answer := rmqtest.Request(t, w.broker, http.MethodPut, "/api/user-limits/"+w.user+"/max-channels", map[string]int{"value": 10}); status != http.StatusNoContent {
		t.Fatalf("limiting the channels: %d %s", status, answer)
	}
	w.publish(append(ids(2000), "good")...)
	l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.ID == "good" {
			return redeliver.Ack()
		}
		return waitLong
	})
	l.await(redeliver.EventAcked, 1)
	if s := l.Stats(); s.SessionsLost > 0 || s.Delivered != 2001 {
		t.Errorf("%+v", s)
	}
	l.mustStop()
}

// A message that waits while suspects come one at a time does not open the window.
func TestSuspectsStaySingleBehindAFailure(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.publish(ids(10)...)
	for range w.doc.Retry.MaxRetries + 3 {
		ch := rmqtest.Channel(t, w.broker, w.vhost)
		for range 10 { // as a process does that dies
			if _, ok, err := ch.Get("orders", false); !ok || err != nil {
				t.Fatal(ok, err)
			}
		}
		if err := ch.Close(); err != nil {
			t.Fatal(err)
		}
		w.waitDepth("orders", 10)
	}
	g := newGate()
	l := w.consume(redeliver.Config{}, g.handle)
	g.next(t).answer <- redeliver.DeferFor(10 * time.Minute)
	second := g.next(t)
	if s := l.Stats(); s.Delivered != 2 || rmqtest.Depth(t, w.broker, w.vhost, "orders") != 8 {
		t.Errorf("more than one suspect was delivered: %+v", s)
	}
	second.answer <- redeliver.Ack()
	for range 8 {
		g.next(t).answer <- redeliver.Ack()
	}
	l.mustStop()
}

// A shovel copies a dead letter's count. It is not believed after a restart of the consumer either.
func TestForeignCountAfterARestart(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.send(amqp091.Publishing{MessageId: "a", Headers: amqp091.Table{"x-delivery-count": int64(10), "x-acquired-count": int64(11)}})
	for restarts := range 2 {
		l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.RetryCount > restarts {
				t.Errorf("after %d restarts the retry count is %d", restarts, m.RetryCount)
			}
			return redeliver.DeferFor(10 * time.Minute)
		})
		l.await(redeliver.EventDeferred, 1)
		l.mustStop()
	}
}

// A new AMQP consumer would go behind the standby, so the window keeps its size.
func TestSingleActiveConsumerStaysActive(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(s *rmqtopology.Spec) {
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {rmqtopology.ArgSingleActiveConsumer: true}}
	})
	handle := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if strings.HasSuffix(m.ID, "0") {
			return waitLong
		}
		return redeliver.Ack()
	}
	active, standby := w.consume(redeliver.Config{}, handle), w.consume(redeliver.Config{}, handle)
	w.publish(ids(500)...)
	active.await(redeliver.EventAcked, 450)
	if s := standby.Stats(); s.Delivered > 0 {
		t.Errorf("the standby got %d messages", s.Delivered)
	}
}

// A standby gets nothing from a queue with a backlog. That must not look like a consumer that has lost its queue.
func TestStandbyKeepsItsSubscription(t *testing.T) {
	t.Parallel()
	w := newWorld(t, func(s *rmqtopology.Spec) {
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: {rmqtopology.ArgSingleActiveConsumer: true}}
	})
	handle := func(context.Context, *redeliver.Message) redeliver.Outcome {
		time.Sleep(time.Second)
		return redeliver.Ack()
	}
	cfg := redeliver.Config{Workers: 1, Prefetch: 1}
	active, standby := w.consume(cfg, handle), w.consume(cfg, handle)
	w.publish(ids(26)...) // the backlog outlasts two checks of the idle standby
	active.await(redeliver.EventAcked, 26)
	if s := standby.Stats(); s.SessionsLost > 0 {
		t.Errorf("the standby resubscribed: %s", standby.log.String())
	}
}

// Slow handlers prefetch nothing, so instances that start later get their share.
func TestSlowHandlersPrefetchNothing(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	w.publish(ids(32)...)
	var instances []*live
	for range 3 {
		l := w.consume(redeliver.Config{DrainTimeout: time.Second}, func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
			<-ctx.Done()
			return redeliver.Retry(ctx.Err())
		})
		testkit.WaitFor(t, func() (bool, string) {
			return l.Stats().Running == redeliver.DefaultWorkers, fmt.Sprint(l.Stats())
		})
		instances = append(instances, l)
	}
	for _, l := range instances {
		if s := l.Stats(); s.Delivered > redeliver.DefaultWorkers+1 {
			t.Errorf("an instance has %d messages", s.Delivered)
		}
	}
}
