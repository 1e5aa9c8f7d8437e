package provider

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// TestSQSOddValues: values that say nothing are as if they were not written, or are refused.
func TestSQSOddValues(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsDeadLetters("tags = { team = \"shop\", left_out = null }\n  delete_non_empty = true")))
	c.apply()
	expect(t, c.plan(), "No changes")
	c.configure(b.config(sqsDeadLetters(`name = ""`)))
	expect(t, c.planFails(), "string length must be at least 1")
	c.configure(b.config(sqsDeadLetters("")))
	c.apply("-destroy")
}

// TestSQSAdoptedTwice: two resources that both take over one queue would set each other's settings back for ever.
func TestSQSAdoptedTwice(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsDeadLetters("adopt_existing = true") + `
resource "redeliver_sqs_dead_letter_queue" "again" {
  topic          = "TOPIC"
  adopt_existing = true
  retention      = "1d"
}
`))
	expect(t, c.applyFails(), "this apply already created or adopted it for another resource", "Two resources with one name")
	c.apply("-destroy")
}
