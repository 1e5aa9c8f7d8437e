package command_test

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// queuesWithDeadLetters has work queues that follow no convention, and policies that limit retries.
const queuesWithDeadLetters = `{
  "queues": [
    {"name": "failed", "durable": true, "auto_delete": false, "arguments": {}},
    {"name": "classic", "durable": true, "auto_delete": false, "arguments": {ROUTE}},
    {"name": "quorum", "durable": true, "auto_delete": false, "arguments": {ROUTE, "x-queue-type": "quorum"}},
    {"name": "limited", "durable": true, "auto_delete": false,
     "arguments": {ROUTE, "x-queue-type": "quorum", "x-delivery-limit": 5}},
    {"name": "policed", "durable": true, "auto_delete": false, "arguments": {ROUTE, "x-queue-type": "quorum"}}
  ],
  "policies": [
    {"name": "limit", "pattern": "^policed$", "apply-to": "queues", "definition": {"delivery-limit": 3}}
  ]
}`

func TestImportConfigGuessesRetries(t *testing.T) {
	b := setup(t)
	const route = `"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "failed"`
	b.define(json.RawMessage(strings.ReplaceAll(queuesWithDeadLetters, "ROUTE", route)))

	withoutLadder := func(topic string, convention topology.Convention, limit int) {
		b.provision(b.spec(func(s *rmqtopology.Spec) {
			s.Topic = topic
			s.Convention = convention
			s.DeadLetterQueue = s.DeadLetterQueueName()
			s.ParkedQueue = ""
			s.DeliveryLimit = limit
			s.HoldDelays = nil
			s.Retry = topology.RetryPolicy{MaxRetries: 1, Delays: []time.Duration{time.Second}}
		}))
	}
	withoutLadder("ours", topology.Redeliver, 0)
	withoutLadder("strict", topology.Redeliver, 2)
	withoutLadder("shoved", topology.Shove, 0)

	const defaults = `delays = ["5s", "30s", "2m"] max_retries = 10 }`
	config := b.run("import-config", "--vhost", b.vhost).exits(0).out
	for topic, retry := range map[string]string{
		"classic": defaults,
		"quorum":  defaults,
		"ours":    defaults,
		"shoved":  defaults,
		"limited": `delays = ["5s", "30s", "2m"] max_retries = 4 }`,
		"policed": `delays = ["5s", "30s"] max_retries = 2 }`,
		"strict":  `delays = ["5s"] max_retries = 1 }`,
	} {
		_, block, _ := strings.Cut(config, `resource "redeliver_rabbitmq_topic" "`+topic+`"`)
		block, _, _ = strings.Cut(block, "\n}\n")
		tftest.Expect(t, strings.Join(strings.Fields(block), " "), "# A guess", retry)
	}

	plan := b.plan(config)
	tftest.Expect(t, plan, "Plan: 12 to import, 0 to add, 0 to change, 0 to destroy")
	_, diagnostics, _ := strings.Cut(plan, "Plan:") // Terraform warns of the local provider before the plan
	tftest.ExpectNot(t, diagnostics, "Warning:")
}
