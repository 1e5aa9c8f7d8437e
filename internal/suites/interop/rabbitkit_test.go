package interop_test

import (
	"fmt"
	"testing"
	"time"
)

var rabbitKit = pythonConsumer("rabbitkit")

const rabbitKitResources = `
resource "redeliver_rabbitmq_dead_letter_queue" "t" {
  convention      = "rabbitkit"
  topic           = local.topic
  work_queue_type = %[1]q
}
resource "redeliver_rabbitmq_hold_ladder" "t" {
  convention = "rabbitkit"
  topic      = local.topic
  delays     = ["1s", "2s", "2s"]
  %[2]s
}
resource "redeliver_rabbitmq_topic" "t" {
  convention        = "rabbitkit"
  name              = local.topic
  queue_type        = %[1]q
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.t.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.t.queues
  retry             = { strategy = "republish", max_retries = 3 }
}
output "manifest" { value = redeliver_rabbitmq_topic.t.manifest }`

func TestRabbitKit(t *testing.T) {
	parallel(t)
	for name, c := range map[string]struct {
		mode, queueType, jitter, ladder string
		// second is a second with the most jitter taken off.
		second time.Duration
	}{
		"passive":   {"passive_only", "classic", "off", "", time.Second},
		"declaring": {"auto_declare", "classic", "off", "", time.Second},
		"quorum":    {"auto_declare", "quorum", "off", "", time.Second},
		"sharded": {
			"auto_declare", "classic", "sharded", "jitter_shards = 3\njitter_factor = 0.1", 900 * time.Millisecond,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(t, library{
				broker: onRabbitMQ, resources: fmt.Sprintf(rabbitKitResources, c.queueType, c.ladder),
				program: rabbitKit(t, c.mode, c.queueType, c.jitter),
				delays:  []time.Duration{c.second, 2 * c.second, 2 * c.second},
				summary: failure, alternating: [2]int{4, 4},
			})
		})
	}
}
