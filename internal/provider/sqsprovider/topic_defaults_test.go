package sqsprovider_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// shortTopic is the shortest topic TOPIC-label, with more attributes of its dead-letter queue and of its own.
func shortTopic(label, deadLetters, topic string) string {
	return fmt.Sprintf(`
resource "redeliver_sqs_dead_letter_queue" %[1]q {
  topic = "TOPIC-%[1]s"
  %[2]s
}
resource "redeliver_sqs_topic" %[1]q {
  name              = "TOPIC-%[1]s"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.%[1]s.name
  %[3]s
}
`, label, deadLetters, topic)
}

// expectDefaults compares each topic's live queue and manifest with a text such as "14d, 50 receives, publish".
func (b *sqsBundle) expectDefaults(c *tftest.CLI, want map[string]string) {
	b.t.Helper()
	state := c.State()
	for label, text := range want {
		m, err := brokers.All.Decode(fmt.Append(nil, state["redeliver_sqs_topic."+label].Values["manifest"]))
		testkit.Must(b.t, err)

		live := b.live(m.WorkQueue.Name)
		_, count, _ := live.RedriveTarget()
		got := fmt.Sprintf("%s, %d receives, %s", topology.FormatDuration(live.Retention()), count, m.Final)
		if got != text || sqstopology.Attributes(m.WorkQueue.Attributes).Retention() != live.Retention() {
			b.t.Errorf("topic %s has %s, want %s, with the manifest %s", label, got, text, m.Encode())
		}
	}
}

func TestSQSShortestTopicIsDurable(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(shortTopic("a", "", "") + shortTopic("f", "fifo = true", "fifo = true")))
	tftest.ExpectNot(t, c.Apply(), "Warning:", "known after apply")
	b.expectDefaults(c, map[string]string{"a": "14d, 50 receives, publish", "f": "14d, 50 receives, publish"})

	// Drift to AWS's default is repaired too.
	b.set(b.name("-a"), map[string]string{sqstopology.AttrRetention: "345600"})
	tftest.Expect(t, c.Apply(), `"345600" -> "1209600"`, "differs from the configuration")
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning:")
}

func TestSQSDefaultsYield(t *testing.T) {
	const (
		key     = `kms_key = "alias/failed"`
		fifo    = "fifo = true\n"
		custom  = "convention = \"custom\"\n"
		shove   = `convention = "shove"`
		week    = `retention = "7d"`
		retries = `retry = { max_retries = %d, delays = ["1s"] }`
	)
	literal := func(config string) string {
		config = strings.Replace(config, "redeliver_sqs_dead_letter_queue.", `"TOPIC-`, 1)
		return strings.Replace(config, ".name", `-dlq"`, 1)
	}

	b := setupSQS(t)
	c := b.commandLine(b.config(shortTopic("week", week, "") +
		shortTopic("days", `retention = "2d"`, "") +
		shortTopic("hour", fifo+`retention = "1h"`, fifo) +
		shortTopic("explicit", "", "retention = \"1d\"\ndead_letter_via = \"redrive\"") +
		shortTopic("other", fifo, fifo+`acknowledge_warnings = ["fifo_redrive"]`) +
		shortTopic("custom", custom+`name = "TOPIC-failed"`, custom) +
		shortTopic("shove", shove, shove) +
		shortTopic("most", "", fmt.Sprintf(retries, 990)) +
		shortTopic("more", "", fmt.Sprintf(retries, 991)) +
		shortTopic("key", key, "") +
		shortTopic("named", key, "dead_letter_"+key) +
		shortTopic("managed", `kms_key = "alias/aws/sqs"`, "") +
		shortTopic("parks", "", "parked_queue = redeliver_sqs_parked_queue.parks.name") +
		shortTopic("adopts", "", "adopt_existing = true") +
		shortTopic("unknown", "retention = terraform_data.week.output", "") +
		literal(shortTopic("literal", week, "")) +
		literal(shortTopic("late", week+"\ndepends_on = [terraform_data.slow]", "")) + `
resource "terraform_data" "week" { input = "7d" }
resource "terraform_data" "slow" {
  provisioner "local-exec" { command = "sleep 3" }
}
resource "redeliver_sqs_parked_queue" "parks" {
  topic   = "TOPIC-parks"
  kms_key = "alias/parked"
}
resource "redeliver_sqs_topic" "alone" {
  name               = "TOPIC-alone"
  allow_message_loss = true
}`))
	c.Apply()
	b.expectDefaults(c, map[string]string{
		"week":     "7d, 50 receives, publish",
		"days":     "2d, 50 receives, publish",
		"hour":     "4d, 50 receives, publish",
		"explicit": "1d, 11 receives, broker",
		"other":    "14d, 11 receives, broker",
		"custom":   "4d, 11 receives, broker",
		"shove":    "14d, 11 receives, broker",
		"most":     "14d, 1000 receives, publish",
		"more":     "14d, 992 receives, broker",
		"key":      "14d, 11 receives, broker",
		"named":    "14d, 50 receives, publish",
		"managed":  "14d, 50 receives, publish",
		"parks":    "14d, 11 receives, broker",
		"adopts":   "14d, 50 receives, publish",
		"unknown":  "7d, 50 receives, publish",
		"literal":  "7d, 50 receives, publish",
		"late":     "7d, 50 receives, publish",
		"alone":    "14d, 0 receives, broker",
	})
	c.Plan("-detailed-exitcode")
}

func TestSQSDefaultsIgnoreHistory(t *testing.T) {
	const week = `retention = "7d"`
	b := setupSQS(t)
	c := b.commandLine(b.config(shortTopic("new", week, "") +
		shortTopic("removed", week, "retention = \"1d\"\ndead_letter_via = \"send\"") +
		shortTopic("raised", `retention = "5d"`, "") +
		shortTopic("lowered", "", "") +
		shortTopic("imported", week, "")))
	c.Apply()

	c.Must("state", "rm", "redeliver_sqs_topic.imported")
	c.Must("import", "redeliver_sqs_topic.imported", b.name("-imported"))

	var config string
	want := map[string]string{}
	for _, label := range []string{"new", "removed", "raised", "lowered", "imported"} {
		config += shortTopic(label, week, "")
		want[label] = "7d, 50 receives, publish"
	}
	c.Configure(b.config(config))
	tftest.Expect(t, c.Apply(), "0 added", "0 destroyed")
	b.expectDefaults(c, want)
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning:")
}

func TestSQSDefaultRaisesNoReceiveCount(t *testing.T) {
	b := setupSQS(t)
	configure := func(more string) string { return b.config(shortTopic("a", "", more)) }
	c := b.commandLine(configure("retention = \"4d\"\ndead_letter_via = \"redrive\""))
	c.Apply()

	c.Configure(configure(""))
	tftest.Expect(t, c.PlanFails(), "has maxReceiveCount 11", "gives 50", `set dead_letter_via = "redrive"`)

	c.Must("state", "rm", "redeliver_sqs_topic.a")
	c.Must("import", "redeliver_sqs_topic.a", b.name("-a"))
	tftest.Expect(t, c.PlanFails("-refresh=false"), "has maxReceiveCount 11")

	// Both ways out work.
	c.Configure(configure(`dead_letter_via = "redrive"`))
	c.Apply()
	b.expectDefaults(c, map[string]string{"a": "14d, 11 receives, broker"})

	c.Configure(configure(`dead_letter_via = "send"`))
	c.Apply()
	b.expectDefaults(c, map[string]string{"a": "14d, 50 receives, publish"})
	c.Configure(configure(""))
	c.Plan("-detailed-exitcode")
}

func TestSQSDefaultShortensNoRetention(t *testing.T) {
	const fifo = "fifo = true\n"
	b := setupSQS(t)
	configure := func(more string) string { return b.config(shortTopic("a", fifo+`retention = "7d"`, fifo+more)) }
	c := b.commandLine(configure(`retention = "10d"`))
	c.Apply()

	c.Configure(configure(""))
	tftest.Expect(t, c.PlanFails(), `Set retention = "10d" to keep them, or retention = "7d"`)
	tftest.Expect(t, c.PlanFails("-refresh=false"), `retention = "10d"`)

	c.Configure(configure(`retention = "7d"`))
	c.Apply()
	c.Configure(configure(""))
	c.Plan("-detailed-exitcode")
}

// Terraform plans a dead-letter queue with a literal name in any order.
func TestSQSTopicIgnoresDriftOfItsDeadLetterQueue(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(`
resource "redeliver_sqs_dead_letter_queue" "a" {
  topic     = "TOPIC-a"
  retention = "7d"
}
resource "redeliver_sqs_topic" "a" {
  name              = "TOPIC-a"
  dead_letter_queue = "TOPIC-a-dlq"
}`))
	c.Apply()

	for _, seconds := range []string{"86400", "1209600"} {
		b.set(b.name("-a-dlq"), map[string]string{sqstopology.AttrRetention: seconds})
		tftest.Expect(t, c.Apply(), "1 changed")
		b.expectDefaults(c, map[string]string{"a": "7d, 50 receives, publish"})
	}
}

func TestSQSAdoptedQueueKeepsItsValues(t *testing.T) {
	const (
		address = "redeliver_sqs_topic.a"
		quick   = "delete_non_empty = true\n"
	)
	t.Parallel()
	testtier.Require(t, testtier.Terraform)
	b := sqsOn(t, sqstest.Faux(t)) // it lets a deleted queue's name be used again at once
	configure := func(more string) string { return b.config(shortTopic("a", "", quick+more)) }
	c := b.commandLine(configure("retention = \"4d\"\ndead_letter_via = \"redrive\""))
	c.Apply()

	c.Must("state", "rm", address)
	c.Configure(configure("adopt_existing = true"))
	c.Apply()
	b.expectDefaults(c, map[string]string{"a": "4d, 11 receives, broker"})
	c.Plan("-detailed-exitcode")

	// The plan still sees the queue that the apply deletes.
	c.Must("taint", address)
	c.Apply()
	b.expectDefaults(c, map[string]string{"a": "14d, 50 receives, publish"})

	c.Configure(configure("adopt_existing = true\nlifecycle { create_before_destroy = true }"))
	c.Apply("-replace=" + address)
	b.expectDefaults(c, map[string]string{"a": "14d, 50 receives, publish"})

	c.Configure(configure("adopt_existing = true\n" + `retry = { max_retries = 60, delays = ["1s"] }`))
	c.Apply()
	b.expectDefaults(c, map[string]string{"a": "14d, 100 receives, publish"})
}

func TestSQSDefaultsFollowEdits(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(shortTopic("week", "", "") + shortTopic("more", "", "") + shortTopic("alone", "", "") +
		shortTopic("short", "", `retention = "1h"`)))
	c.Apply()

	c.Configure(b.config(shortTopic("week", `retention = "7d"`, "") +
		shortTopic("more", "", `retry = { max_retries = 991, delays = ["1s"] }`) +
		shortTopic("short", "", `retry = { delays = ["1h"] }`) + `
resource "redeliver_sqs_dead_letter_queue" "alone" { topic = "TOPIC-alone" }
resource "redeliver_sqs_topic" "alone" {
  name               = "TOPIC-alone"
  allow_message_loss = true
}`))
	c.Apply()
	b.expectDefaults(c, map[string]string{
		"week":  "7d, 50 receives, publish",
		"more":  "14d, 992 receives, broker",
		"alone": "14d, 0 receives, broker",
		"short": "14d, 50 receives, publish",
	})
	c.Plan("-detailed-exitcode")
}

func TestSQSBacklogKeepsItsDefaultRetention(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(shortTopic("a", "", "")))
	c.Apply()
	b.send(b.name("-a"))

	// The topic would follow its dead-letter queue, and SQS would delete the older part of the backlog.
	c.Configure(b.config(shortTopic("a", `retention = "7d"`, "")))
	tftest.Expect(t, c.ApplyFails(), "would lose messages", "from 14d to 7d")
	b.expectDefaults(c, map[string]string{"a": "14d, 50 receives, publish"})
}
