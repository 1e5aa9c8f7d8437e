package sqsprovider_test

import (
	"encoding/json"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-go/tfprotov6"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// sqsCustom is two topics that share a dead-letter queue with a short retention.
const sqsCustom = `
resource "redeliver_sqs_dead_letter_queue" "errors" {
  convention = "custom"
  name       = "TOPIC_errors"
  retention  = "1d"
}
resource "redeliver_sqs_parked_queue" "unreadable" {
  convention = "custom"
  name       = "TOPIC_unreadable"
}
resource "redeliver_sqs_topic" "jobs" {
  for_each           = toset(["TOPIC", "TOPIC-dlq"])
  convention         = "custom"
  name               = each.key
  dead_letter_queue  = redeliver_sqs_dead_letter_queue.errors.name
  parked_queue       = redeliver_sqs_parked_queue.unreadable.name
  visibility_timeout = "45s"
  retry              = { delays = ["5s"] }
}
`

// TestSQSCustom creates queues with no implied attributes, repairs their drift and guards their messages.
func TestSQSCustom(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsCustom))
	tftest.Expect(t, c.Apply(), "Warning: A dead letter may be deleted as it arrives", "4 added")
	for _, suffix := range []string{"_errors", "_unreadable"} {
		if policy := b.live(b.name(suffix))["RedriveAllowPolicy"]; policy != "" {
			t.Errorf("%s has the redrive allow policy %s", suffix, policy)
		}
	}
	if got := b.live(b.name("_unreadable"))["MessageRetentionPeriod"] + " " + b.live(b.topic)["VisibilityTimeout"]; got != "345600 45" {
		t.Errorf("retention and visibility timeout are %s", got)
	}

	// A topic's redrive allow policy is not managed; a dead-letter queue's is.
	deny := map[string]string{"RedriveAllowPolicy": `{"redrivePermission":"denyAll"}`}
	b.set(b.topic, deny)
	tftest.Expect(t, c.Plan(), "No changes")
	b.set(b.name("_errors"), deny)
	b.set(b.topic, map[string]string{"VisibilityTimeout": "30"})
	tftest.Expect(t, c.Apply(), "differs from the configuration", "0 added, 2 changed, 0 destroyed")
	c.Configure(b.config(strings.Replace(sqsCustom, `"45s"`, `"0s"`, 1)))
	c.Apply()
	if got := b.live(b.topic)["VisibilityTimeout"]; got != "0" {
		t.Errorf("the visibility timeout is %s", got)
	}
	if b.live(b.topic).Allows("any") || !b.live(b.name("_errors")).Allows("any") {
		t.Errorf("the topic has %v and its dead-letter queue %v", b.live(b.topic), b.live(b.name("_errors")))
	}
	tftest.Expect(t, c.Plan(), "No changes")

	b.send(b.name("_errors"))
	tftest.Expect(t, c.PlanFails("-destroy"), "holds messages")
}

// TestSQSConventionChangesInPlace takes queues with messages from a convention to custom and back.
func TestSQSConventionChangesInPlace(t *testing.T) {
	b := setupSQS(t)
	config := func(convention string) string {
		return b.config(strings.ReplaceAll(`
resource "redeliver_sqs_dead_letter_queue" "orders" {
  convention = "CONVENTION"
  topic      = "TOPIC"
  name       = "TOPIC-dlq"
  retention  = "14d"
}
resource "redeliver_sqs_topic" "orders" {
  convention        = "CONVENTION"
  name              = "TOPIC"
  retention         = "14d"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
}
`, "CONVENTION", convention))
	}
	c := b.commandLine(config("redeliver"))
	c.Apply()
	b.send(b.topic)
	b.send(b.name("-dlq"))
	for _, convention := range []string{"custom", "shove"} {
		c.Configure(config(convention))
		tftest.Expect(t, c.Apply(), "0 added, 2 changed, 0 destroyed")
		tftest.Expect(t, c.Plan(), "No changes")
		if open := b.live(b.name("-dlq")).Allows("any"); open != (convention == "custom") {
			t.Errorf("under %s, whether any queue may redrive is %t", convention, open)
		}
	}
}

// TestSQSMoveState moves the state of an aws_sqs_queue of any name to each resource: the result is that of an import.
func TestSQSMoveState(t *testing.T) {
	b := setupSQS(t)
	b.make(b.name("_failed.fifo"), map[string]string{"FifoQueue": "true"})
	b.make(b.name("-dlq.fifo"), map[string]string{
		"FifoQueue": "true", "RedrivePolicy": fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":4}`, b.service.QueueARN(b.name("_failed.fifo"))),
	})
	p := b.protocol()
	move := func(provider, to, arn string) *tfprotov6.MoveResourceStateResponse {
		state, err := json.Marshal(map[string]string{"arn": arn, "id": "https://example.com/ignored"})
		if err != nil {
			t.Fatal(err)
		}
		got, err := p.Server.MoveResourceState(t.Context(), &tfprotov6.MoveResourceStateRequest{
			SourceProviderAddress: provider, SourceTypeName: "aws_sqs_queue", SourceState: &tfprotov6.RawState{JSON: state}, TargetTypeName: to,
		})
		if err != nil {
			t.Fatal(err)
		}
		return got
	}
	const aws = "registry.terraform.io/hashicorp/aws"
	for to, suffix := range map[string]string{"redeliver_sqs_topic": "-dlq.fifo", "redeliver_sqs_dead_letter_queue": "_failed.fifo", "redeliver_sqs_parked_queue": "_failed.fifo"} {
		arn := b.service.QueueARN(b.name(suffix))
		got := move(aws, to, arn)
		p.NoErrors(got.Diagnostics)
		moved, imported := p.Read(to, got.TargetState, got.TargetIdentity, got.TargetPrivate), p.ImportResource(to, arn+"?convention=custom", nil)
		if a, z := p.PlainJSON(moved), p.PlainJSON(imported); a != z || moved.State["arn"] != arn || moved.State["fifo"] != true {
			t.Errorf("%s: moved it is\n%s, imported\n%s", to, a, z)
		}
	}
	p.ExpectError(move(aws, "redeliver_sqs_topic", "").Diagnostics, "Could not move the state", "names no queue",
		"import block")
	p.ExpectError(move("registry.terraform.io/other/cloud", "redeliver_sqs_topic",
		b.service.QueueARN(b.topic)).Diagnostics, "Unable to Move Resource State")
}

// TestSQSDataSources reads a queue and a manifest, before and after drift.
func TestSQSDataSources(t *testing.T) {
	b := setupSQS(t)
	config := b.config(sqsCustom + `
data "redeliver_sqs_queue" "jobs" { name = redeliver_sqs_topic.jobs["TOPIC"].name }
data "redeliver_sqs_topology" "jobs" { manifest = redeliver_sqs_topic.jobs["TOPIC"].manifest }
data "redeliver_sqs_topology" "accepted" {
  manifest             = redeliver_sqs_topic.jobs["TOPIC"].manifest
  acknowledge_warnings = ["short_dead_letter_retention"]
}
`)
	c := b.commandLine(config)
	c.Apply()
	state := c.State()
	queue, report := state["data.redeliver_sqs_queue.jobs"].Values, state["data.redeliver_sqs_topology.jobs"].Values
	if queue["dead_letter_queue"] != b.name("_errors") || queue["max_receive_count"] != 11.0 || queue["arn"] != b.service.QueueARN(b.topic) {
		t.Errorf("the queue is %v", queue)
	}
	if report["in_order"] != true || !strings.Contains(fmt.Sprint(report["warnings"]), "silently deleted on arrival") {
		t.Errorf("the report is %v", report)
	}
	if got := fmt.Sprint(state["data.redeliver_sqs_topology.accepted"].Values["warnings"]); got != "[]" {
		t.Errorf("the acknowledged warnings remain: %s", got)
	}
	t.Run("drifted", func(t *testing.T) {
		b.t = t
		b.send(b.topic)
		b.set(b.topic, map[string]string{"VisibilityTimeout": "30"})
		b.drop(b.name("_unreadable"))
		manifest, _ := report["manifest"].(string)
		reader := b.commandLine(b.config(`
data "redeliver_sqs_queue" "jobs" { name = "TOPIC" }
data "redeliver_sqs_topology" "jobs" { manifest = file("jobs.json") }
`))
		reader.Write("jobs.json", manifest)
		reader.Apply()
		state := reader.State()
		want := map[string]any{"total": 1.0, "ready": 1.0, "unacknowledged": 0.0, "delayed": 0.0}
		if got := state["data.redeliver_sqs_queue.jobs"].Values["messages"]; !reflect.DeepEqual(got, want) {
			t.Errorf("messages are %v", got)
		}
		tftest.Expect(t, fmt.Sprint(state["data.redeliver_sqs_topology.jobs"].Values), "in_order:false", "key:VisibilityTimeout", "status:drifted", "status:present", "status:missing")
		reader.Configure(b.config(`data "redeliver_sqs_queue" "jobs" { name = "TOPIC-none" }`))
		tftest.Expect(t, reader.PlanFails(), "There is no such queue")
	})
}
