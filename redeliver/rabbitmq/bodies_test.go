package rabbitmq_test

import (
	"bytes"
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestLargeFailingMessagesStopNoHealthyOne(t *testing.T) {
	t.Parallel()
	const healthy = 20
	failing := testtier.Size(750, 3000)
	w := newWorld(t, func(s *rmqtopology.Spec) { s.Retry.Delays = []time.Duration{10 * time.Minute} })

	body := bytes.Repeat([]byte("x"), 100_000)
	for _, id := range ids(failing) {
		w.send(amqp091.Publishing{MessageId: "failing-" + id, Body: body})
	}
	w.publish(ids(healthy)...)

	l := w.consume(redeliver.Config{}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if strings.HasPrefix(m.ID, "failing") {
			return redeliver.Retry(errBoom)
		}
		return redeliver.Ack()
	})
	l.await(redeliver.EventAcked, healthy)
	l.mustStop()

	w.waitDepth("orders", failing)
	w.drained("orders-dlq")
}

func TestManyFailingMessagesStopNoHealthyOne(t *testing.T) {
	t.Parallel()
	const healthy = 2000
	failing := testtier.Size(12_000, 60_000)
	w := newWorld(t, func(s *rmqtopology.Spec) { s.Retry.Delays = []time.Duration{10 * time.Minute} })

	var messages []amqp091.Publishing
	for _, id := range ids(failing) {
		messages = append(messages, amqp091.Publishing{MessageId: "failing-" + id})
	}
	w.send(messages...)
	w.publish(ids(healthy)...)

	var isFixed atomic.Bool
	cfg := redeliver.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: func(redeliver.Event) {}}
	l := w.consume(cfg, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if strings.HasPrefix(m.ID, "failing") && !isFixed.Load() {
			return redeliver.Retry(errBoom)
		}
		return redeliver.Ack()
	})
	awaitAcks := func(n uint64) {
		t.Helper()
		testkit.WaitFor(t, func() (bool, string) { return l.Stats().Acked == n, fmt.Sprintf("%+v", l.Stats()) })
	}
	awaitAcks(healthy)

	queue, err := rmqtest.Channel(t, w.broker, w.vhost).QueueDeclarePassive("orders", true, false, false, false, nil)
	testkit.Must(t, err)
	t.Logf("%d consumers have %d waiting messages", queue.Consumers, failing)
	if queue.Consumers > failing/20 {
		t.Errorf("the broker counts %d consumers", queue.Consumers)
	}

	isFixed.Store(true)
	actOnListed(t, l, retrying.Retry)
	awaitAcks(healthy + retrying.MaxMessages)
	l.mustStop()

	w.waitDepth("orders", failing-retrying.MaxMessages)
	w.drained("orders-dlq")
}

// A reject would lose these messages, so a retry that waits without its body must return for its dead letter.
func TestOperatorDeadLettersLargeRetriesWithoutARoute(t *testing.T) {
	t.Parallel()
	const failing = 50
	w := newWorld(t, func(s *rmqtopology.Spec) {
		withoutRoute(s)
		s.Retry.Delays = []time.Duration{10 * time.Minute}
	})

	body := bytes.Repeat([]byte("x"), 900_000)
	for _, id := range ids(failing) {
		w.send(amqp091.Publishing{MessageId: id, Body: body})
	}
	l := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Retry(errBoom)
	})
	testkit.WaitFor(t, func() (bool, string) { return l.Stats().Held == failing, fmt.Sprintf("%+v", l.Stats()) })

	for _, result := range actOnListed(t, l, retrying.DeadLetter) {
		if result.Status != retrying.Done {
			t.Errorf("%+v", result)
		}
	}
	l.mustStop()

	if handled := l.Stats().Handled; handled != failing {
		t.Errorf("the handler ran %d times", handled)
	}
	w.waitDepth("orders", 0)
	w.waitDepth("failed", failing)
	for _, d := range rmqtest.Drain(t, w.broker, w.vhost, "failed") {
		if !bytes.Equal(d.Body, body) {
			t.Errorf("%s has %d bytes", d.MessageId, len(d.Body))
		}
	}
}

// actOnListed performs an operator's action on all retries that a consumer lists.
func actOnListed(t *testing.T, l *live, action retrying.Action) []retrying.Result {
	t.Helper()
	source := retrying.SourcesOf(l.Consumer)[0]
	_, listed := source.Failing()

	handles := map[string]bool{}
	for _, m := range listed {
		handles[m.Handle] = true
	}
	return source.Act(t.Context(), action, handles, "test")
}
