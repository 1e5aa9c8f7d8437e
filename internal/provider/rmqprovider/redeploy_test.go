package rmqprovider_test

import (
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
