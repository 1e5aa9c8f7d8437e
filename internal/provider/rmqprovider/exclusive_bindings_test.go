package rmqprovider_test

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// mustBindFromAMQTopic checks the keys of the bindings that start at amq.topic.
func (b *bundle) mustBindFromAMQTopic(want ...string) {
	b.t.Helper()
	var bindings []struct {
		Key string `json:"routing_key"`
	}
	if err := json.Unmarshal(b.request("GET", "exchanges/%s/amq.topic/bindings/source", nil), &bindings); err != nil {
		b.t.Fatal(err)
	}
	var got []string
	for _, binding := range bindings {
		got = append(got, binding.Key)
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		b.t.Errorf("amq.topic has bindings with the keys %q, want %q", got, want)
	}
}

func TestExclusiveBindings(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  convention         = "acemq" # which binds the work queue itself
  allow_message_loss = true
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "own" }]
  exclusive_bindings = false
}
resource "redeliver_rabbitmq_binding" "shop" {
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = "shop"
  arguments   = null
}
`)
	bindByHand := func(key string) {
		b.request("POST", "bindings/%s/e/amq.topic/q/orders", map[string]any{"routing_key": key})
	}
	turn := func(from, to string) { c.Edit("exclusive_bindings = "+from, "exclusive_bindings = "+to) }
	c.Apply()
	bindByHand("#")

	// A binding resource without arguments is refused, and the advice works.
	turn("false", "true")
	tftest.Expect(t, c.PlanFails(), `The bindings of "orders" have two owners`, `arguments = { owner = "terraform" }`)
	c.Edit("arguments   = null", `arguments = { owner = "terraform" }`)
	tftest.Expect(t, c.PlanFails(), "apply that before you set exclusive_bindings")
	turn("true", "false")
	c.Apply()
	b.mustBindFromAMQTopic("#", "own", "shop")

	turn("false", "true")
	tftest.Expect(t, c.Apply(), `Topic "orders" loses bindings`, `exchange "amq.topic" to queue "orders" with key "#"`)
	b.mustBindFromAMQTopic("own", "shop")
	tftest.Expect(t, c.Plan(), "No changes")

	// Other bindings are now drift. One moves into the configuration, while the topic is renamed.
	bindByHand("stray")
	bindByHand("wanted")
	tftest.Expect(t, c.Plan(), "unmanaged_bindings", `"stray"`, "1 to change")
	c.Edit(`"own" }`, `"own" }, { exchange = "amq.topic", routing_key = "wanted" }`)
	c.Edit(`= "orders"`, `= "sales"`)
	c.Apply()
	b.mustBindFromAMQTopic("own", "shop", "wanted")
	tftest.Expect(t, c.Plan(), "No changes")

	// Turning the attribute off keeps the bindings that were drift.
	b.request("POST", "bindings/%s/e/amq.topic/q/sales", map[string]any{"routing_key": "kept"})
	turn("true", "null")
	c.Apply()
	b.mustBindFromAMQTopic("kept", "own", "shop", "wanted")
}

// A binding that dead letters need stays as a pending change, and is no drift meanwhile.
func TestExclusiveBindingsKeepADeadLetterRoute(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(orders("exclusive_bindings = true")))
	c.Apply()
	b.request("PUT", "queues/%s/theirs", map[string]any{"durable": true, "arguments": map[string]any{
		"x-dead-letter-exchange": "amq.topic", "x-dead-letter-routing-key": "failed",
	}})
	b.request("POST", "bindings/%s/e/amq.topic/q/orders", map[string]any{"routing_key": "failed"})
	tftest.Expect(t, c.Apply(), `Dead letters need a binding of "orders"`)
	b.mustBindFromAMQTopic("failed")
	tftest.Expect(t, c.Plan(), "No changes", "is pending")
}
