package rmqprovider_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestPlanSaysThatNoRetryWaitsInAHoldQueue: hold_from is longer than the longest of 5s, 30s and 2m.
func TestPlanSaysThatNoRetryWaitsInAHoldQueue(t *testing.T) {
	testtier.Full(t)
	b := setup(t)
	const summary = "No retry waits in a hold queue"
	c := b.commandLine(b.provider + orders(`retry = { strategy = "hybrid", hold_from = "3m" }`))
	tftest.Expect(t, c.Plan(), "Warning: "+summary, `hold_from 3m, but its longest delay is 2m`, `Every retry therefore waits in the consumer`, `acknowledge_warnings = ["unused_hold_queues"]`)
	for _, fine := range []string{
		`retry = { strategy = "hybrid", hold_from = "2m" }`, `retry = { strategy = "hybrid" }`, `retry = { strategy = "republish" }`,
		"retry = { strategy = \"hybrid\", hold_from = \"3m\" }\nacknowledge_warnings = [\"unused_hold_queues\"]",
	} {
		c.Configure(b.provider + orders(fine))
		tftest.ExpectNot(t, c.Plan(), summary)
	}
}

func TestPlanSaysThatNoDeliveryIsSpare(t *testing.T) {
	testtier.Full(t)
	b := setup(t)
	const summary, retry = "No delivery is spare for a crash", "\nretry = { max_retries = 3 }"
	c := b.commandLine(b.provider + orders("delivery_limit = 3"+retry))
	tftest.Expect(t, c.Plan(), "Warning: "+summary, "Set delivery_limit to 13 or more")
	for _, fine := range []string{
		"delivery_limit = 4", "delivery_limit = 3\nsequenced = true",
		"delivery_limit = 3\nacknowledge_warnings = [\"no_spare_delivery\"]",
	} {
		c.Configure(b.provider + orders(fine+retry))
		tftest.ExpectNot(t, c.Plan(), summary)
	}
}
