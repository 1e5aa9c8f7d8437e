package command_test

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A homemade consumer republishes a failed message with its routing key. A replay by name changes that key.
func TestReplayKeepsTheRouteOfARepublishingConsumer(t *testing.T) {
	death := func(queue, reason, exchange string) amqp091.Table {
		entry := amqp091.Table{
			"queue": queue, "reason": reason, "exchange": exchange, "routing-keys": []any{"placed"}, "count": int64(1),
		}
		return amqp091.Table{topology.HeaderDeath: []any{entry}}
	}
	ours := amqp091.Table{topology.HeaderCause: "rejected"}
	for name, c := range map[string]struct {
		// The message reaches the dead-letter queue through exchange with key. bindings lead there too.
		exchange, key string
		bindings      []string
		headers       amqp091.Table
		refusedFor    string
	}{
		"no route": {exchange: "amq.topic", key: "placed", refusedFor: "amq.topic"},
		"no route to retry": {
			exchange: "amq.fanout", key: "placed", headers: death("wait", "expired", "amq.topic"), refusedFor: "amq.topic",
		},
		"wildcard":           {exchange: "amq.topic", key: "placed", bindings: []string{"#"}},
		"name is bound":      {exchange: "amq.topic", key: "placed", bindings: []string{"sales"}},
		"fanout":             {exchange: "amq.fanout", key: "placed"},
		"fixed key":          {exchange: "amq.topic", key: "dead"},
		"default exchange":   {key: "sales.dlq"},
		"rejected":           {exchange: "amq.topic", key: "placed", headers: death("sales", "rejected", "amq.direct")},
		"expired":            {exchange: "amq.topic", key: "placed", headers: death("brief", "expired", "amq.direct")},
		"our own consumer":   {exchange: "amq.topic", key: "placed", headers: ours},
		"a copy of the work": {exchange: "amq.direct", key: "placed"},
	} {
		t.Run(name, func(t *testing.T) {
			const dlq = "sales.dlq"
			b := byName(t, map[string]amqp091.Table{
				dlq: nil, "sales": nil,
				"wait":  {"x-dead-letter-exchange": "amq.direct"},
				"brief": {"x-dead-letter-exchange": "amq.topic"},
			})
			b.bind("amq.direct", map[string]string{"sales": "placed"})
			if c.exchange != "" {
				for _, key := range append(c.bindings, c.key) {
					b.bind(c.exchange, map[string]string{dlq: key})
				}
			}
			fail := func(id string) {
				rmqtest.Publish(t, b.broker, b.vhost, c.exchange, c.key, amqp091.Publishing{MessageId: id, Headers: c.headers})
				b.waitDepth(dlq, 1)
			}
			fail("a")
			b.drained("sales")

			if c.refusedFor == "" {
				b.change("replay", dlq, "--to", "sales").exits(0)
				sameIDs(t, "sales", b.drained("sales"), "a")
				return
			}
			b.change("replay", dlq, "--to", "sales").exits(1).
				says(c.refusedFor, `"amq.direct"`, "--routing-key", "--accept-loss")
			b.run("dlq", "export", dlq, "all.jsonl", "--vhost", b.vhost).exits(0)
			b.change("import", dlq, "all.jsonl", "--to", "sales").exits(2).says(c.refusedFor)
			b.waitDepth(dlq, 1)
			b.waitDepth("sales", 0)

			b.change("replay", dlq, "--to-exchange", "amq.direct", "--routing-key", "placed").exits(0)
			fail("b")
			b.change("replay", dlq, "--to", "sales", "--accept-loss").exits(0)
			fail("c")
			b.bind(c.refusedFor, map[string]string{dlq: "sales"})
			b.change("replay", dlq, "--to", "sales").exits(0)
			sameIDs(t, "sales", b.drained("sales"), "a", "b", "c")
		})
	}
}
