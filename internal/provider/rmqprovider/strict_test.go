package rmqprovider_test

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestStrictPlans(t *testing.T) {
	b := setup(t)

	// There are more queues than Terraform has workers, and none depends on the policy.
	const policy = `
resource "redeliver_rabbitmq_policy" "fast" {
  name               = "fast"
  pattern            = "-hold-"
  definition         = { "message-ttl" = 1000 }
  allow_message_loss = true
}
`
	c := b.commandLine(b.provider + policy + `
resource "redeliver_rabbitmq_hold_ladder" "all" {
  count      = 12
  topic      = "t${count.index}"
  convention = "shove"
  delays     = ["5s"]
}
resource "redeliver_rabbitmq_dead_letter_queue" "imported" {
  name       = "failed"
  convention = "custom"
  # accepted
}
`)
	c.Apply()
	c.Setenv("REDELIVER_STRICT=true")

	out := c.PlanFails()
	tftest.Expect(t, out, `Error: A policy contradicts the configuration: policy "fast"`)
	if n := strings.Count(out, "Error:"); n != 1 {
		t.Errorf("one policy gives %d errors:\n%s", n, out)
	}

	c.Edit(policy, "")
	c.Apply()

	expireAfter := func(ms int) {
		definition := map[string]int{"message-ttl": ms}
		b.request("PUT", "policies/%s/expiry", map[string]any{"pattern": "^failed$", "definition": definition})
	}
	expireAfter(60_000)
	const advice = `acknowledge_warnings = ["policy:expiry:message-ttl=60000"]`
	tftest.Expect(t, c.PlanFails(), `A policy deletes messages: policy "expiry"`, "after 1m", advice)

	c.Edit("# accepted", advice)
	tftest.ExpectNot(t, c.Plan(), ": A policy")

	expireAfter(1000)
	tftest.Expect(t, c.PlanFails(), `A policy deletes messages: policy "expiry"`, "after 1s")
	tftest.Expect(t, c.Must("destroy", "-auto-approve"), "13 destroyed")
}
