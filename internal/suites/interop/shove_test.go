package interop_test

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

const (
	// shoveExhausted is all that shove records of a failure, because its handlers return no error.
	shoveExhausted = "max_retries_exceeded"
	shoveRetry     = `retry = { max_retries = 3, delays = ["1s", "2s"], jitter = 0 }`
	shoveLadder    = `
resource "redeliver_rabbitmq_hold_ladder" "q" {
  topic      = local.topic
  convention = "shove"
  delays     = ["1s", "2s"]
}`
)

// shoveTopic is a topic with a dead-letter queue on a broker.
func shoveTopic(broker string, attributes ...string) string {
	return fmt.Sprintf(`
resource "redeliver_%[1]s_dead_letter_queue" "q" {
  topic      = local.topic
  convention = "shove"
}
resource "redeliver_%[1]s_topic" "q" {
  name              = local.topic
  convention        = "shove"
  dead_letter_queue = redeliver_%[1]s_dead_letter_queue.q.name
  %[2]s
}
output "manifest" { value = redeliver_%[1]s_topic.q.manifest }
`, broker, strings.Join(attributes, "\n"))
}

// onSNS is SQS for a program that also creates an SNS topic.
func onSNS(t *testing.T) broker {
	t.Helper()
	b := onSQS(t)
	b.env = append(b.env, "AWS_ENDPOINT_URL_SNS="+b.url)
	return b
}

// TestShove gives each message four attempts. On RabbitMQ and SQS, shove rejects the last delivery without an attempt,
// so it needs one more retry there. Our consumer shares a count header with it only on RabbitMQ.
func TestShove(t *testing.T) {
	parallel(t)
	nats := library{broker: onNATS, resources: shoveTopic("nats", shoveRetry), summary: shoveExhausted}
	// A consumer group writes three times its handler timeout, and its number of consumers.
	group := nats
	group.resources = shoveTopic("nats", shoveRetry, `ack_wait = "90s"`, "max_ack_pending = 1")
	for arguments, l := range map[string]library{
		"rabbitmq 4": {
			broker: onRabbitMQ, summary: "rejected", alternating: [2]int{4, 4},
			resources: shoveLadder + shoveTopic("rabbitmq", "hold_queues = redeliver_rabbitmq_hold_ladder.q.queues",
				`retry = { max_retries = 3, strategy = "republish" }`),
		},
		"nats 3":          nats,
		"nats 3 external": nats,
		"nats 3 group":    group,
		"redis 3":         {broker: onRedis, resources: shoveTopic("redis", shoveRetry), summary: shoveExhausted},
		"kafka 3":         {broker: onKafka, resources: shoveTopic("kafka", shoveRetry), summary: shoveExhausted},
		// The summary has no cause, because the emulator does not say that it has redriven a message.
		"sqs 4": {
			broker:    onSNS,
			resources: shoveTopic("sqs", `retry = { max_retries = 9, delays = ["1s", "2s"], jitter = 0 }`),
		},
	} {
		t.Run(arguments, func(t *testing.T) {
			t.Parallel()
			words := strings.Fields(arguments)
			l.program = rust(t, "shove", words...)
			l.delays = []time.Duration{time.Second, 2 * time.Second, 2 * time.Second}
			check(t, l)
			if kind := words[0]; len(words) == 2 {
				t.Run("by name", func(t *testing.T) { l.checkByName(t, kind, "-dlq") })
			}
		})
	}
}

func TestShoveNeedsItsRedrivePolicy(t *testing.T) {
	parallel(t)
	program := rust(t, "shove", "sqs", "4")
	w := apply(t, onSNS(t), shoveTopic("sqs", shoveRetry))
	if plan := w.terraform("plan"); !strings.Contains(plan, "shove declares another redrive policy") {
		t.Errorf("the plan has no warning:\n%s", plan)
	}
	_, err := w.try(program[0], program[1:]...)
	if err == nil || !strings.Contains(err.Error(), "failed to create SQS queue") {
		t.Errorf("want a refused declaration, got %v", err)
	}
}

// With an external stream, both consumers count the server's deliveries. They run side by side here, because a stop
// would cost a delivery.
func TestShoveBesideOursOnNATS(t *testing.T) {
	parallel(t)
	program := rust(t, "shove", "nats", "3", "external")
	w := apply(t, onNATS(t), shoveTopic("nats", shoveRetry))
	consumers := [2]*consumer{w.startProgram(program), w.startOurs()}
	for round := 1; round <= 20; round++ {
		id := fmt.Sprint("m", round)
		w.publish(id)
		var attempts [2]int
		for deadline := time.Now().Add(patience); w.summary().Matched < round; {
			who, got := 0, ""
			select {
			case got = <-consumers[0].attempts:
			case got = <-consumers[1].attempts:
				who = 1
			case <-time.After(time.Second):
			}
			if got == id {
				attempts[who]++
				consumers[who].answer(failure)
			} else if got != "" || time.Now().After(deadline) {
				t.Fatalf("message %s is not dead-lettered after the attempts %v; a handler got %q", id, attempts, got)
			}
		}
		if attempts[0]+attempts[1] != 4 {
			t.Fatalf("message %s got the attempts %v, want 4 in all", id, attempts)
		}
		if attempts[0] > 0 && attempts[1] > 0 {
			return
		}
	}
	t.Error("no message reached both consumers")
}
