package rmqprovider_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestRespellingDurations(t *testing.T) {
	b := setup(t)
	tftest.Respell(t, b.provider+`
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic    = "orders"
  delays   = ["1500ms", "5m"]
  timeouts = { update = "10m" }
}
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  allow_message_loss = true
  hold_queues        = redeliver_rabbitmq_hold_ladder.orders.queues
  retry              = { strategy = "hybrid", delays = ["1500ms", "5m"], hold_from = "5m", give_up_after = "1d" }
}
`, "redeliver_rabbitmq_topic.orders", "1500ms", "1.5 S", `"5m"`, `"5min"`, `"10m"`, `"10 minutes"`, `"1d"`, `"PT24H"`)
}

func TestBrokerDelayedRespelling(t *testing.T) {
	b := setup(t)
	if !rmqtest.HasVersion(b.broker, rmqtopology.BrokerDelayedSince) {
		t.Skip("needs RabbitMQ 4.3")
	}
	tftest.Respell(t, b.provider+`
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  allow_message_loss = true
  settings_via       = "arguments"
  retry              = { strategy = "broker_delayed", delay_min = "1500ms", delay_max = "5m" }
}
`, "redeliver_rabbitmq_topic.orders", "1500ms", "1.5 S", `"5m"`, `"5min"`)
}
