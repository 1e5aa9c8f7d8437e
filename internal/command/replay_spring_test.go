package command_test

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
)

// Spring AMQP republishes a failed message with "error." before its routing key. A replay by name changes that key.
func TestReplayKeepsSpringsErrorRoute(t *testing.T) {
	for name, c := range map[string]struct {
		exchange, binding string
		queues            []string
		safe              bool
	}{
		"exact binding":    {exchange: "amq.topic", binding: "error.placed"},
		"wildcard binding": {exchange: "amq.topic", binding: "error.#", safe: true},
		"default exchange": {},
		"second queue":     {queues: []string{"error.sales"}, safe: true},
	} {
		t.Run(name, func(t *testing.T) {
			const dlq = "error.placed"
			b := byName(t, map[string]amqp091.Table{dlq: nil, "sales": nil})
			for _, queue := range c.queues {
				b.queue(queue, nil)
			}
			b.bind("amq.direct", map[string]string{"sales": "placed"})
			if c.binding != "" {
				b.bind(c.exchange, map[string]string{dlq: c.binding})
			}
			fail := func(id string) {
				failed := springLetter(id, "amq.direct", "placed")
				rmqtest.Publish(t, b.broker, b.vhost, c.exchange, "error.placed", failed)
			}
			fail("a")
			if c.safe {
				b.change("replay", dlq).exits(0)
				sameIDs(t, "sales", b.drained("sales"), "a")
				return
			}
			b.change("replay", dlq).exits(1).says(`"error.sales"`, "--to-exchange", "--accept-loss")
			b.run("dlq", "export", dlq, "all.jsonl", "--vhost", b.vhost).exits(0)
			b.change("import", dlq, "all.jsonl", "--to", "sales").exits(2).says(`"error.sales"`)
			b.waitDepth(dlq, 1)
			b.waitDepth("sales", 0)
			b.change("replay", dlq, "--to-exchange", "amq.direct").exits(0)
			fail("b")
			b.change("replay", dlq, "--accept-loss").exits(0)
			sameIDs(t, "sales", b.drained("sales"), "a", "b")
		})
	}
}
