package rmqprovider_test

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// Every message is deferred through the exchange that is being recreated. It waits in the hold queue or the consumer.
func TestRepairUnderTrafficKeepsMessages(t *testing.T) {
	b := setup(t)
	const output = `output "manifest" { value = redeliver_rabbitmq_topic.orders.manifest }`
	c := b.commandLine(b.provider + repair{}.config("orders") + output)
	c.Apply()
	manifest, err := redeliver.ParseManifest([]byte(c.Must("output", "-raw", "manifest")))
	testkit.Must(t, err)

	d := newDriftedTopic(b, "orders", topology.Redeliver)
	d.remakeExchange("orders-retry", "type", "topic", d.held, d.dead)
	d.redeclare(d.work, true, true)
	d.request("POST", "bindings/%s/e/amq.direct/q/orders", map[string]string{"routing_key": "orders"})

	consumer, err := rabbitmq.Open(t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURL(b.vhost), Manifest: manifest,
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.Defer()
		}),
	})
	testkit.Must(t, err)
	var consuming sync.WaitGroup
	consuming.Go(func() { _ = consumer.Run(t.Context()) })
	t.Cleanup(consuming.Wait)

	publishing, stop := context.WithCancel(t.Context())
	defer stop()
	channel := rmqtest.Channel(t, b.broker, b.vhost)
	var sent []string
	var publisher sync.WaitGroup
	publisher.Go(func() {
		for sleep.For(publishing, 20*time.Millisecond) == nil {
			id := fmt.Sprint(len(sent))
			if channel.Publish("amq.direct", "orders", false, false, amqp091.Publishing{MessageId: id}) == nil {
				sent = append(sent, id)
			}
		}
	})

	c.Apply()
	stop()
	publisher.Wait()
	testkit.Must(t, consumer.Close())

	// A copy that is in flight when the exchange is deleted can be duplicated.
	found := map[string]bool{}
	_, held := rmqtest.Consume(t, b.broker, b.vhost, d.held)
	_, requeued := rmqtest.Consume(t, b.broker, b.vhost, d.work)
	for len(found) < len(sent) {
		var m amqp091.Delivery
		select {
		case m = <-held:
		case m = <-requeued:
		case <-time.After(time.Minute):
			t.Fatalf("%d of %d messages are left", len(found), len(sent))
		}

		found[m.MessageId] = true
		testkit.Must(t, m.Ack(false))
	}
}
