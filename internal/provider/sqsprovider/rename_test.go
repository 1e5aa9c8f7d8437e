package sqsprovider_test

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// sqsPair is a topic and its dead-letter queue, which keep their messages. more goes into both.
func sqsPair(topic, more string) string {
	return `
resource "redeliver_sqs_dead_letter_queue" "orders" {
  topic = "` + topic + `"
  ` + more + `
}
resource "redeliver_sqs_topic" "orders" {
  name              = "` + topic + `"
  dead_letter_queue = redeliver_sqs_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
  ` + more + `
}
`
}

// exist checks which of the queues with these suffixes exist.
func (b *sqsBundle) exist(want bool, suffixes ...string) {
	b.t.Helper()
	for _, suffix := range suffixes {
		if got := b.live(b.name(suffix)) != nil; got != want {
			b.t.Errorf("queue %s exists: %t", b.name(suffix), got)
		}
	}
}

func TestSQSRenameKeepsTheOldQueues(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsPair("TOPIC", "")))
	c.Apply()
	c.Configure(b.config(sqsPair("TOPIC", "fifo = true")))
	tftest.Expect(t, c.Apply(), "is retired", "0 added, 2 changed, 0 destroyed")
	b.exist(true, "", "-dlq", ".fifo", "-dlq.fifo")
	b.send(b.topic) // a publisher with the old manifest
	tftest.Expect(t, c.Plan(), "No changes", "is retired", "about 1 message")
	tftest.Expect(t, c.PlanFails("-destroy"), "holds messages")

	// The way back needs no new queue, so it does not wait for a name.
	c.Configure(b.config(sqsPair("TOPIC", "delete_non_empty = true")))
	tftest.Expect(t, c.Apply(), "0 added, 2 changed, 0 destroyed")
	b.exist(false, ".fifo", "-dlq.fifo")
	if visible, _, _ := b.live(b.topic).Messages(); visible != 1 || len(b.tags(b.topic)) > 0 {
		t.Errorf("%d messages, and the tags %v", visible, b.tags(b.topic))
	}
}

// An apply that is killed after its writes leaves the state as it was before.
func TestSQSRenameResumesAfterAKill(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsPair("TOPIC", "")))
	c.Apply()
	for _, step := range [][2]string{{"TOPIC-a", "TOPIC-a"}, {"TOPIC-b", "TOPIC-a"}} {
		state := c.Read("terraform.tfstate")
		c.Configure(b.config(sqsPair(step[0], "")))
		c.Apply()
		c.Write("terraform.tfstate", state)
		c.Configure(b.config(sqsPair(step[1], "")))
		c.Apply()
		tftest.Expect(t, c.Plan(), "No changes")
	}
	c.Apply("-destroy")
	b.exist(false, "", "-dlq", "-a", "-a-dlq", "-b", "-b-dlq")
}

func TestSQSNamedConventionChangesInPlace(t *testing.T) {
	b := setupSQS(t)
	c := b.commandLine(b.config(sqsPair("TOPIC", "")))
	c.Apply()
	b.send(b.topic)
	c.Configure(b.config(sqsPair("TOPIC", `convention = "shove"`)))
	out := c.Apply()
	tftest.Expect(t, out, "0 added, 2 changed, 0 destroyed")
	tftest.ExpectNot(t, out, "is retired")
}

// The plan refuses an edit of a dead-letter queue that its topic's apply would refuse, whichever is planned first.
func TestSQSTopicNeedsItsDeadLetterQueue(t *testing.T) {
	b := setupSQS(t)
	literal := sqsTopic("orders", "TOPIC", `dead_letter_queue = "TOPIC-dlq"`)
	after := "\ndepends_on = [redeliver_sqs_topic.orders]"
	c := b.commandLine(b.config(sqsDeadLetters("") + literal))
	c.Apply()
	for config, want := range map[string]string{
		sqsDeadLetters(`source_queue = "other"`) + literal:       "does not allow",
		sqsDeadLetters(`source_queue = "other"`+after) + literal: "does not allow",
		sqsDeadLetters(`retention = "1d"`+after) + literal:       "keeps messages for 1d",
		literal:                         "is still in use",
		sqsTopic("orders", "TOPIC", ""): "in a second apply",
		sqsDeadLetters("") + literal + sqsTopic("mail", "TOPIC-mail", sqsRedriven): "does not allow",
	} {
		c.Configure(b.config(config))
		tftest.Expect(t, c.PlanFails(), want)
	}
}

const snsPolicy = `policy = jsonencode({ Statement = [{
  Effect = "Allow", Principal = { Service = "sns.amazonaws.com" }, Action = "sqs:SendMessage", Resource = "*"
}] })
`

func TestSQSManagedKeyBlocksServices(t *testing.T) {
	b := setupSQS(t)
	const key = `kms_key = "alias/aws/sqs"`
	c := b.commandLine(b.config(sqsTopic("orders", "TOPIC", snsPolicy+key)))
	tftest.Expect(t, c.PlanFails(), "sns.amazonaws.com", "cannot use the AWS managed key")

	// Another resource has attached the policy.
	c.Configure(b.config(sqsTopic("orders", "TOPIC", "")))
	c.Apply()
	b.set(b.topic, map[string]string{
		"Policy": `{"Version":"2012-10-17","Statement":[` +
			`{"Effect":"Allow","Principal":{"Service":"s3.amazonaws.com"},"Action":"sqs:SendMessage","Resource":"*"}]}`,
	})
	c.Configure(b.config(sqsTopic("orders", "TOPIC", key)))
	tftest.Expect(t, c.PlanFails(), "s3.amazonaws.com")
	b.set(b.topic, map[string]string{"KmsMasterKeyId": "alias/aws/sqs", "SqsManagedSseEnabled": "false"})
	tftest.Expect(t, c.Plan(), "s3.amazonaws.com")
}

// If IAM is scoped by tags, it denies reads until it knows a new queue's tags.
func TestSQSCreateIsNeverTainted(t *testing.T) {
	b := setupSQS(t)
	var denyFor, denyUntil atomic.Int64
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.HasSuffix(r.Header.Get("X-Amz-Target"), "CreateQueue") {
			denyUntil.Store(time.Now().UnixNano() + denyFor.Load())
		} else if time.Now().UnixNano() < denyUntil.Load() {
			w.WriteHeader(http.StatusForbidden)
			_, _ = w.Write([]byte(`{"__type":"com.amazon.coral.service#AccessDeniedException"}`))
			return
		}
		forwardTo(t, b.service.Endpoint()).ServeHTTP(w, r)
	}))
	t.Cleanup(front.Close)
	b.provider = b.blockAt(front.URL, "")
	denyFor.Store(int64(2 * time.Second))
	c := b.commandLine(b.config(sqsPair("TOPIC", "")))
	tftest.ExpectNot(t, c.Apply(), "lacks the IAM action")

	denyFor.Store(int64(time.Hour))
	c.Configure(b.config(sqsPair("TOPIC", "") + sqsTopic("slow", "TOPIC-slow", `timeouts = { create = "5s" }`)))
	tftest.Expect(t, c.Apply(), "was created, but", "1 added")
	denyUntil.Store(0)
	tftest.Expect(t, c.Plan(), "No changes")
}

// A literal name gives Terraform no order, and SQS blocks the dead-letter queue's name for a minute.
func TestSQSTopicWaitsForASlowDeadLetterQueue(t *testing.T) {
	b := setupSQS(t)
	b.create(b.name("-dlq"), nil)
	b.drop(b.name("-dlq"))
	b.commandLine(b.config(sqsDeadLetters("") + sqsTopic("orders", "TOPIC", `dead_letter_queue = "TOPIC-dlq"`))).Apply()
}
