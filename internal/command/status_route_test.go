package command_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// The queue dead-letters by each message's own key, and its name has no binding in the dead-letter exchange.
func TestStatusOfDeadLettersWithoutARoute(t *testing.T) {
	b := setup(t)
	m := b.provision(rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: "orders", VHost: b.vhost, Convention: topology.Custom},
		Retry:           topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{10 * time.Minute}},
		DeadLetterQueue: "failed",
		Bindings:        []rmqtopology.Binding{{Source: "amq.topic", RoutingKey: "order.created"}},
		Extra: map[topology.Role]topology.Arguments{
			topology.RoleWork: {rmqtopology.ArgDeadLetterExchange: "amq.direct"},
		},
	})
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	testkit.Must(t, ch.QueueBind("failed", "order.created", "amq.direct", false, nil))

	may := must(rmqtopology.Permissions(m, topology.AccessConfirmingConsumer))(t)
	user, password := rmqtest.User(t, b.broker, b.vhost, may.Configure, may.Write, may.Read)
	c := must(rabbitmq.Open(t.Context(), rabbitmq.Config{
		URL:      b.broker.AMQPURLAs(b.vhost, user, password),
		Manifest: must(redeliver.ParseManifest(m.Encode()))(t),
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if m.ID == "retried" {
				return redeliver.Retry(errors.New("down"))
			}
			return redeliver.Reject(errors.New("invalid"))
		}),
	}))(t)
	t.Cleanup(func() { _ = c.Close() })
	go func() { _ = c.Run(t.Context()) }()

	// A waiting retry is unacked too, and is no problem.
	b.publish("orders", "retried")
	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("status", "orders.json", "--output", "json").exits(0)
		return strings.Contains(r.out, `"unacknowledged": 1`), r.out
	})

	// An operator moves five dead letters back, by the queue's name.
	rmqtest.Publish(t, b.broker, b.vhost, "amq.topic", "order.created", make([]amqp091.Publishing, 5)...)
	b.waitDepth("failed", 5)
	for _, d := range rmqtest.Drain(t, b.broker, b.vhost, "failed") {
		b.send("orders", amqp091.Publishing{Headers: d.Headers})
	}
	testkit.WaitFor(t, func() (bool, string) {
		r := b.run("status", "orders.json")
		return strings.Contains(r.out, "without a route"), r.out
	})
	for _, topic := range [][]string{{"orders.json"}, {"orders", "--vhost", b.vhost}} {
		b.run(append([]string{"status"}, topic...)...).exits(1).
			says(`the key "orders" routes to no queue`, `bind queue "failed" to exchange "amq.direct"`)
	}

	testkit.Must(t, ch.QueueBind("failed", "orders", "amq.direct", false, nil))
	b.waitDepth("failed", 5)
	b.run("status", "orders.json").lacks("without a route")

	// Only their first key routes them through that exchange.
	_ = c.Close() // it requeues the waiting retry
	b.run("dlq", "replay", "orders.json", "--to-exchange", "amq.topic", "--yes").exits(0)
	b.waitDepth("orders", 6)
}
