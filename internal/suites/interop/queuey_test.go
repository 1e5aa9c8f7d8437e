package interop_test

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// queuey counts in its envelope and not in a header, so it cannot alternate with our consumer.
func TestQueuey(t *testing.T) {
	parallel(t)
	program := rust(t, "queuey")
	l := library{
		broker: onRabbitMQ, program: program, delays: []time.Duration{time.Second, 2 * time.Second}, summary: failure,
		resources: `
resource "redeliver_rabbitmq_dead_letter_queue" "q" {
  topic      = local.topic
  convention = "queuey"
}
resource "redeliver_rabbitmq_topic" "q" {
  name              = local.topic
  convention        = "queuey"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.q.name
  retry             = { max_retries = 2, delays = ["1s", "2s"] }
}
output "manifest" { value = redeliver_rabbitmq_topic.q.manifest }`,
		publish: func(w *workspace, id string) {
			_, err := w.try(program[0], id)
			testkit.Must(w.t, err)
		},
	}
	check(t, l)
	t.Run("by name", func(t *testing.T) { l.checkByName(t, "rabbitmq", ".dead") })
}
