package sqsprovider_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestSQSOddValues: values that say nothing are as if they were not written, or are refused.
func TestSQSOddValues(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsDeadLetters("tags = { team = \"shop\", left_out = null }\n  delete_non_empty = true")))
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(b.config(sqsDeadLetters(`name = ""`)))
	tftest.Expect(t, c.PlanFails(), "string length must be at least 1")
	c.Configure(b.config(sqsDeadLetters("")))
	c.Apply("-destroy")
}

// TestSQSAdoptedTwice: two resources that both take over one queue would set each other's settings back for ever.
func TestSQSAdoptedTwice(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsDeadLetters("adopt_existing = true") + `
resource "redeliver_sqs_dead_letter_queue" "again" {
  topic          = "TOPIC"
  adopt_existing = true
  retention      = "1d"
}
`))
	tftest.Expect(t, c.ApplyFails(), "this apply already created or adopted it for another resource", "Two resources with one name")
	c.Apply("-destroy")
}
