package provider

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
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
	expect(t, c.plan(), summary, `"orders.dlq" has a delivery limit of 20`, `{"delivery-limit":1000000}`, `["delivery_limit"]`)
	setLimit(1_000_000)
	expectNot(t, c.plan(), "Warning: The queue drops", "Warning: A policy contradicts")
}
