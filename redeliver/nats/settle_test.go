package nats_test

import (
	"context"
	"errors"
	"log/slog"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go/jetstream"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/nats"
)

func TestPullsOnlyThePrefetch(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	config := o.durable().Config
	config.MaxRequestBatch, config.MaxRequestExpires = 3, time.Second
	_, err := o.js.UpdateConsumer(t.Context(), "orders", config)
	testkit.Must(t, err)
	for i := range 30 {
		o.publish(strconv.Itoa(i), nil, nil)
	}
	release := make(chan struct{})
	c := o.consume(redeliver.Config{Workers: 2, Prefetch: 3}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		<-release
		return redeliver.Ack()
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Running == 2 })
	if n := o.durable().NumAckPending; n > 4 { // and the first message, which comes alone
		t.Errorf("%d messages are delivered", n)
	}
	close(release)
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 30 })
	testkit.Must(t, c.Close())
	if n := o.left(); n > 0 {
		t.Errorf("%d messages are left", n)
	}
}

func TestPullsWithinTheServersLimits(t *testing.T) {
	t.Parallel()
	const messages = 40
	for name, size := range map[string]int{"max_batch": 1, "max_pending": 1_000_000} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			opts := natstest.Options{Config: "max_pending: 20MB\nwrite_deadline: \"5m\""}
			if name == "max_batch" {
				opts.JetStream = "limits { max_request_batch: 2 }"
			}
			o := newTopicOn(t, natstest.New(t, opts), orders())
			o.wires.latency = time.Millisecond
			for i := range messages {
				o.publish(strconv.Itoa(i), make([]byte, size), nil)
			}
			c := o.consume(redeliver.Config{}, always(redeliver.Ack()))
			conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked >= messages })
			if n := o.durable().Delivered.Consumer; n != messages {
				t.Errorf("%d deliveries of %d messages: %+v", n, messages, c.Stats())
			}
		})
	}
}

// A pull request is lost, as in a leader change. Its places in the window come back.
func TestLostPullDoesNotShrinkTheWindow(t *testing.T) {
	t.Parallel()
	const workers = 4
	o := newTopic(t, orders())
	var blocking, dropped atomic.Bool
	c := o.consume(redeliver.Config{Workers: workers, Prefetch: workers}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		if blocking.Load() {
			<-t.Context().Done()
		}
		return redeliver.Ack()
	})
	sent := 0
	publish := func() { sent++; o.publish(strconv.Itoa(sent), nil, nil) }
	testkit.WaitFor(t, func() (bool, string) { publish(); return c.Stats().Acked > workers, "the window has not opened" })
	o.wires.dropOn("$JS.API.CONSUMER.MSG.NEXT.", func(string) bool { return !dropped.Swap(true) })
	testkit.WaitFor(t, func() (bool, string) { publish(); return dropped.Load(), "nothing was pulled" })
	blocking.Store(true)
	for range 2 * workers {
		publish()
	}
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Running == workers })
}

func TestHealthReportsAPausedConsumer(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	_, err := o.js.PauseConsumer(t.Context(), "orders", "orders-consumer", time.Now().Add(time.Hour))
	testkit.Must(t, err)
	conformance.WaitForHealth(t, o.consume(redeliver.Config{}, always(redeliver.Ack())), redeliver.HealthDegraded,
		"is paused")
}

func TestLostSettlementsAreSentAgain(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	sent := map[string]int{}
	var naks atomic.Int64
	o.wires.drop(func(body string) bool {
		kind := body[:4]
		if sent[kind]++; kind == "-NAK" {
			naks.Add(1)
		}
		return kind != "+WPI" && sent[kind] == 1
	})
	o.publish("ack", nil, nil)
	o.publish("retry", nil, nil)
	c := o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.ID == "retry" {
			return redeliver.RetryAfter(time.Hour, errBoom)
		}
		return redeliver.Ack()
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 1 && s.Retried == 1 })
	testkit.Must(t, c.Close())
	if s := c.Stats(); o.left() != 1 || naks.Load() < 2 || s.Dropped > 0 {
		t.Errorf("%d messages are left after %d naks: %+v", o.left(), naks.Load(), s)
	}
}

// Running, buffered and deferred messages outlast ack_wait. No heartbeat follows a nak, which would shorten its delay.
func TestHeartbeats(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.AckWait = 20 * time.Second
	o := newTopic(t, spec)
	for _, id := range []string{"deferred", "retried", "running", "buffered"} {
		o.publish(id, nil, nil)
	}
	c := o.consume(redeliver.Config{Workers: 1}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		switch m.ID {
		case "deferred":
			return redeliver.DeferFor(time.Hour)
		case "retried":
			return redeliver.RetryAfter(time.Hour, errBoom)
		case "running":
			time.Sleep(spec.AckWait * 3 / 2)
		}
		return redeliver.Ack()
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked == 2 })
	if n := o.durable().Delivered.Consumer; n != 4 {
		t.Errorf("%d deliveries of 4 messages: %+v", n, c.Stats())
	}
}

func TestLostLeaseCancelsTheHandler(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.AckWait = time.Second
	o := newTopic(t, spec)
	causes := make(chan error, 1)
	var first atomic.Bool
	c := o.consume(redeliver.Config{}, func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
		if first.Swap(true) {
			return redeliver.Ack()
		}
		o.wires.drop(func(string) bool { return true })
		<-ctx.Done()
		o.wires.drop(nil)
		causes <- context.Cause(ctx)
		return redeliver.Reject(errBoom)
	})
	o.publish("a", nil, nil)
	if err := <-causes; !errors.Is(err, redeliver.ErrLeaseLost) {
		t.Errorf("the handler was cancelled with %v", err)
	}
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool {
		return s.LeasesLost > 0 && s.Dropped > 0 && o.left() == 0
	})
	if dead := o.stored("orders-dlq"); len(dead) > 0 {
		t.Errorf("the late outcome was carried out: %+v", dead)
	}
}

func TestRetrySurvivesARestart(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	o.publish("later", nil, nil)
	c := o.consume(redeliver.Config{}, always(redeliver.RetryAfter(time.Hour, errBoom)))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Retried > 0 })
	testkit.Must(t, c.Close())
	o.publish("soon", nil, nil)
	c = o.consume(redeliver.Config{}, always(redeliver.RetryAfter(3*time.Second, errBoom)))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Retried > 0 })
	testkit.Must(t, c.Close())
	testkit.Must(o.t, o.server.Stop(0))
	testkit.Must(t, o.server.Restart(t.Context(), 0))
	c = o.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.ID != "soon" || m.RetryCount == 0 {
			t.Errorf("the delay or the count was lost: %q came with %d retries", m.ID, m.RetryCount)
		}
		return redeliver.Ack()
	})
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Acked > 0 })
	testkit.Must(t, c.Close())
}

func TestHealthReportsFullMaxAckPending(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.MaxAckPending = 2
	o := newTopic(t, spec)
	for i := range 3 {
		o.publish(strconv.Itoa(i), nil, nil)
	}
	later := always(redeliver.RetryAfter(time.Hour, errBoom))
	c := o.consume(redeliver.Config{}, later)
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.Retried == 2 })
	if !testtier.IsFull() { // a new consumer knows at once
		c = o.consume(redeliver.Config{}, later)
	}
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "max_ack_pending")
}

// The manifest does not state the max_age of an existing stream.
func TestRetryBeyondLiveMaxAgeIsDeadLettered(t *testing.T) {
	t.Parallel()
	spec := orders()
	spec.ExistingStream, spec.Subjects, spec.Retry.Delays = "events", []string{"events.orders"}, []time.Duration{2 * time.Hour}
	o := newTopic(t, spec)
	o.changeStream("events", func(c *jetstream.StreamConfig) { c.MaxAge = time.Hour })
	o.publish("a", nil, nil)
	c := o.consume(redeliver.Config{}, always(redeliver.Retry(errBoom)))
	conformance.WaitForStats(t, c, func(s redeliver.Stats) bool { return s.DeadLettered == 1 && s.TooOld == 1 })
	conformance.WaitForHealth(t, c, redeliver.HealthDegraded, "max_age")
	if cause := o.dead()[0].Cause; !strings.Contains(cause, "retention") {
		t.Errorf("the cause is %q", cause)
	}
}

func TestTheLogLocatesAMessageWithoutAnID(t *testing.T) {
	t.Parallel()
	o := newTopic(t, orders())
	for range 2 {
		_, err := o.js.Publish(t.Context(), "orders", nil)
		testkit.Must(t, err)
	}
	cfg, log := o.config(topology.AccessConsumer), conformance.NewLog(t)
	cfg.Handler, cfg.Consumer.Logger = always(redeliver.Reject(errBoom)), slog.New(slog.NewTextHandler(log, nil))
	o.run(nats.Open(t.Context(), cfg))
	testkit.WaitFor(t, func() (bool, string) {
		return strings.Contains(log.String(), ".orders.orders-consumer.1.2."), "the log lacks the second sequence"
	})
}
