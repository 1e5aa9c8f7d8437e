package rmqprovider_test

import (
	"context"
	"fmt"
	"log/slog"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// boundGraveyard is a custom dead-letter queue; its bindings are left out.
const boundGraveyard = `
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  name       = "graveyard"
  convention = "custom"
  bindings   = [for key in %s : { exchange = "amq.direct", routing_key = key }]
}`

// TestNeededBindingIsLeftInPlace: a queue outside the configuration dead-letters through a binding that the apply removes.
func TestNeededBindingIsLeftInPlace(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + fmt.Sprintf(boundGraveyard, `["needed", "unused"]`))
	c.Apply()
	b.request("PUT", "queues/%s/foreign", map[string]any{"durable": true, "arguments": map[string]any{
		"x-dead-letter-exchange": "amq.direct", "x-dead-letter-routing-key": "needed", "x-message-ttl": 0,
	}})
	c.Configure(b.provider + fmt.Sprintf(boundGraveyard, `["new"]`))
	tftest.Expect(t, c.Apply(), `Dead letters need a binding of "graveyard"`, `"foreign"`)
	tftest.Expect(t, c.Plan(), "No changes", `A change of "graveyard" is pending`, `"foreign"`)
	tftest.ExpectNot(t, string(b.request("GET", "queues/%s/graveyard/bindings", nil)), "unused")
	b.publish("foreign", 3)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "graveyard", 3)
}

// TestCustomTopicIsKeptForItsSources: a queue outside the configuration has messages that will expire into the topic.
func TestCustomTopicIsKeptForItsSources(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + customEstate)
	c.Apply()
	b.request("PUT", "queues/%s/scheduled", map[string]any{"durable": true, "arguments": map[string]any{
		"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "copies", "x-message-ttl": 3_600_000,
	}})
	b.publish("scheduled", 2)
	b.waitCounted("scheduled", 2)
	tftest.Expect(t, c.PlanFails("-destroy"), `Queue "copies" is still a dead-letter target`, `"scheduled"`)
}

// TestLoopConsumerNeedsItsHoldQueue: without that queue, the broker would drop every retry.
func TestLoopConsumerNeedsItsHoldQueue(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + customEstate)
	c.Apply()
	manifest, err := redeliver.ParseManifest(fmt.Append(nil, c.State()["redeliver_rabbitmq_topic.loop"].Values["manifest"]))
	if err != nil {
		t.Fatal(err)
	}
	b.request("DELETE", "queues/%s/wait", nil)
	consumer, err := rabbitmq.Open(t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURL(b.vhost), Manifest: manifest, Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }),
	})
	if err == nil {
		t.Fatalf("the consumer opened; Close: %v", consumer.Close())
	}
	tftest.Expect(t, err.Error(), "wait")
}
