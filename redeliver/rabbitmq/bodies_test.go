package rabbitmq_test

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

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
