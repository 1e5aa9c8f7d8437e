package rmqprovider_test

import (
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
