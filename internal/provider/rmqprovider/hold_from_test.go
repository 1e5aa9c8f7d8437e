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
