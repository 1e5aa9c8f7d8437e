package redelivertest_test

import (
	"bytes"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

// largeCount messages with largeBody exceed a consumer's 64 MiB.
const largeCount = 1000

var largeBody = bytes.Repeat([]byte("x"), 100_000)

func publishLarge(b *redelivertest.Broker) {
	for _, id := range numbered(largeCount) {
		b.Publish(redeliver.Message{ID: id, Body: largeBody})
	}
	b.Wait()
}

func TestLargeFailingMessagesStopNoHealthyOne(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))

	var isFixed atomic.Bool
	var handledWhole atomic.Int32
	handle := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		switch {
		case m.ID == "healthy":
		case !isFixed.Load():
			return redeliver.Retry(errors.New("the webhook is down"))
		case bytes.Equal(m.Body, largeBody):
			handledWhole.Add(1)
		}
		return redeliver.Ack()
	}
	c := b.Consume(redeliver.Config{Logger: slog.New(slog.DiscardHandler)}, redeliver.HandlerFunc(handle))
	publishLarge(b)

	// During the first wait, while an outage postpones the retries, and during later waits.
	for i, wait := range []time.Duration{0, 10 * time.Second, 40 * time.Second, time.Minute} {
		b.Advance(wait)
		b.Publish(redeliver.Message{ID: "healthy"})
		if s := c.Stats(); int(s.Acked) != i+1 { //nolint:gosec // a few
			t.Fatalf("healthy message %d is not handled: %+v", i, s)
		}
	}

	isFixed.Store(true)
	b.Finish()
	if n := handledWhole.Load(); n != largeCount || len(b.Dead()) > 0 {
		t.Errorf("%d of %d messages came back whole, and %d are dead-lettered", n, largeCount, len(b.Dead()))
	}
}

func TestOperatorsEndWaitsWithoutBodies(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	o := newOnCall(t, redelivertest.Topic{DeadLetterVia: "publish"}, redeliver.Config{})
	publishLarge(o.Broker)

	messages := o.list(largeCount)
	o.act(retrying.DeadLetter, retrying.Done, messages[:largeCount/2]...)
	o.isFixed.Store(true)
	o.act(retrying.Retry, retrying.Done, messages[largeCount/2:]...)

	bodies := o.succeeded
	for _, dead := range o.Dead() {
		bodies = append(bodies, string(dead.Body))
	}
	if len(bodies) != largeCount || len(o.Dead()) != largeCount/2 {
		t.Fatalf("%d messages have ended, %d of them dead-lettered", len(bodies), len(o.Dead()))
	}
	for _, body := range bodies {
		if body != string(largeBody) {
			t.Fatalf("a message has %d bytes", len(body))
		}
	}
}

func TestLargeMessagesOutlastAnOutage(t *testing.T) {
	testtier.Slow(t)
	t.Parallel()
	b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{}))

	var isUp atomic.Bool
	handle := func(context.Context, *redeliver.Message) redeliver.Outcome {
		if isUp.Load() {
			return redeliver.Ack()
		}
		return redeliver.Retry(errors.New("the database is down"))
	}
	c := b.Consume(redeliver.Config{Logger: slog.New(slog.DiscardHandler)}, redeliver.HandlerFunc(handle))
	publishLarge(b)
	b.Advance(30 * time.Minute)

	isUp.Store(true)
	b.Finish()
	if s := c.Stats(); s.Acked != largeCount || len(b.Dead()) > 0 {
		t.Errorf("%d of %d messages are acked, and %d dead-lettered", s.Acked, largeCount, len(b.Dead()))
	}
}
