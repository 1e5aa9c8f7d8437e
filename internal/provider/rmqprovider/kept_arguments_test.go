package rmqprovider_test

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// TestReplacementKeepsIgnoredArguments: what ignore_arguments accepts on a queue the queue that replaces it has too.
func TestReplacementKeepsIgnoredArguments(t *testing.T) {
	b := setup(t)
	const ignore = `ignore_arguments = ["x-max-length", "x-overflow"]`
	config := func(more string) string {
		return b.provider + losing(`
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic = "orders"
  `+ignore+`
}
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["5s"]
  `+ignore+`
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.orders.queues
  `+ignore+"\n"+more+`
}
`)
	}
	c := b.commandLine(config(""))
	c.Apply()
	queues := []string{"orders", "orders-dlq", "orders-hold-5s"}
	change := func() {
		for i, queue := range queues {
			arguments := b.argumentsOf(queue)
			arguments["x-max-length"], arguments["x-made-up"] = 100_000+i, "1"
			b.remake(queue, arguments)
		}
	}
	kept := func(how string) {
		t.Helper()
		for i, queue := range queues {
			arguments := b.argumentsOf(queue)
			if arguments["x-max-length"] != float64(100_000+i) || arguments["x-made-up"] != nil {
				t.Errorf("%s: queue %q has %v", how, queue, arguments)
			}
		}
		tftest.Expect(t, c.Plan(), "No changes")
	}
	change()
	out := c.Apply()
	tftest.Expect(t, out, `- "x-made-up"`, "0 added, 3 changed, 0 destroyed")
	if strings.Contains(out, `- "x-max-length"`) {
		t.Errorf("the plan takes x-max-length away:\n%s", out)
	}
	kept("recreated")

	// The same while something else of the queue is not known yet.
	change()
	c.Configure(config("delivery_limit = terraform_data.limit.output") + pending("limit", "100"))
	c.Apply()
	kept("recreated with unknown arguments")

	c.Apply("-replace=redeliver_rabbitmq_topic.orders")
	kept("replaced on request")
}
