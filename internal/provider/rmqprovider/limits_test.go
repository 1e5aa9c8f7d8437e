package rmqprovider_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// operatorOf makes a user the operator of topics with four hold queues each.
func operatorOf(topics ...string) string {
	return fmt.Sprintf(`
resource "redeliver_rabbitmq_topic" "all" {
  for_each          = toset(["%s"])
  name              = each.key
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all[each.key].name
  hold_queues       = redeliver_rabbitmq_hold_ladder.all[each.key].queues
  retry             = { strategy = "republish", delays = ["5s", "30s", "5m", "1h"] }
}
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each = toset(["%[1]s"])
  topic    = each.key
}
resource "redeliver_rabbitmq_hold_ladder" "all" {
  for_each = toset(["%[1]s"])
  topic    = each.key
  delays   = ["5s", "30s", "5m", "1h"]
}
resource "redeliver_rabbitmq_user" "service" { name = "payments-service" }
resource "redeliver_rabbitmq_permissions" "service" {
  user   = redeliver_rabbitmq_user.service.name
  grants = [for topic in redeliver_rabbitmq_topic.all : { manifest = topic.manifest, roles = ["operator"] }]
}
`, strings.Join(topics, `", "`))
}

func TestLongPermissionPatterns(t *testing.T) {
	testtier.Full(t)
	b := setup(t)
	c := b.accessLine(operatorOf("billing.invoices.created", "billing.invoices.sent", "shop.orders.cancelled",
		"shop.orders.placed", "shipping.labels.printed", "warehouse.stock.changed", "accounts.users.registered"))
	c.Apply()
	c.Plan("-detailed-exitcode")
	b.request("PUT", serviceUser, map[string]string{"password": "secret", "tags": ""})
	conn, err := amqp091.Dial(b.broker.AMQPURLAs(b.vhost, b.service(), "secret"))
	testkit.Must(t, err)
	defer conn.Close()
	b.request("PUT", "queues/%s/shop.orders.sent", map[string]bool{"durable": true})
	for queue, isGranted := range map[string]bool{"shop.orders.placed-hold-30s": true, "shop.orders.sent": false} {
		ch, err := conn.Channel()
		testkit.Must(t, err)
		if _, _, err := ch.Get(queue, false); isGranted != (err == nil) {
			t.Errorf("reading %q: %v", queue, err)
		}
	}

	var unlike []string
	for _, letter := range []string{"a", "b", "c", "d", "e", "f"} {
		unlike = append(unlike, strings.Repeat(letter, 200))
	}
	c = b.accessLine(strings.Replace(operatorOf(unlike...), "payments-service", "payments-other", 1))
	if rmqtest.HasVersion(b.broker, "4.3") {
		tftest.Expect(t, c.PlanFails(), "The permissions are too long", "accepts only 1024")
	} else {
		c.Plan()
	}
}
