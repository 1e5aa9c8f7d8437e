package commandsearch

import (
	"fmt"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// TestARepublishingConsumerLosesNoReplay has a homemade consumer dead-letter ten messages with their routing key.
func TestARepublishingConsumerLosesNoReplay(t *testing.T) {
	t.Parallel()
	const key, count = "order.paid", 10
	r := newRun(t, "rabbitmq", scenario{})
	w := r.world.(*rabbitMQ)
	testkit.Must(t, w.ch.QueueBind(orders, key, "amq.direct", false, nil))
	testkit.Must(t, w.ch.QueueBind(w.queue(deadLetters), "order.*", "amq.topic", false, nil))

	failAll := func() {
		rmqtest.WaitDepth(t, w.broker, w.vhost, orders, count)
		for _, d := range rmqtest.Drain(t, w.broker, w.vhost, orders) {
			rmqtest.Publish(t, w.broker, w.vhost, "amq.topic", d.RoutingKey, amqp091.Publishing{Body: d.Body})
		}
		rmqtest.WaitDepth(t, w.broker, w.vhost, w.queue(deadLetters), count)
	}
	for i := range count {
		body := letter{ID: fmt.Sprint(i)}.body()
		rmqtest.Publish(t, w.broker, w.vhost, "amq.direct", key, amqp091.Publishing{Body: []byte(body)})
	}
	failAll()

	r.expect("dlq replay orders.json --dry-run", 1, `"amq.topic"`)
	r.expect("dlq replay orders.json", 1, `"amq.topic"`, `"amq.direct"`, "--to-exchange")
	if n := r.depth(orders); n > 0 {
		t.Fatalf("%d messages were replayed", n)
	}

	r.expect("dlq replay orders.json --to-exchange amq.direct --routing-key "+key, 0)
	failAll()
}
