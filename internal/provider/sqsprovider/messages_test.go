package sqsprovider_test

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// sqsDeadLetters is a dead-letter queue that is kept while it holds messages; more goes into it.
func sqsDeadLetters(more string) string {
	return `
resource "redeliver_sqs_dead_letter_queue" "orders" {
  topic = "TOPIC"
` + more + `
}
`
}

// TestSQSMessagesAreKept: a queue that holds messages is neither destroyed nor replaced, unless that is asked for.
func TestSQSMessagesAreKept(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsDeadLetters("")))
	c.Apply()
	dead := b.name("-dlq")
	b.send(dead)
	tftest.Expect(t, c.PlanFails("-destroy"), "Queue", dead, "holds messages", "It holds about 1 message (1 waiting), and this plan destroys it", "delete_non_empty = true")
	tftest.Expect(t, c.PlanFails("-replace=redeliver_sqs_dead_letter_queue.orders"), "It holds about 1 message (1 waiting), and this plan replaces it")
	if b.live(dead) == nil {
		t.Fatal("the queue is gone")
	}
	other := b.config(sqsDeadLetters(`name = "TOPIC-graveyard"`))
	// Its messages may go as well when it keeps them for a shorter time.
	shorter := b.config(sqsDeadLetters(`retention = "2d"`))
	c.Configure(shorter)
	tftest.Expect(t, c.PlanFails(), "would lose messages", "holds about 1 message (1 waiting)", "from 14d to 2d", "delete_non_empty = true")
	tftest.Expect(t, c.ApplyFails("-refresh=false"), "would lose messages")
	if got := b.live(dead).Retention(); got != sqstopology.MaxRetention {
		t.Errorf("the retention is %s", got)
	}
	c.Configure(strings.Replace(shorter, "topic ", "delete_non_empty = true\n  topic ", 1))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed")
	c.Configure(b.config(sqsDeadLetters("")))
	c.Apply()
	// In the apply that renames it, what the configuration says now counts.
	c.Configure(strings.Replace(other, "topic ", "delete_non_empty = true\n  topic ", 1))
	tftest.Expect(t, c.Plan(), "delete_non_empty is true, so they will be lost")
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	if b.live(dead) != nil || b.live(b.name("-graveyard")) == nil {
		t.Error("the queue was not replaced")
	}
	c.Apply("-destroy")
}

// TestSQSRedrivenTo: a dead-letter queue is not deleted while a queue redrives to it.
func TestSQSRedrivenTo(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsDeadLetters(`allowed_sources = "all"`)))
	c.Apply()
	other := sqsOn(t, b.service)
	d := other.commandLine(other.config(`
resource "redeliver_sqs_topic" "orders" {
  name                 = "TOPIC"
  dead_letter_queue    = "` + b.name("-dlq") + `"
  acknowledge_warnings = ["foreign_dead_end"]
  retry                = { max_retries = 0 }
  delete_non_empty     = true
}
`))
	d.Apply()
	tftest.Expect(t, c.ApplyFails("-destroy"), "Could not delete the dead-letter queue", "is the dead-letter queue of", b.service.QueueARN(other.topic), "delete_non_empty = true")
	d.Apply("-destroy")
	c.Apply("-destroy")
}

// TestSQSReplaced: a topic is replaced under its own name, which SQS gives out again a minute after a deletion.
func TestSQSReplaced(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsOrders("")))
	c.Apply()
	log := c.Dir + "/log"
	c.Setenv("TF_LOG_PROVIDER=INFO", "TF_LOG_PATH="+log)
	tftest.Expect(t, c.Apply("-replace=redeliver_sqs_topic.orders"), "1 added, 0 changed, 1 destroyed")
	tftest.Expect(t, readFile(t, log), "until SQS allows reusing the name of a deleted queue")
	tftest.Expect(t, c.Plan(), "No changes")
	c.Apply("-destroy")
}

// TestSQSExists: what is there is not taken over, unless that is asked for.
func TestSQSExists(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsOrders("")))
	c.Apply()
	other := b.commandLine(b.config(sqsOrders(`visibility_timeout = "2m"`)))
	id := b.service.QueueARN(b.topic)
	tftest.Expect(t, other.PlanFails(), "already exists", "to = redeliver_sqs_dead_letter_queue.NAME", id, "adopt_existing = true")
	if got := b.live(b.topic)["VisibilityTimeout"]; got != "30" {
		t.Errorf("the queue was changed: %s", got)
	}
	other.Configure(strings.ReplaceAll(b.config(sqsOrders(`visibility_timeout = "2m"`)), "delete_non_empty", "adopt_existing = true\n  delete_non_empty"))
	tftest.Expect(t, other.Plan(), "exists and is adopted", "VisibilityTimeout")
	tftest.Expect(t, other.Apply(), "3 added")
	if got := b.live(b.topic)["VisibilityTimeout"]; got != "120" {
		t.Errorf("the timeout is %s", got)
	}
	tftest.Expect(t, other.Plan(), "No changes")
	other.Apply("-destroy")
	tftest.Expect(t, c.Plan(), "3 to add")
}
