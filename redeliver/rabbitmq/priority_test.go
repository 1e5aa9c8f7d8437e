package rabbitmq_test

import (
	"context"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// A quorum queue of RabbitMQ 4.3 ranks a message without a priority at 4.
func TestLowPriorityGoesBeforeZero(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	if !rmqtest.HasVersion(w.broker, "4.3") {
		t.Skip("quorum queues tell low priorities apart from RabbitMQ 4.3")
	}
	w.mustPublish(w.publisherAt(w.urlAs(topology.AccessPublisher)),
		redeliver.Outgoing{ID: "before"}, redeliver.Outgoing{ID: "urgent", Priority: 1}, redeliver.Outgoing{ID: "after"})
	if first := w.drained("orders", "before", "urgent", "after")[0]; first.MessageId != "urgent" {
		t.Errorf("message %q is delivered first", first.MessageId)
	}
}

func TestCopiesKeepAPriorityOfZeroAndItsAbsence(t *testing.T) {
	t.Parallel()
	w := newWorld(t, parking)
	w.mustPublish(w.publisherAt(w.urlAs(topology.AccessPublisher)), redeliver.Outgoing{ID: "zero"})
	w.publish("none")
	c := w.consume(redeliver.Config{}, func(context.Context, *redeliver.Message) redeliver.Outcome {
		return redeliver.Park(errBoom)
	})
	w.waitDepth("orders-parked", 2)
	c.mustStop()
	_, err := rabbitmq.Replay(t.Context(), w.operator(), redeliver.ReplayOptions{From: redeliver.ReplayParked})
	testkit.Must(t, err)
	w.waitDepth("orders", 2)
	got := rmqtest.Properties(t, w.broker, w.vhost, "orders")
	if got["zero"]["priority"] != 0.0 || got["none"] == nil || got["none"]["priority"] != nil {
		t.Errorf("the properties are %v", got)
	}
}
