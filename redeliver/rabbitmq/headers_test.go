package rabbitmq_test

import (
	"context"
	"reflect"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// TestOddHeaders: a message with headers that the client library cannot read is
// retried, dead-lettered, read from the dead-letter queue and replayed as any
// other one is, and holds up nothing.
func TestOddHeaders(t *testing.T) {
	t.Parallel()
	const overhead = 8 + 14 + 10 + 4 + 1 + len("fill") + 5 + 1 + len("odd") + 1 + len("orders")
	deep := amqp091.Table{}
	for range 99 {
		deep = amqp091.Table{"cause": deep}
	}
	for name, headers := range map[string]amqp091.Table{
		"no room for what the broker adds": {"fill": strings.Repeat("x", 128<<10-overhead)},
		"a long array":                     {"ids": slices.Repeat([]any{int32(7)}, 9000)},
		"deep":                             deep,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			goesAllTheWay(t, headers)
		})
	}
}

func goesAllTheWay(t *testing.T, headers amqp091.Table) {
	t.Helper()
	w := newWorld(t, func(s *rmqtopology.Spec) { s.Retry.MaxRetries = 2 })
	w.send(amqp091.Publishing{MessageId: "odd", DeliveryMode: amqp091.Persistent, Headers: headers})
	w.publish(ids(50)...)
	var calls atomic.Int32
	handler := func(_ context.Context, msg *redeliver.Message) redeliver.Outcome {
		if msg.ID != "odd" {
			return redeliver.Ack()
		}
		for name, sent := range amqp.PlainHeaders(headers) {
			if !reflect.DeepEqual(msg.Headers[name], sent) {
				t.Errorf("header %q is not what was sent", name)
			}
		}
		if calls.Add(1) > 3 {
			return redeliver.Ack()
		}
		return redeliver.Retry(errBoom)
	}
	l := w.consume(redeliver.Config{}, handler)
	l.await(redeliver.EventDeadLettered, 1)
	w.waitDepth("orders-dlq", 1)
	operator := w.operator()
	dead := w.handleDead(redeliver.Config{}, func(_ context.Context, msg *redeliver.DeadMessage) error {
		if msg.ID != "odd" || msg.Reason != "rejected" || len(msg.Deaths) == 0 {
			t.Errorf("a dead letter is %q, %q, %v", msg.ID, msg.Reason, msg.Deaths)
		}
		return errBoom // it stays
	})
	dead.await(redeliver.EventRetried, 1)
	dead.mustStop()
	w.waitDepth("orders-dlq", 1)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	report, err := rabbitmq.Replay(ctx, operator, redeliver.ReplayOptions{})
	if err != nil || report.Replayed != 1 {
		t.Errorf("replay: %s, %v", report, err)
	}
	l.await(redeliver.EventAcked, 51)
	if s := l.Stats(); s.SessionsLost != 0 || s.Acked != 51 || s.DeadLettered != 1 {
		t.Errorf("%+v", s)
	}
	l.mustStop()
}
