package provider

import (
	"slices"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testtier"
)

// sendFrom is an access policy that lets a service send to the test's queue.
func (b *sqsBundle) sendFrom(service string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"` + service + `"},"Action":"sqs:SendMessage","Resource":"` + b.service.QueueARN(b.topic) + `"}]}`
}

// TestSQSPolicyOfAnother: an access policy that the topic never had configured is its owner's business, such as an
// aws_sqs_queue_policy. One that was configured goes with its configuration.
func TestSQSPolicyOfAnother(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	has := func(service string) {
		t.Helper()
		if policy := b.live(b.topic)["Policy"]; !strings.Contains(policy, service) || (service == "" && policy != "") {
			t.Errorf("the policy is %q, want one for %q", policy, service)
		}
	}
	c := b.commandLine(b.config(sqsOrders("")))
	c.apply()
	b.set(b.topic, map[string]string{"Policy": b.sendFrom("sns.amazonaws.com")})
	expect(t, c.plan(), "No changes")
	c.configure(b.config(sqsOrders(`visibility_timeout = "45s"`)))
	expect(t, c.apply(), "0 added, 1 changed")
	has("sns.amazonaws.com")

	other := b.commandLine(b.config(sqsOrders("")))
	for address, suffix := range map[string]string{"redeliver_sqs_topic.orders": "", "redeliver_sqs_dead_letter_queue.orders": "-dlq", "redeliver_sqs_parked_queue.orders": "-parked"} {
		other.must("import", "-no-color", "-input=false", address, b.name(suffix))
	}
	expect(t, other.apply(), "keeps its access policy")
	expect(t, other.plan(), "No changes")
	has("sns.amazonaws.com")

	c.configure(b.config(sqsOrders("policy = " + hcl(b.sendFrom("events.amazonaws.com")))))
	expect(t, c.apply(), "0 added, 1 changed")
	has("events.amazonaws.com")
	c.configure(b.config(sqsOrders("")))
	expect(t, c.apply(), "0 added, 1 changed")
	has("")
	expect(t, c.plan(), "No changes")
	c.apply("-destroy")
}

// TestSQSSharedDeadLetterQueue: several topics can have one dead-letter queue, and who may redrive there can be left to others.
func TestSQSSharedDeadLetterQueue(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	with := func(more string) string {
		topic := func(label string) string {
			return `
resource "redeliver_sqs_topic" "` + label + `" {
  name                 = "TOPIC-` + label + `"
  dead_letter_queue    = redeliver_sqs_dead_letter_queue.all.name
  acknowledge_warnings = ["foreign_dead_end"]
  retry                = { max_retries = 0 }
}
`
		}
		return b.config(`
resource "redeliver_sqs_dead_letter_queue" "all" {
  topic = "TOPIC"
  name  = "TOPIC-failed"
` + more + `
}
` + topic("pay") + topic("mail"))
	}
	both := `source_queues = ["TOPIC-pay", "TOPIC-mail"]`
	c := b.commandLine(with(both))
	c.apply()
	expect(t, c.plan(), "No changes")
	lets := func(queues ...string) {
		t.Helper()
		have := b.live(b.name("-failed"))
		for _, queue := range []string{"-pay", "-mail", "-other"} {
			if want := slices.Contains(queues, queue); have.Allows(b.service.QueueARN(b.name(queue))) != want {
				t.Errorf("%s allows %s: %t", have["RedriveAllowPolicy"], queue, !want)
			}
		}
	}
	lets("-pay", "-mail")
	c.configure(with(`source_queue = "TOPIC-pay"`))
	expect(t, c.planFails(), "would refuse dead letters from other queues", b.service.QueueARN(b.name("-mail")), "does not allow")
	c.configure(with(`allowed_sources = "all"`))
	expect(t, c.apply(), "0 added, 1 changed")
	lets("-pay", "-mail", "-other")
	expect(t, c.plan(), "No changes")
	c.configure(with(`allowed_sources = "unmanaged"`))
	c.apply()
	b.set(b.name("-failed"), map[string]string{"RedriveAllowPolicy": `{"redrivePermission":"byQueue","sourceQueueArns":["` + b.service.QueueARN(b.name("-pay")) + `"]}`})
	expect(t, c.plan(), "No changes")
	lets("-pay")
	c.apply("-destroy")
}
