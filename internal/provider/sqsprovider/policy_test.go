package sqsprovider_test

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
	"github.com/hashicorp/terraform-plugin-go/tftypes"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// sendFrom is an access policy that lets a service send to the test's queue.
func (b *sqsBundle) sendFrom(service string) string {
	return `{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Principal":{"Service":"` + service + `"},"Action":"sqs:SendMessage","Resource":"` + b.service.QueueARN(b.topic) + `"}]}`
}

// TestSQSPolicyOfAnother: an access policy that the topic never had configured is its owner's business, such as an
// aws_sqs_queue_policy. One that was configured goes with its configuration.
func TestSQSPolicyOfAnother(t *testing.T) {
	b := setupSQS(t)
	has := func(service string) {
		t.Helper()
		if policy := b.live(b.topic)["Policy"]; !strings.Contains(policy, service) || (service == "" && policy != "") {
			t.Errorf("the policy is %q, want one for %q", policy, service)
		}
	}
	c := b.commandLine(b.config(sqsOrders("")))
	c.Apply()
	b.set(b.topic, map[string]string{"Policy": b.sendFrom("sns.amazonaws.com")})
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(b.config(sqsOrders(`visibility_timeout = "45s"`)))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed")
	has("sns.amazonaws.com")

	other := b.commandLine(b.config(sqsOrders("")))
	for address, suffix := range map[string]string{"redeliver_sqs_topic.orders": "", "redeliver_sqs_dead_letter_queue.orders": "-dlq", "redeliver_sqs_parked_queue.orders": "-parked"} {
		other.Must("import", "-no-color", "-input=false", address, b.name(suffix))
	}
	tftest.Expect(t, other.Apply(), "is not managed here", "X.url")
	tftest.Expect(t, other.Plan(), "No changes")
	has("sns.amazonaws.com")

	events := "policy = " + tftest.Quote(b.sendFrom("events.amazonaws.com"))
	other.Configure(b.config(sqsOrders(events)))
	tftest.Expect(t, other.PlanFails(), endsAccess, "sns.amazonaws.com")

	c.Configure(b.config(sqsOrders(events + "\n" + `acknowledge_warnings = ["policy-removes-sender"]`)))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed")
	has("events.amazonaws.com")
	c.Configure(b.config(sqsOrders("")))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed")
	has("")
	tftest.Expect(t, c.Plan(), "No changes")
	c.Apply("-destroy")
}

const endsAccess = "would lose their access"

// fromSNSTopics is an access policy that lets SNS topics send to any queue.
func fromSNSTopics(names ...string) string {
	var statements []string
	for _, name := range names {
		statements = append(statements, `{"Effect":"Allow","Principal":{"Service":"sns.amazonaws.com"},`+
			`"Action":"sqs:SendMessage","Resource":"*","Condition":{"ArnEquals":{"aws:SourceArn":"`+snsARN+name+`"}}}`)
	}
	return `{"Version":"2012-10-17","Statement":[` + strings.Join(statements, ",") + `]}`
}

const snsARN = "arn:aws:sns:eu-west-1:000000000000:"

func TestSQSFirstPolicyKeepsSenders(t *testing.T) {
	b := setupSQS(t)
	queues := []string{b.topic, b.name("-dlq"), b.name("-parked")}
	expect := func(policy string) {
		t.Helper()
		for _, queue := range queues {
			if got := b.live(queue)["Policy"]; got != policy {
				t.Errorf("queue %s has the policy %s, want %s", queue, got, policy)
			}
		}
	}
	onAllQueues := func(lines string) string {
		return b.config(strings.ReplaceAll(sqsOrders(""), `"orders" {`, `"orders" {`+"\n"+lines))
	}

	c := b.commandLine(onAllQueues(""))
	c.Apply()
	theirs := fromSNSTopics("billing")
	for _, queue := range queues {
		b.set(queue, map[string]string{"Policy": theirs})
	}

	ours := tftest.Quote(fromSNSTopics("shipping"))
	c.Configure(onAllQueues("policy = " + ours))
	refusal := c.PlanFails()
	for _, queue := range queues[1:] { // Terraform does not plan the topic after these have failed
		tftest.Expect(t, refusal, strconv.Quote(queue)+" "+endsAccess, snsARN+"billing", "acknowledge_warnings")
	}

	// Only the apply knows this policy.
	c.Configure(onAllQueues("policy = terraform_data.policy.output") +
		`resource "terraform_data" "policy" { input = ` + ours + " }\n")
	out, err := c.Try("apply", "-auto-approve", "-no-color", "-input=false")
	if err == nil {
		t.Error("the apply has succeeded")
	}
	tftest.Expect(t, out, "Apply refuses", "no longer allow messages from", snsARN+"billing")
	expect(theirs)

	both := fromSNSTopics("shipping", "billing")
	c.Configure(onAllQueues("policy = " + tftest.Quote(both)))
	tftest.ExpectNot(t, c.Apply(), "Warning")
	expect(both)

	// From now on, the plan shows what an edit removes.
	c.Configure(onAllQueues("policy = " + ours))
	c.Apply()
	expect(fromSNSTopics("shipping"))
}

func TestSQSFirstPolicyOfAWorkQueue(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsOrders("")))
	c.Apply()
	ours := "policy = " + tftest.Quote(fromSNSTopics("shipping"))

	// The other stack attaches its policy between the plan and the apply.
	c.Configure(b.config(sqsOrders(ours)))
	c.Plan("-out=saved")
	b.set(b.topic, map[string]string{"Policy": fromSNSTopics("billing")})
	out, _ := c.Try("apply", "-no-color", "-input=false", "saved")
	tftest.Expect(t, out, "Could not update the topic", snsARN+"billing")

	adopting := b.commandLine(b.config(strings.ReplaceAll(sqsOrders(ours), `"orders" {`,
		`"orders" {`+"\nadopt_existing = true")))
	tftest.Expect(t, adopting.PlanFails(), endsAccess, snsARN+"billing")

	// An acknowledgement covers only the sender that it names.
	acknowledging := func(name string) string {
		return b.config(sqsOrders(ours + "\n" + `acknowledge_warnings = ["policy-removes-sender:` + snsARN + name + `"]`))
	}
	c.Configure(acknowledging("other"))
	tftest.Expect(t, c.PlanFails(), `"policy-removes-sender:`+snsARN+`billing"`)
	c.Configure(acknowledging("billing"))
	c.Apply()
	if got := b.live(b.topic)["Policy"]; got != fromSNSTopics("shipping") {
		t.Errorf("the policy is %s", got)
	}
}

// TestSQSSharedDeadLetterQueue: several topics can have one dead-letter queue, and who may redrive there can be left to others.
func TestSQSSharedDeadLetterQueue(t *testing.T) {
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
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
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
	c.Configure(with(`source_queue = "TOPIC-pay"`))
	tftest.Expect(t, c.PlanFails(), "would refuse dead letters from other queues", b.service.QueueARN(b.name("-mail")), "does not allow")
	c.Configure(with(`allowed_sources = "all"`))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed")
	lets("-pay", "-mail", "-other")
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(with(`allowed_sources = "unmanaged"`))
	c.Apply()
	b.set(b.name("-failed"), map[string]string{"RedriveAllowPolicy": `{"redrivePermission":"byQueue","sourceQueueArns":["` + b.service.QueueARN(b.name("-pay")) + `"]}`})
	tftest.Expect(t, c.Plan(), "No changes")
	lets("-pay")
	c.Apply("-destroy")
}

func TestSQSPlanWarnsOfKeysThatPoliciesLack(t *testing.T) {
	b := setupSQS(t)
	config := func(key, more string) string {
		return b.config(`
resource "terraform_data" "key" { input = "` + key + `" }
resource "redeliver_sqs_dead_letter_queue" "orders" {
  topic   = "TOPIC"
  kms_key = terraform_data.key.output
}
resource "redeliver_sqs_topic" "orders" {
  name              = "TOPIC"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
` + more + "\n}\n")
	}
	const lacks, old = "will lack the key", "still need the old key"
	c := b.commandLine(config("alias/one", ""))
	tftest.Expect(t, c.Apply(), lacks, "dead_letter_kms_key")
	tftest.ExpectNot(t, c.Plan(), lacks, old)
	c.Configure(config("alias/two", "dead_letter_kms_key = redeliver_sqs_dead_letter_queue.orders.kms_key"))
	plan := c.Plan()
	tftest.Expect(t, plan, old)
	tftest.ExpectNot(t, plan, lacks)
}

func TestSQSMoveWarnsOfItsIDAndOfDroppedTags(t *testing.T) {
	for _, to := range []string{"redeliver_sqs_topic", "redeliver_sqs_dead_letter_queue"} {
		t.Run(to, func(t *testing.T) { checkMoveWarnings(t, to) })
	}
}

func checkMoveWarnings(t *testing.T, to string) {
	t.Helper()
	b := setupSQS(t)
	name := b.name(".fifo")
	_, err := b.client.CreateQueue(t.Context(), &sqs.CreateQueueInput{
		QueueName: &name, Attributes: map[string]string{"FifoQueue": "true"}, Tags: map[string]string{"team": "shop"},
	})
	if err != nil {
		t.Fatal(err)
	}
	b.set(name, map[string]string{"Policy": b.sendFrom("sns.amazonaws.com")})
	values, nameKey := map[string]any{"topic": b.topic, "name": name, "fifo": true, "convention": "custom"}, "name"
	if to == "redeliver_sqs_topic" {
		values, nameKey = map[string]any{"name": b.topic, "fifo": true, "allow_message_loss": true}, "queue_name"
	}
	p := b.protocol()
	moved, err := p.Server.MoveResourceState(t.Context(), &tfprotov6.MoveResourceStateRequest{
		SourceProviderAddress: "registry.terraform.io/hashicorp/aws", SourceTypeName: "aws_sqs_queue", TargetTypeName: to,
		SourceState: &tfprotov6.RawState{JSON: fmt.Appendf(nil, `{"arn":%q}`, b.service.QueueARN(name))},
	})
	if err != nil {
		t.Fatal(err)
	}
	if got := p.Read(to, moved.TargetState, moved.TargetIdentity, moved.TargetPrivate).State[nameKey]; got != name {
		t.Errorf("%s is %v, want %s", nameKey, got, name)
	}
	read, err := p.Server.ReadResource(t.Context(), &tfprotov6.ReadResourceRequest{
		TypeName: to, CurrentState: moved.TargetState, CurrentIdentity: moved.TargetIdentity, Private: moved.TargetPrivate,
	})
	if err != nil {
		t.Fatal(err)
	}
	plan := func(tag string) (text string) {
		values["tags"] = map[string]tftypes.Value{tag: tftypes.NewValue(tftypes.String, "shop")}
		config := p.Value(p.ResourceType(to), values)
		got, err := p.Server.PlanResourceChange(t.Context(), &tfprotov6.PlanResourceChangeRequest{
			TypeName: to, PriorState: read.NewState, PriorPrivate: read.Private, PriorIdentity: read.NewIdentity,
			Config: config, ProposedNewState: config,
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, d := range got.Diagnostics {
			text += d.Summary + " " + d.Detail
		}
		return text
	}
	tftest.Expect(t, plan("other"), "X.url", "loses tags", `"team"`)
	tftest.ExpectNot(t, plan("team"), "loses tags")
	if text := plan("team"); strings.Count(text, "X.url") != 1 {
		t.Errorf("want the advice once: %s", text)
	}
}

func TestSQSPolicyIsSentAsWritten(t *testing.T) {
	const (
		deny = `{"Effect":"Deny","Principal":"*","Action":"SQS:*","Resource":"*",` +
			`"Condition":{"Bool":{"aws:SecureTransport":false}}}`
		allow = `{"Effect":"Allow","Principal":{"Service":"sns.amazonaws.com"},"Action":"sqs:SendMessage",` +
			`"Resource":"*"}`

		written   = `{"Version":"2012-10-17","Statement":[` + deny + "," + allow + `]}`
		reordered = `{"Statement":[` + allow + "," + deny + `],"Version":"2012-10-17"}`
	)
	b := setupSQS(t)
	queues := []string{b.topic, b.name("-dlq"), b.name("-parked")}
	config := func(policy string) string {
		return b.config(strings.ReplaceAll(sqsOrders(""), `"orders" {`, `"orders" {`+"\npolicy = "+tftest.Quote(policy)))
	}
	set := func(policy string) {
		for _, queue := range queues {
			b.set(queue, map[string]string{"Policy": policy})
		}
	}
	expect := func(policy string) {
		t.Helper()
		for _, queue := range queues {
			if got := b.live(queue)["Policy"]; got != policy {
				t.Errorf("queue %s has the policy %s, want %s", queue, got, policy)
			}
		}
	}

	c := b.commandLine(config(written))
	c.Apply()
	expect(written)

	set(reordered)
	tftest.Expect(t, c.Plan("-refresh-only", "-detailed-exitcode"), "No changes")

	// Drift shows in its author's spelling, and another spelling is no further drift.
	drifted := strings.NewReplacer("sns.", "events.")
	set(drifted.Replace(written))
	c.Apply("-refresh-only")
	if n := strings.Count(c.Read("terraform.tfstate"), strconv.Quote(drifted.Replace(written))); n != len(queues) {
		t.Errorf("the state has the drifted policy %d times, want %d", n, len(queues))
	}
	set(drifted.Replace(reordered))
	tftest.Expect(t, c.Plan("-refresh-only", "-detailed-exitcode"), "No changes")
	c.Apply()
	expect(written)

	// Earlier releases sent the canonical form.
	set(b.live(b.topic).Managed()["Policy"])
	c.Configure(config(reordered))
	tftest.Expect(t, c.Plan(), "No changes")

	// A renamed queue gets the configuration's spelling, although the state has another.
	b.topic += "2"
	queues = []string{b.topic, b.name("-dlq"), b.name("-parked")}
	c.Configure(config(reordered))
	c.Apply()
	expect(reordered)
}
