package rabbitmq_test

import (
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"strconv"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// A quorum queue of RabbitMQ 4.3 ranks a message without a priority at 4.
func TestDefaultMessagesKeepTheirPlaceAmongOtherClients(t *testing.T) {
	t.Parallel()
	w := newWorld(t)
	p := w.publisherAt(w.urlAs(topology.AccessPublisher))
	w.mustPublish(p, redeliver.Outgoing{ID: "0"})
	w.publish("1")
	w.mustPublish(p, redeliver.Outgoing{ID: "2"})
	w.publish("3")
	for i, d := range w.drained("orders", "0", "1", "2", "3") {
		if d.MessageId != strconv.Itoa(i) {
			t.Errorf("message %s is delivered in place %d", d.MessageId, i)
		}
	}
}

func TestCopiesKeepAPriorityOfZeroAndItsAbsence(t *testing.T) {
	t.Parallel()
	w := newWorld(t, parking)
	w.mustPublish(w.publisherAt(w.urlAs(topology.AccessPublisher)), redeliver.Outgoing{ID: "none"})
	// amqp091-go cannot send a priority of 0.
	rmqtest.Request(t, w.broker, http.MethodPost, "/api/exchanges/"+url.PathEscape(w.vhost)+"/amq.default/publish",
		json.RawMessage(`{"routing_key": "orders", "payload": "", "payload_encoding": "string",
			"properties": {"message_id": "zero", "priority": 0}}`))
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
