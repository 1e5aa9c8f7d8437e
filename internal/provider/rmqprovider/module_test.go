package rmqprovider_test

import (
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestModuleTakesTheAdvisedNames acknowledges a host's limit, which acts on all four resources of the module.
func TestModuleTakesTheAdvisedNames(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.block("") + `
module "orders" {
  source               = "./topic"
  name                 = "orders"
  parked_queue         = true
  retry                = { strategy = "republish" }
  acknowledge_warnings = null
}`)
	c.Copy("../../../modules/rabbitmq-topic", "topic")
	c.Must("get")
	c.Apply()

	b.policy("operator-policies", "host", ".*", map[string]any{"max-length": 10000})
	out := c.Plan()
	advice := regexp.MustCompile(`acknowledge_warnings = (\[.*?\])`).
		FindStringSubmatch(strings.Join(strings.Fields(out), " "))
	if advice == nil {
		t.Fatalf("the plan advises no name:\n%s", out)
	}

	c.Edit("acknowledge_warnings = null", "acknowledge_warnings = "+advice[1])
	c.Edit(`provider "redeliver" {`, "provider \"redeliver\" {\n  strict = true")
	tftest.ExpectNot(t, c.Apply(), "Warning")

	out = c.Plan()
	tftest.Expect(t, out, "No changes")
	tftest.ExpectNot(t, out, "Warning")
}
