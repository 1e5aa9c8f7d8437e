package rmqprovider_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestASavedPlanDoesNotResetALimitUnderABacklog(t *testing.T) {
	const limits = `"max-length" = 5, overflow = "reject-publish"`
	for name, test := range map[string]struct{ config, policy, from, to string }{
		"the queue's own policy": {
			pair(`settings_via = "policy"` + "\n" + `extra_arguments = { "x-max-length" = 5 }`), "redeliver:orders",
			`"5s"`, `"6s"`,
		},
		"a policy resource": {
			pair(`acknowledge_warnings = ["policy"]`) + `resource "redeliver_rabbitmq_policy" "cap" {
  name       = "cap"
  pattern    = "^orders$"
  priority   = 1
  definition = { ` + limits + ` }
}`, "cap", "priority   = 1", "priority   = 2",
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + test.config)
			c.Apply()
			applyAfterRaise := func(config string, backlog int) (string, error) {
				c.Configure(b.provider + config)
				c.Plan("-out=saved")
				b.setPolicyKey(test.policy, "max-length", 1000)
				b.publish("orders", backlog)
				return c.Try("apply", "-no-color", "saved")
			}
			out, err := applyAfterRaise(strings.Replace(test.config, test.from, test.to, 1), 2)
			if err != nil {
				t.Fatal(out)
			}
			tftest.Expect(t, out, "changed after the plan", "max-length is 1000 on the broker, and 5 in")

			if out, err = applyAfterRaise(test.config, 18); err == nil {
				t.Fatalf("the apply has reset the limit:\n%s", out)
			}
			tftest.Expect(t, out, "changed after the plan", "20 messages", "refuses new messages", "Plan again")
			b.publish("orders", 10)
			tftest.Expect(t, c.Plan(), "30 messages", "refuses new messages")
			c.Apply()
		})
	}
}

// setPolicyKey changes one setting of a policy, as an operator would.
func (b *bundle) setPolicyKey(name, key string, value int) {
	b.t.Helper()
	var policy struct {
		Pattern    string             `json:"pattern"`
		ApplyTo    string             `json:"apply-to"`
		Priority   int                `json:"priority"`
		Definition topology.Arguments `json:"definition"`
	}
	testkit.Must(b.t, json.Unmarshal(b.request(http.MethodGet, "policies/%s/"+name, nil), &policy))
	policy.Definition[key] = int64(value)
	b.request(http.MethodPut, "policies/%s/"+name, policy)
}
