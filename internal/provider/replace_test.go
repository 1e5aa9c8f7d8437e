package provider

import (
	"fmt"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testtier"
)

// boundTopic is a topic with a dead-letter queue, an exchange and a binding. more goes into all but the binding.
func boundTopic(exchange, topic, deadLetters, more string) string {
	return fmt.Sprintf(`
resource "redeliver_rabbitmq_exchange" "shop" {
  name = %[1]q
  type = "topic"
  %[4]s
}
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic = %[2]q
  name  = %[3]q
  %[4]s
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = %[2]q
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
  %[4]s
}
resource "redeliver_rabbitmq_binding" "shop" {
  source      = redeliver_rabbitmq_exchange.shop.name
  destination = redeliver_rabbitmq_topic.orders.name
}
`, exchange, topic, deadLetters, more)
}

func TestRenameWithAdoptExisting(t *testing.T) {
	testtier.Full(t)
	b := setup(t)
	const adopt = "adopt_existing = true"
	c := b.commandLine(b.provider + boundTopic("shop", "orders", "dead", adopt))
	c.apply()
	for _, renamed := range []string{boundTopic("store", "orders", "dead", adopt), boundTopic("shop", "orders", "failed", adopt)} {
		c.configure(b.provider + renamed)
		c.plan()
	}
	c.configure(b.provider + boundTopic("store", "sales", "failed", adopt))
	c.apply()
	b.mustExist("bindings/%s/e/store/q/sales", "queues/%s/failed")
	b.mustBeGone("exchanges/%s/shop", "queues/%s/orders", "queues/%s/dead")
}
