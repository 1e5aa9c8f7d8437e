package provider

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// TestSQSRefusals: what SQS cannot carry, or would lose messages by, is refused by the plan with the way out.
func TestSQSRefusals(t *testing.T) {
	b := setupSQS(t)
	for _, test := range []struct{ old, with, want string }{
		{`["5s", "30s", "2m"]`, `["5s", "12h"]`, "is too long for SQS"},
		{`["5s", "30s", "2m"]`, `["9h"]`, "SQS would silently delete it"},
		{`["5s", "30s", "2m"]`, `["500ms"]`, "whole seconds"},
		{`{ delays`, `{ max_retries = 1000, delays`, "at most 1000 receives"},
		{"retry ", "handler_timeout = \"1m\"\n  retry ", "is shorter than handler_timeout"},
		{"retry ", "visibility_timeout = \"0s\"\n  retry ", "visibility_timeout is 0s"},
		{"retry ", "convention = \"acemq\"\n  retry ", "SQS names cannot contain dots"},
		{"retry ", "fifo = true\n  retry ", "is FIFO, so it needs FIFO dead-letter and parked queues"},
		{`  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name`, "", "no dead-letter queue"},
		// The dead-letter queue's own plan says how long it keeps messages.
		{`resource "redeliver_sqs_dead_letter_queue" "orders" {`, "resource \"redeliver_sqs_dead_letter_queue\" \"orders\" {\n  retention = \"1d\"\n", "keeps messages for 1d and topic"},
	} {
		out := b.commandLine(b.config(strings.Replace(sqsOrders(""), test.old, test.with, 1))).planFails()
		expect(t, out, test.want)
	}
}

// TestSQSStandingWarnings are shown when the retries change, unless they are acknowledged.
func TestSQSStandingWarnings(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	few := strings.Replace(sqsOrders(""), "{ delays", "{ max_retries = 1, delays", 1)
	expect(t, b.commandLine(b.config(few)).plan(), "Every receive counts as a retry", `acknowledge_warnings = ["few_receives"]`)
	acknowledged := strings.Replace(few, "retry ", "acknowledge_warnings = [\"few_receives\"]\n  retry ", 1)
	expectNot(t, b.commandLine(b.config(acknowledged)).plan(), "Every receive counts")

	c := b.commandLine(b.config(sqsOrders("")))
	expectNot(t, c.apply(), "Every receive counts")
	c.configure(b.config(few))
	expect(t, c.apply(), "Every receive counts as a retry")
	expectNot(t, c.plan(), "Every receive counts")
}

// TestSQSShortDeadLife: a dead-letter queue that keeps messages for a shorter time than its topic is seen from its own plan
// too, and by an apply whose plan did not look.
func TestSQSShortDeadLife(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	config := b.config(sqsOrders(""))
	c := b.commandLine(config)
	c.apply()
	c.configure(strings.Replace(config, `"orders" {`, "\"orders\" {\n  retention = \"2d\"", 1))
	expect(t, c.plan("-target=redeliver_sqs_dead_letter_queue.orders"), "A dead letter may be deleted as it arrives", "keeps messages for 4d", "2d")
	c.configure(b.config(sqsOrders(`tags = { a = "b" }`)))
	b.set(b.name("-dlq"), map[string]string{"MessageRetentionPeriod": "86400"})
	expect(t, c.applyFails("-refresh=false"), "Could not apply the topic", "keeps messages for 1d and topic")
	if tags := b.tags(b.topic); len(tags) > 0 {
		t.Errorf("the topic was changed: %v", tags)
	}
	c.apply()
	c.apply("-destroy")
}

// TestSQSDeadLetterQueueMissing: nothing redrives to a queue that is not there.
func TestSQSDeadLetterQueueMissing(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	c := b.commandLine(b.config(`
resource "redeliver_sqs_topic" "orders" {
  name              = "TOPIC"
  dead_letter_queue = "TOPIC-dlq"
  retry             = { delays = ["5s"] }
}
`))
	expect(t, c.plan(), b.name("-dlq"), "does not exist", "Take the name from the queue's resource")
	expect(t, c.applyFails(), "Could not apply the topic", b.name("-dlq"), "does not exist", "was not applied")
	if b.live(b.topic) != nil {
		t.Error("the topic was made")
	}
}

// TestSQSTopicRenamed: a dead-letter queue that has a name of its own stays when its topic gets another name. It takes messages as
// large as the topic's.
func TestSQSTopicRenamed(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	config := func(name, size string) string {
		return b.config(`
resource "redeliver_sqs_dead_letter_queue" "orders" {
  topic = "` + name + `"
  name  = "TOPIC-failed"
` + size + `
}
resource "redeliver_sqs_topic" "orders" {
  name                 = "` + name + `"
  dead_letter_queue    = redeliver_sqs_dead_letter_queue.orders.name
  acknowledge_warnings = ["foreign_dead_end"]
  retry                = { max_retries = 0 }
}
`)
	}
	c := b.commandLine(config("TOPIC", "max_message_size = 2048"))
	expect(t, c.planFails(), "accepts messages of up to 2048 bytes", "max_message_size")
	c.configure(config("TOPIC", ""))
	c.apply()
	b.send(b.name("-failed"))
	c.configure(config("TOPIC-new", ""))
	expect(t, c.planFails(), "does not allow queue", "source_queues") // the retired queue still redrives
	c.configure(config("TOPIC-new", `source_queues = ["TOPIC", "TOPIC-new"]`))
	expect(t, c.apply(), "0 added, 2 changed, 0 destroyed")
	if visible, _, _ := b.live(b.name("-failed")).Messages(); visible != 1 || !b.live(b.name("-failed")).Allows(b.service.QueueARN(b.name("-new"))) {
		t.Errorf("%v", b.live(b.name("-failed")))
	}
	expect(t, c.plan(), "No changes")
	b.drop(b.name("-failed"))
	c.apply("-destroy")
}

// TestSQSDeadLetterQueueRenamed: the old dead-letter queue stays, so the topic always has one.
func TestSQSDeadLetterQueueRenamed(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	config := func(more string) string {
		return b.config(sqsDeadLetters(more) + `
resource "redeliver_sqs_topic" "orders" {
  name              = "TOPIC"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
  delete_non_empty  = true
}
`)
	}
	c := b.commandLine(config(""))
	c.apply()
	c.configure(config(`name = "TOPIC-graveyard"`))
	b.send(b.name("-dlq"))
	expect(t, c.apply(), "is retired", "0 added, 2 changed, 0 destroyed")
	b.drop(b.name("-dlq"))
	expectNot(t, c.plan(), "is retired")
	if target, _, _ := b.live(b.topic).RedriveTarget(); target != b.service.QueueARN(b.name("-graveyard")) {
		t.Errorf("the topic redrives to %s", target)
	}
	c.apply("-destroy")
}
