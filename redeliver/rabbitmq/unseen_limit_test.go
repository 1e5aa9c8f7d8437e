package rabbitmq_test

import (
	"context"
	"log/slog"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/conformance"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// hostedWorld has dead letters that have reached the delivery limit which an operator policy gives every queue.
func hostedWorld(t *testing.T, ids ...string) *world {
	t.Helper()
	w := newWorld(t)

	path := "/api/operator-policies/" + url.PathEscape(w.vhost) + "/host"
	policy := map[string]any{"pattern": ".*", "apply-to": "queues", "definition": map[string]int{"delivery-limit": 3}}
	if status, answer := rmqtest.Request(t, w.broker, http.MethodPut, path, policy); status >= http.StatusBadRequest {
		t.Fatalf("%s", answer)
	}

	w.publish(ids...)
	ch := rmqtest.Channel(t, w.broker, w.vhost)
	deliveries, err := ch.Consume("orders", "", false, false, false, false, nil)
	testkit.Must(t, err)
	for range 4 * len(ids) {
		testkit.Must(t, (<-deliveries).Reject(true))
	}
	w.waitDepth(w.spec.DeadLetterQueue, len(ids))
	return w
}

// handleDeadAsWriter is handleDead for a user that may also write to the default exchange.
func (w *world) handleDeadAsWriter(handler redeliver.DeadHandler) *live {
	w.t.Helper()
	w.user, w.pass = rmqtest.User(w.t, w.broker, w.vhost, "^$", `^amq\.default$`, ".*")
	l := &live{t: w.t, done: make(chan error, 1), more: make(chan struct{}), log: conformance.NewLog(w.t)}
	cfg := w.config(nil, redeliver.Config{OnEvent: l.record, Logger: slog.New(slog.NewTextHandler(l.log, nil))})

	var err error
	l.Consumer, err = rabbitmq.HandleDead(w.t.Context(), cfg, handler)
	testkit.Must(w.t, err)
	w.t.Cleanup(func() { _ = l.Close() })
	l.run()
	return l
}

func TestHandleDeadKeepsMessagesAtAnUnseenLimit(t *testing.T) {
	t.Parallel()
	ids := []string{"a", "b", "c"}
	w := hostedWorld(t, ids...)

	// On RabbitMQ 3 the count starts again in the dead-letter queue, so it takes four shutdowns to pass the limit.
	for range 4 {
		var c corpses
		l := w.handleDeadAsWriter(func(_ context.Context, m *redeliver.DeadMessage) error {
			if m.Reason != "delivery_limit" || m.OriginalQueue != "orders" || m.Headers[topology.HeaderOriginal] != nil {
				t.Errorf("the message has changed: %+v", m)
			}
			c.note(m)
			return errBoom
		})
		testkit.WaitFor(t, func() (bool, string) { return slices.Equal(c.ids(), ids), "not all were handled" })
		l.mustStop()
		w.waitDepth(w.spec.DeadLetterQueue, len(ids))
	}
}

// A quorum queue requeues the deliveries that are in transit when their consumer is cancelled.
func TestHandleDeadStopsAmidMessagesAtAnUnseenLimit(t *testing.T) {
	t.Parallel()
	ids := make([]string, 600)
	for i := range ids {
		ids[i] = strconv.Itoa(i)
	}
	w := hostedWorld(t, ids...)

	var c corpses
	for range 5 {
		before := rmqtest.Depth(t, w.broker, w.vhost, w.spec.DeadLetterQueue)
		l := w.handleDeadAsWriter(func(_ context.Context, m *redeliver.DeadMessage) error {
			c.note(m)
			return nil
		})
		testkit.WaitFor(t, func() (bool, string) {
			depth := rmqtest.Depth(t, w.broker, w.vhost, w.spec.DeadLetterQueue)
			return depth < before || depth == 0, "it has not begun"
		})
		l.mustStop()
		w.waitDepth(w.spec.DeadLetterQueue, len(ids)-len(c.ids()))
	}
}

func TestHandleDeadWarnsIfItMayNotCopy(t *testing.T) {
	t.Parallel()
	rmqtest.AtLeast(t, "4.0")
	w := hostedWorld(t, "a", "b")

	l := w.handleDead(redeliver.Config{}, func(context.Context, *redeliver.DeadMessage) error { return nil })
	l.await(redeliver.EventAcked, 2)
	l.mustStop()

	if log := l.log.String(); strings.Count(log, "delivery limit") != 1 || !strings.Contains(log, "amq.default") {
		t.Errorf("want one warning:\n%s", log)
	}
}

// A reader that may not copy a message at the limit handles it before it stops, because a requeue would drop it.
func TestHandleDeadFinishesWhatItMayNotCopy(t *testing.T) {
	t.Parallel()
	rmqtest.AtLeast(t, "4.0")
	ids := make([]string, 200)
	for i := range ids {
		ids[i] = strconv.Itoa(i)
	}
	w := hostedWorld(t, ids...)

	var failed, handled corpses
	isStopping := make(chan struct{})
	l := w.handleDead(redeliver.Config{}, func(_ context.Context, m *redeliver.DeadMessage) error {
		if m.ID == "0" && failed.note(m) == 0 {
			return errBoom
		}
		<-isStopping
		handled.note(m)
		return nil
	})
	l.await(redeliver.EventRetried, 1)

	go func() {
		defer close(isStopping)
		testkit.WaitFor(t, func() (bool, string) { return strings.Contains(l.log.String(), "shutting down"), "it runs" })
	}()
	l.mustStop()

	w.waitDepth(w.spec.DeadLetterQueue, len(ids)-len(handled.ids()))
}
