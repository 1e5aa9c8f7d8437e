package rmqprovider_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestLowDeliveryLimit uses the broker's default limit if it has one, and a policy otherwise.
func TestLowDeliveryLimit(t *testing.T) {
	b := setup(t)
	setLimit := func(limit int) {
		b.request("PUT", "policies/%s/limit", map[string]any{"pattern": `\.dlq$`, "definition": map[string]int{"delivery-limit": limit}})
	}
	if !rmqtest.HasVersion(b.broker, "4.0") {
		setLimit(20)
	}
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "rabbitkit"
}
`)
	const summary = "Warning: The queue drops messages at its delivery limit"
	tftest.Expect(t, c.Plan(), summary, `"orders.dlq" has a delivery limit of 20`, `{"delivery-limit":1000000}`, `["delivery_limit"]`)
	setLimit(1_000_000)
	tftest.ExpectNot(t, c.Plan(), "Warning: The queue drops", "Warning: A policy")
}

func TestCustomQuorumDeadLetterQueueNeedsADeliveryLimit(t *testing.T) {
	b := setup(t)
	const queue = `
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  convention = "custom"
  name       = "failed"
  queue_type = "quorum"
  # more
}
`
	const policy = `
resource "redeliver_rabbitmq_policy" "limit" {
  name       = "limit"
  pattern    = "^failed$"
  definition = { "delivery-limit" = 1000000 }
  # more
}
`
	const refusal = `Error: Queue "failed" would drop messages at its delivery limit`
	const argument = `extra_arguments = { "x-delivery-limit" = 1000000 }`

	c := b.commandLine(b.provider + queue)
	if !rmqtest.HasVersion(b.broker, "4.0") {
		tftest.ExpectNot(t, c.Apply(), "Warning:") // there is no default limit
		return
	}
	tftest.Expect(t, c.ApplyFails(), refusal, argument, "rabbitmqctl set_policy", `{"delivery-limit":1000000}`)
	b.mustBeGone("queues/%s/failed")

	const newVHost = `
resource "redeliver_rabbitmq_vhost" "other" { name = "not-created" }
`
	inNewVHost := func(config string) string {
		return b.provider + newVHost + strings.ReplaceAll(config, "# more", "vhost = redeliver_rabbitmq_vhost.other.name")
	}
	c.Configure(inNewVHost(queue))
	tftest.Expect(t, c.PlanFails(), refusal)

	for _, fixed := range []string{
		inNewVHost(queue + policy), b.provider + queue + policy, b.provider + strings.Replace(queue, "# more", argument, 1),
	} {
		c.Configure(fixed)
		tftest.ExpectNot(t, c.Plan(), "Warning:")
	}

	// An application has declared the queue.
	b.request("PUT", "queues/%s/failed", json.RawMessage(`{"durable":true,"arguments":{"x-queue-type":"quorum"}}`))
	c.Configure(b.provider + queue)
	c.Must("import", "redeliver_rabbitmq_dead_letter_queue.failed", b.idIn("failed?convention=custom"))
	tftest.Expect(t, c.Apply(), "Warning: The queue drops messages at its delivery limit")
}
