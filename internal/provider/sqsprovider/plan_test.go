package sqsprovider_test

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestSQSRefusals: what SQS cannot carry, or would lose messages by, is refused by the plan with the way out.
func TestSQSRefusals(t *testing.T) {
	b := setupSQS(t)
	for _, test := range []struct{ old, with, want string }{
		{`["5s", "30s", "2m"]`, `["5s", "12h"]`, "is too long for SQS"},
		{`["5s", "30s", "2m"]`, `["9h"], max_retries = 40`, "SQS would silently delete it"},
		{`["5s", "30s", "2m"]`, `["500ms"]`, "whole seconds"},
		{`{ delays`, `{ max_retries = 1000, delays`, "at most 1000 receives"},
		{"retry ", "handler_timeout = \"1m\"\n  retry ", "is shorter than handler_timeout"},
		{"retry ", "visibility_timeout = \"0s\"\n  retry ", "visibility_timeout is 0s"},
		{"retry ", "convention = \"acemq\"\n  retry ", "SQS names cannot contain dots"},
		{"retry ", "fifo = true\n  retry ", "is FIFO, so it needs FIFO dead-letter and parked queues"},
		{`  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name`, "", "no dead-letter queue"},
	} {
		out := b.commandLine(b.config(strings.Replace(sqsOrders(""), test.old, test.with, 1))).PlanFails()
		tftest.Expect(t, out, test.want)
	}

	// The dead-letter queue's own plan says how long it keeps messages.
	short := b.config(shortTopic("a", `retention = "1d"`, `retention = "4d"`))
	tftest.Expect(t, b.commandLine(short).PlanFails(), "keeps messages for 1d and topic")
}

// TestSQSStandingWarnings are shown when the retries change, unless they are acknowledged.
func TestSQSStandingWarnings(t *testing.T) {
	b := setupSQS(t)
	few := strings.Replace(sqsOrders(""), "{ delays", "{ max_retries = 1, delays", 1)
	tftest.Expect(t, b.commandLine(b.config(few)).Plan(), "Every receive counts as a retry", `acknowledge_warnings = ["few_receives"]`)
	acknowledged := strings.Replace(few, "retry ", "acknowledge_warnings = [\"few_receives\"]\n  retry ", 1)
	tftest.ExpectNot(t, b.commandLine(b.config(acknowledged)).Plan(), "Every receive counts")

	c := b.commandLine(b.config(sqsOrders("")))
	tftest.ExpectNot(t, c.Apply(), "Every receive counts")
	c.Configure(b.config(few))
	tftest.Expect(t, c.Apply(), "Every receive counts as a retry")
	tftest.ExpectNot(t, c.Plan(), "Every receive counts")
}

// TestSQSShortDeadLife: a dead-letter queue that keeps messages for a shorter time than its topic is seen from its own plan
// too, and by an apply whose plan did not look.
func TestSQSShortDeadLife(t *testing.T) {
	b := setupSQS(t)
	config := b.config(sqsOrders(""))
	c := b.commandLine(config)
	c.Apply()
	c.Configure(strings.Replace(config, `"orders" {`, "\"orders\" {\n  retention = \"2d\"", 1))
	tftest.Expect(t, c.Plan("-target=redeliver_sqs_dead_letter_queue.orders"),
		"A dead letter may be deleted as it arrives", "keeps messages for 14d", "2d")
	c.Edit(`retention = "2d"`, `retention = "7d"`)
	tftest.Expect(t, c.Plan(), `"14d" -> "7d"`, "2 to change", "no dead letter is at risk")
	c.Configure(b.config(sqsOrders(`tags = { a = "b" }`)))
	b.set(b.name("-dlq"), map[string]string{"MessageRetentionPeriod": "86400"})
	tftest.Expect(t, c.ApplyFails("-refresh=false"), "Could not apply the topic", "keeps messages for 1d and topic")
	if tags := b.tags(b.topic); len(tags) > 0 {
		t.Errorf("the topic was changed: %v", tags)
	}
	c.Apply()
	c.Apply("-destroy")
}

// TestSQSDeadLetterQueueMissing: nothing redrives to a queue that is not there.
func TestSQSDeadLetterQueueMissing(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(`
resource "redeliver_sqs_topic" "orders" {
  name              = "TOPIC"
  dead_letter_queue = "TOPIC-dlq"
  retry             = { delays = ["5s"] }
}
`))
	tftest.Expect(t, c.Plan(), b.name("-dlq"), "does not exist", "Take the name from the queue's resource")
	tftest.Expect(t, c.ApplyFails(), "Could not apply the topic", b.name("-dlq"), "does not exist", "was not applied")
	if b.live(b.topic) != nil {
		t.Error("the topic was made")
	}
}

// TestSQSTopicRenamed: a dead-letter queue that has a name of its own stays when its topic gets another name. It takes messages as
// large as the topic's.
func TestSQSTopicRenamed(t *testing.T) {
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
	tftest.Expect(t, c.PlanFails(), "accepts messages of up to 2048 bytes", "max_message_size")
	c.Configure(config("TOPIC", ""))
	c.Apply()
	b.send(b.name("-failed"))
	c.Configure(config("TOPIC-new", ""))
	tftest.Expect(t, c.PlanFails(), "does not allow queue", "source_queues") // the retired queue still redrives
	c.Configure(config("TOPIC-new", `source_queues = ["TOPIC", "TOPIC-new"]`))
	tftest.Expect(t, c.Apply(), "0 added, 2 changed, 0 destroyed")
	if visible, _, _ := b.live(b.name("-failed")).Messages(); visible != 1 || !b.live(b.name("-failed")).Allows(b.service.QueueARN(b.name("-new"))) {
		t.Errorf("%v", b.live(b.name("-failed")))
	}
	tftest.Expect(t, c.Plan(), "No changes")
	b.drop(b.name("-failed"))
	c.Apply("-destroy")
}

// TestSQSDeadLetterQueueRenamed: the old dead-letter queue stays, so the topic always has one.
func TestSQSDeadLetterQueueRenamed(t *testing.T) {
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
	c.Apply()
	c.Configure(config(`name = "TOPIC-graveyard"`))
	b.send(b.name("-dlq"))
	tftest.Expect(t, c.Apply(), "is retired", "0 added, 2 changed, 0 destroyed")
	b.drop(b.name("-dlq"))
	tftest.ExpectNot(t, c.Plan(), "is retired")
	if target, _, _ := b.live(b.topic).RedriveTarget(); target != b.service.QueueARN(b.name("-graveyard")) {
		t.Errorf("the topic redrives to %s", target)
	}
	c.Apply("-destroy")
}

func TestSQSRespellingDurations(t *testing.T) {
	b := setupSQS(t)
	tftest.Respell(t, b.config(sqsOrders(`
  visibility_timeout = "90s"
  retention          = "7d"
  timeouts           = { update = "10m" }
`)), "redeliver_sqs_topic.orders", `"5s"`, `"5 sec"`, `"90s"`, `"1.5min"`, `"7d"`, `"1 week"`, `"10m"`, `"10 minutes"`)
}

func TestSQSRedeployWarning(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsOrders(`dead_letter_via = "redrive"`)))
	tftest.ExpectNot(t, c.Apply(), "must be redeployed")
	c.Edit("{ delays", "{ max_retries = 20, delays")
	tftest.Expect(t, c.Plan(), "must be redeployed", "expect 20 retries, and the queue allows 10", "Apply first")
}
