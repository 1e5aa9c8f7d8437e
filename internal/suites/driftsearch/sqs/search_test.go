// Package sqs_test is the drift search on the fake of Amazon SQS. The fake enforces neither access policies, nor
// redrive-allow policies, nor KMS keys, so their effects are not proved.
package sqs_test

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/service/sqs/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/sqstest/fake"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

func TestDrift(t *testing.T) {
	var settings []string
	for _, name := range types.QueueAttributeNameAll.Values() {
		settings = append(settings, string(name))
	}

	const readOnly = "it cannot be set"
	driftsearch.Run(t, driftsearch.Driver[*broker]{
		Name: "sqs", Open: open, Resources: withAllQueues(viaRedrive), Settings: settings, Sample: 20,
		Changes: slices.Concat(workChanges(), optionChanges(), failureQueueChanges(), policyChanges(), slowChanges()),
		Exempt: map[string]string{
			"All": readOnly, "QueueArn": readOnly, "CreatedTimestamp": readOnly, "LastModifiedTimestamp": readOnly,
			"ApproximateNumberOfMessages": readOnly, "ApproximateNumberOfMessagesDelayed": readOnly,
			"ApproximateNumberOfMessagesNotVisible": readOnly, "FifoQueue": "it follows from the queue's name",
		},
	})
}

func topicWith(lines ...string) string {
	return `
resource "redeliver_sqs_topic" "NAME" {
  name  = "NAME"
  retry = { delays = ["5s"] }
  ` + strings.Join(lines, "\n") + "\n}"
}

func withAllQueues(line string) string {
	return `
resource "redeliver_sqs_dead_letter_queue" "NAME" { topic = "NAME" }
resource "redeliver_sqs_parked_queue" "NAME" { topic = "NAME" }` + topicWith(line,
		"dead_letter_queue = redeliver_sqs_dead_letter_queue.NAME.name",
		"parked_queue = redeliver_sqs_parked_queue.NAME.name")
}

const (
	viaSend    = `dead_letter_via = "send"`
	viaRedrive = `dead_letter_via = "redrive"`
	fourDays   = `retention = "4d"`
	retention  = "MessageRetentionPeriod"
	denyAll    = `{"redrivePermission":"denyAll"}`
)

// imported moves a change to a custom topic that was imported, and whose other queues are managed elsewhere.
func imported(c change, lines ...string) change {
	lines = append(lines, `convention = "custom"`, `dead_letter_queue = "NAME-dlq"`, `parked_queue = "NAME-parked"`)
	id := fake.QueueARN("NAME") + "?convention=custom"

	receives := 11
	if slices.Contains(lines, viaSend) {
		receives = 50
	}

	c.Name = "imported, " + c.Name
	c.Resources = topicWith(lines...) + fmt.Sprintf("\nimport {\nto = redeliver_sqs_topic.NAME\nid = %q\n}", id)
	c.Prepare = steps(create(work), create(dead), create(parked), set(work, "RedrivePolicy", redrive(dead, receives)))
	return c
}

func redrive(queue string, count int) string {
	return fmt.Sprintf(`{"deadLetterTargetArn":%q,"maxReceiveCount":%d}`, fake.QueueARN("NAME"+queue), count)
}

func policy(effect, action, more string) string {
	const format = `{"Statement":[{"Effect":%q,"Principal":"*","Action":"sqs:%s","Resource":"*"%s}]}`
	return fmt.Sprintf(format, effect, action, more)
}

// managed sets an attribute that the configuration owns.
func managed(queue, key, value, effect string, proofs ...step) change {
	c := change{
		Name: fmt.Sprintf("%s of queue%s, %s", key, queue, effect), Settings: []string{key}, Kind: drift.KindManaged,
		Effect: effect, Make: steps(create(other), set(queue, key, value)),
	}
	if len(proofs) > 0 {
		c.Prove = steps(proofs...)
	}
	return c
}

func workChanges() []change {
	longer := managed(work, retention, "432000", "5d after it was sent")
	longer.Refusal = `set retention = "5d"`
	longer.Resources = withAllQueues(fourDays)
	longer.Follow = configure(fourDays, `retention = "5d"`)

	// Messages in flight look like consumers that keep up, but without a redrive policy they can have any age.
	circling := longer
	circling.Name = "longer retention without a redrive policy"
	circling.Make = steps(longer.Make, set(work, "RedrivePolicy", ""), set(work, "VisibilityTimeout", "3600"),
		delivers(work, filled))

	changes := []change{longer, circling, managed(work, "RedriveAllowPolicy", denyAll, "from no queue")}
	for _, c := range []change{
		managed(work, "VisibilityTimeout", "0", "received again after 0s", delivers(work, filled), delivers(work, filled)),
		managed(work, retention, "3600", "1h after it was sent"),
		managed(work, "DelaySeconds", "900", "delayed by 15m", accepts(work), delivers(work, filled)),
		managed(work, "ReceiveMessageWaitTimeSeconds", "1", "waits 1s", delivers(work, filled)),
		managed(work, "MaximumMessageSize", "1024", "refuses larger", refuses(work, 2000)),
		managed(work, "SqsManagedSseEnabled", "false", "not encrypted"),
		managed(work, "KmsMasterKeyId", "alias/other", "need permission"),
		managed(work, "RedrivePolicy", redrive(dead, 2), "after 2 receives instead of 11", fail(work, 3), holds(work, 0)),
		managed(work, "RedrivePolicy", redrive(other, 11), `-other" after 11`, fail(work, 12), holds(other, filled)),
		managed(work, "RedrivePolicy", "", "until its retention ends", fail(work, 12), holds(work, filled)),
	} {
		changes = append(changes, c, imported(c))
	}
	return changes
}

// optionChanges change the attributes that only some topics have.
func optionChanges() []change {
	with := func(lines string, c change) change {
		c.Resources = topicWith("allow_message_loss = true", lines)
		return c
	}
	const isFIFO = "fifo = true\n"

	ownPolicy := with("policy = "+tftest.Quote(policy("Allow", "SendMessage", "")),
		managed(work, "Policy", policy("Deny", "SendMessage", ""), "SendMessage to everyone"))
	ownPolicy.Verify = driftsearch.Warns

	// A manifest has no access policy.
	removedPolicy := with("policy = "+tftest.Quote(policy("Allow", "SendMessage", "")),
		managed(work, "Policy", "", "no longer allows sqs:SendMessage"))
	removedPolicy.Verify = driftsearch.Passes
	removedPolicy.VerifyEffect = `"status":"present"`

	return []change{
		ownPolicy, removedPolicy,
		with(`kms_key = "alias/k"`, managed(work, "KmsDataKeyReusePeriodSeconds", "60", "reused for 1m")),
		with("", managed(work, "RedrivePolicy", redrive(other, 1), "after 1 receive", fail(work, 2), holds(other, filled))),
		with(isFIFO, managed(fifo, "ContentBasedDeduplication", "true", "drops",
			accepts(fifo), accepts(fifo), holds(fifo, filled+1))),
		with(isFIFO+"content_based_deduplication = true",
			managed(fifo, "ContentBasedDeduplication", "false", "without a deduplication id", refuses(fifo, 1))),
		with(isFIFO, managed(fifo, "DeduplicationScope", "messageGroup", "per messageGroup")),
		with(isFIFO+`deduplication_scope = "messageGroup"`,
			managed(fifo, "FifoThroughputLimit", "perMessageGroupId", "perMessageGroupId instead")),
	}
}

// failureQueueChanges make each change on a queue of the configuration, and on one that is managed elsewhere.
func failureQueueChanges() []change {
	var changes []change
	add := func(own change, ownVerdict, foreignVerdict driftsearch.Verdict, fix step) {
		own.Resources = cmp.Or(own.Resources, withAllQueues(""))
		own.Verify = ownVerdict

		foreign := imported(own, viaSend)
		foreign.Kind = drift.KindHazard
		foreign.Verify = foreignVerdict
		foreign.Follow = fix
		if foreignVerdict == driftsearch.Passes {
			foreign.Kind = drift.KindTolerated
		}
		changes = append(changes, own, foreign)
	}
	const passes, warns, fails = driftsearch.Passes, driftsearch.Warns, driftsearch.Fails

	for _, q := range []string{dead, parked} {
		add(managed(q, "MaximumMessageSize", "1024", "SQS refuses", refuses(q, 2000)),
			warns, warns, set(q, "MaximumMessageSize", "1048576"))
		add(managed(q, "RedrivePolicy", redrive(other, 1), "after 1 receive", fail(q, 2), holds(q, 0)),
			warns, warns, set(q, "RedrivePolicy", ""))
		add(managed(q, "KmsMasterKeyId", "alias/other", "key alias/other"), warns, warns, set(q, "KmsMasterKeyId", ""))
		add(managed(q, "DelaySeconds", "900", "15m", accepts(q), holds(q, filled+1)), passes, passes, nil)

		longEnough := managed(q, retention, "432000", "5d")
		longEnough.Resources = withAllQueues(fourDays)
		add(longEnough, passes, passes, nil)
	}

	add(managed(dead, retention, "3600", "delete"), fails, warns, set(dead, retention, "1209600"))
	add(managed(parked, retention, "3600", "delete"), warns, warns, set(parked, retention, "1209600"))
	add(managed(dead, "RedriveAllowPolicy", denyAll, "messages"), fails, fails, set(dead, "RedriveAllowPolicy", ""))
	return changes
}

// policyChanges attach an access policy to a queue that has none configured.
func policyChanges() []change {
	var changes []change
	add := func(kind drift.Kind, queue, document, effect string) {
		c := managed(queue, "Policy", document, effect)
		c.Kind = kind
		changes = append(changes, c, imported(c))
	}

	for _, queue := range []string{work, dead, parked} {
		add(drift.KindHazard, queue, policy("Deny", "SendMessage", ""), "refuses the messages")
		add(drift.KindHazard, queue, policy("Deny", "Receive*", ""), "receive nothing")
	}
	add(drift.KindHazard, work, policy("Deny", "DeleteMessage", ""), "delivered again")
	add(drift.KindHazard, work, policy("Deny", "ChangeMessageVisibility", ""), "delivered twice")

	const withoutTLS = `,"Condition":{"Bool":{"aws:SecureTransport":"false"}}`
	add(drift.KindTolerated, work, policy("Deny", "*", withoutTLS), "under a condition")
	add(drift.KindTolerated, work, policy("Allow", "SendMessage", ""), "allows sqs:SendMessage")
	add(drift.KindTolerated, dead, policy("Deny", "PurgeQueue", ""), "denies sqs:PurgeQueue")

	account := strings.Split(fake.QueueARN("NAME"), ":")[4]
	denyTo := func(principal string) string {
		return strings.Replace(policy("Deny", "ReceiveMessage", ""), `"*"`, `{"AWS":"`+principal+`"}`, 1)
	}
	add(drift.KindTolerated, work, denyTo("arn:aws:iam::"+account+":role/people"), "stops messages only if")
	add(drift.KindHazard, work, denyTo(account), "Consumers receive nothing")
	return changes
}

// slowChanges wait a minute, for a retention or until a deleted queue's name is free.
func slowChanges() []change {
	deleted := func(queue string, proof step) change {
		return change{
			Name: "deleted queue" + queue, Kind: drift.KindManaged, Effect: "are lost", VerifyEffect: "missing",
			Verify: driftsearch.Fails, Make: remove(queue), Prove: proof,
		}
	}
	foreign := imported(deleted(dead, nil))
	foreign.Kind = drift.KindHazard
	foreign.Follow = create(dead)

	changes := []change{
		deleted(work, refuses(work, 1)),
		deleted(parked, refuses(parked, 1)),
		deleted(dead, steps(fail(work, 12), holds(work, filled))),
		foreign,
		managed(work, retention, "60", "silently delete", expires(work)),
		managed(dead, retention, "60", "silently delete", expires(dead), fail(work, 12), holds(work, 0), holds(dead, 0)),
	}
	for i := range changes {
		changes[i].Workspace = "slow"
	}
	return changes
}
