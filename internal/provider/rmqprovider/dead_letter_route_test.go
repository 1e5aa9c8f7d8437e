package rmqprovider_test

import (
	"fmt"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// jobs moves in a queue whose route to its dead-letter queue is accepted as it is; more goes into the topic.
func jobs(vhost, more string) string {
	return fmt.Sprintf(`
import {
  to = redeliver_rabbitmq_dead_letter_queue.jobs
  id = "%[1]s/jobs?name=jobs_error"
}
import {
  to = redeliver_rabbitmq_topic.jobs
  id = "%[1]s/jobs"
}
resource "redeliver_rabbitmq_dead_letter_queue" "jobs" {
  topic            = "jobs"
  name             = "jobs_error"
  ignore_arguments = ["x-delivery-limit"]
}
resource "redeliver_rabbitmq_topic" "jobs" {
  name              = "jobs"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.jobs.name
  retry             = { delays = ["5s"] }
  ignore_arguments  = ["x-dead-letter-exchange", "x-dead-letter-routing-key", "x-dead-letter-strategy", "x-overflow", "x-delivery-limit"]
  %[2]s
}
`, vhost, more)
}

// rejectOne publishes a message to a queue by its name and rejects it.
func (b *bundle) rejectOne(queue string) {
	b.t.Helper()
	b.publish(queue, 1)
	ch := rmqtest.Channel(b.t, b.broker, b.vhost)
	var d amqp091.Delivery
	testkit.WaitFor(b.t, func() (bool, string) {
		got, ok, err := ch.Get(queue, false)
		d = got
		return ok && err == nil, fmt.Sprint(err)
	})
	if err := d.Reject(false); err != nil {
		b.t.Fatal(err)
	}
}

// TestDeadLettersThatReachNoQueueAreRefused: what ignore_arguments accepts still has to lead to the dead-letter queue.
func TestDeadLettersThatReachNoQueueAreRefused(t *testing.T) {
	b := setup(t)
	quorum := map[string]any{"x-queue-type": "quorum"}
	for _, queue := range []string{"jobs", "jobs_error"} {
		b.request("PUT", "queues/%s/"+queue, map[string]any{"durable": true, "arguments": quorum})
	}
	c := b.commandLine(b.provider + jobs(b.vhost, ""))
	tftest.Expect(t, c.PlanFails(), `Error: Dead letters of queue "jobs" are lost`, `do not reach queue "jobs_error"`, "has no dead-letter exchange", "ignore_arguments", "allow_message_loss = true")
	c.Configure(b.provider + jobs(b.vhost, "allow_message_loss = true"))
	tftest.Expect(t, c.Plan(), "2 to import, 0 to add")

	// A policy can lead them there, and nowhere.
	c.Configure(b.provider + jobs(b.vhost, ""))
	definition := map[string]any{"dead-letter-exchange": "dead", "dead-letter-routing-key": "gone"}
	policy := func() {
		b.request("PUT", "policies/%s/jobs", map[string]any{"pattern": "^jobs$", "apply-to": "queues", "definition": definition})
	}
	policy()
	tftest.Expect(t, c.PlanFails(), "are lost", `exchange "dead" with the routing key "gone"`, "routes to no queue")
	b.request("PUT", "exchanges/%s/dead", map[string]any{"type": "x-consistent-hash", "durable": true})
	b.request("POST", "bindings/%s/e/dead/q/jobs_error", map[string]any{"routing_key": "1"})
	tftest.Expect(t, c.Plan(), `Warning: Dead letters of queue "jobs" may be lost`, `exchange "dead" is of type "x-consistent-hash"`, `"dead_letter_route"`)
	definition["dead-letter-exchange"], definition["dead-letter-routing-key"] = "", "jobs_error"
	policy()
	tftest.ExpectNot(t, c.Plan(), "be lost")
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	b.rejectOne("jobs")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "jobs_error", 1)
}

// TestDeadLettersThroughAFanoutExchange is the route of the guide about moving in.
func TestDeadLettersThroughAFanoutExchange(t *testing.T) {
	b := setup(t)
	b.request("PUT", "exchanges/%s/dead", map[string]any{"type": "fanout", "durable": true})
	b.request("PUT", "queues/%s/jobs", map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": "quorum", "x-dead-letter-exchange": "dead"}})
	b.request("PUT", "queues/%s/jobs_error", map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": "quorum"}})
	c := b.commandLine(b.provider + jobs(b.vhost, ""))
	tftest.Expect(t, c.PlanFails(), "are lost", `exchange "dead" with the messages' original routing keys`, "routes to no queue")
	// A binding that this very run makes counts as soon as it is planned first.
	binding := `
resource "redeliver_rabbitmq_binding" "dead" {
  source      = "dead"
  destination = redeliver_rabbitmq_dead_letter_queue.jobs.name
}
`
	c.Configure(b.provider + jobs(b.vhost, "depends_on = [redeliver_rabbitmq_binding.dead]") + binding)
	tftest.Expect(t, c.Apply(), "2 imported, 1 added")
	tftest.Expect(t, c.Plan(), "No changes")
	b.rejectOne("jobs")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "jobs_error", 1)
}

// TestHoldQueuesThatLeadNowhereAreRefused: what waits there comes home, or is accepted to be lost.
func TestHoldQueuesThatLeadNowhereAreRefused(t *testing.T) {
	b := setup(t)
	ladder := func(more string) string {
		return b.provider + losing(`
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["5s"]
  `+more+`
}
`)
	}
	c := b.commandLine(ladder(""))
	c.Apply()
	b.remake("orders-hold-5s", map[string]any{"x-queue-type": "quorum", "x-message-ttl": 5000, "x-overflow": "reject-publish"})
	b.request("POST", "bindings/%s/e/orders-retry/q/orders-hold-5s", map[string]any{"routing_key": "orders-hold-5s"})
	ignore := `ignore_arguments = ["x-dead-letter-exchange", "x-dead-letter-routing-key", "x-dead-letter-strategy"]`
	c.Configure(ladder(ignore))
	tftest.Expect(t, c.PlanFails(), `Error: Messages of hold queue "orders-hold-5s" are lost`, `do not reach queue "orders"`, "allow_message_loss = true")
	c.Configure(ladder(ignore + "\n  allow_message_loss = true"))
	tftest.Expect(t, c.Plan(), "0 to add, 1 to change, 0 to destroy")
}
