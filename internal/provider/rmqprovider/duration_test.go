package provider

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// respell applies a configuration, then again with other spellings of the same durations.
func (b *bundle) respell(config, topic string, spellings ...string) {
	b.t.Helper()
	c := b.commandLine(config)
	c.apply()
	before := c.state()[topic].Values["manifest"]
	c.configure(strings.NewReplacer(spellings...).Replace(config))
	out := c.apply()
	expect(b.t, out, "0 added", "0 destroyed")
	expectNot(b.t, out, "known after apply", "redeployed")
	if after := c.state()[topic].Values["manifest"]; before == nil || after != before {
		b.t.Errorf("the manifest changed from %v to %v", before, after)
	}
	expect(b.t, c.plan(), "No changes")
}

func TestRespellingDurations(t *testing.T) {
	b := setup(t)
	b.respell(b.provider+`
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
	b.respell(b.provider+`
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  allow_message_loss = true
  settings_via       = "arguments"
  retry              = { strategy = "broker_delayed", delay_min = "1500ms", delay_max = "5m" }
}
`, "redeliver_rabbitmq_topic.orders", "1500ms", "1.5 S", `"5m"`, `"5min"`)
}

func TestSQSRespellingDurations(t *testing.T) {
	testtier.Full(t)
	b := setupSQS(t)
	b.respell(b.config(sqsOrders(`
  visibility_timeout = "90s"
  retention          = "7d"
  timeouts           = { update = "10m" }
`)), "redeliver_sqs_topic.orders", `"5s"`, `"5 sec"`, `"90s"`, `"1.5min"`, `"7d"`, `"1 week"`, `"10m"`, `"10 minutes"`)
}
