package rmqprovider_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestRedeployWarning(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + orders(`retry = { strategy = "republish" }`))
	tftest.ExpectNot(t, c.Apply(), "must be redeployed")
	c.Configure(strings.Replace(b.provider+orders(`retry = { strategy = "republish" }`), `, "2m"`, "", 1))
	tftest.Expect(t, c.Plan(), "Warning: Consumers must be redeployed before the apply", `"orders-hold-120s"`,
		"first, then apply")
}

func TestARenamedLadderHasOneWarning(t *testing.T) {
	b := setup(t)
	ladder := func(topic string) string {
		return b.provider + fmt.Sprintf(`
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = %q
  delays = ["5s", "30s", "2m"]
}`, topic)
	}
	c := b.commandLine(ladder("orders"))
	c.Apply()

	c.Configure(ladder("sales"))
	out := c.Plan()

	tftest.Expect(t, out, `"orders-hold-120s" moves to "sales-hold-120s"`, `"orders-hold-5s" moves to "sales-hold-5s"`)
	if warnings := strings.Count(out, "Warning:"); warnings != 1 || strings.Contains(out, "more similar warning") {
		t.Errorf("the plan has more than one warning:\n%s", out)
	}
}
