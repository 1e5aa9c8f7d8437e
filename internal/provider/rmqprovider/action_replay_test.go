package rmqprovider_test

import (
	"maps"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestReplayAction(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(orders(`park = "publish"`)) + `output "manifest" { value = redeliver_rabbitmq_topic.orders.manifest }`)
	c.Apply()
	manifest := c.Must("output", "-raw", "manifest")
	dead := func(n int) {
		messages := make([]amqp091.Publishing, n)
		for i := range messages {
			messages[i] = amqp091.Publishing{
				DeliveryMode: amqp091.Persistent, Body: []byte("dead"), MessageId: "m",
				Headers: amqp091.Table{"x-redeliver-retry-count": int32(10), "x-redeliver-error": "boom"},
			}
		}
		rmqtest.Publish(t, b.broker, b.vhost, "", "orders-dlq", messages...)
	}
	dead(5)
	const action = "redeliver_rabbitmq_replay"
	p := b.protocol()
	progress, diagnostics := p.Invoke(action, map[string]any{"manifest": manifest, "dry_run": true})
	p.NoErrors(diagnostics)
	if last := progress[len(progress)-1]; !strings.Contains(last, "5 found, 5 moved") || !strings.Contains(progress[0], "dry run") {
		t.Errorf("a dry run told %q", progress)
	}
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 5)

	progress, diagnostics = p.Invoke(action, map[string]any{"manifest": manifest, "limit": 2})
	p.NoErrors(diagnostics)
	if last := progress[len(progress)-1]; !strings.Contains(last, `queue "orders-dlq"`) || !strings.Contains(last, "2 moved") {
		t.Errorf("a limited replay told %q", progress)
	}
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 2)
	for _, m := range rmqtest.Drain(t, b.broker, b.vhost, "orders") {
		if _, counted := m.Headers["x-redeliver-retry-count"]; counted || m.Headers["x-redeliver-error"] != "boom" {
			t.Errorf("a replayed message has the headers %v", m.Headers)
		}
	}
	_, diagnostics = p.Invoke(action, map[string]any{"manifest": manifest, "keep_count": true, "rate": 1000.0})
	p.NoErrors(diagnostics)
	for _, m := range rmqtest.Drain(t, b.broker, b.vhost, "orders") {
		if m.Headers["x-redeliver-retry-count"] != int32(10) {
			t.Errorf("a message that keeps its count has the headers %v", m.Headers)
		}
	}
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 0)

	rmqtest.Publish(t, b.broker, b.vhost, "", "orders-parked", amqp091.Publishing{Body: []byte("odd")})
	_, diagnostics = p.Invoke(action, map[string]any{"manifest": manifest, "from": "parked_queue"})
	p.NoErrors(diagnostics)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 1)

	// Without AMQP, and with a user who may not publish.
	_, diagnostics = b.protocolAs(b.broker.Username(), b.broker.Password(), nil).Invoke(action, map[string]any{"manifest": manifest})
	p.ExpectError(diagnostics, "Could not replay", "amqp_endpoints")
	dead(1)
	user, password := rmqtest.User(t, b.broker, b.vhost, "^$", "^$", ".*", "management")
	_, diagnostics = b.protocolAs(user, password, []any{b.amqpEndpoint()}).Invoke(action, map[string]any{"manifest": manifest})
	p.ExpectError(diagnostics, "The replay ended early", "grant the user write permission", "Nothing is lost")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 1)

	// A work queue that is being migrated.
	channel := rmqtest.Channel(t, b.broker, b.vhost)
	switchArguments := amqp091.Table{"x-redeliver-replacing": "{}"}
	if err := channel.ExchangeDeclare("orders-migrating", "fanout", true, false, false, false, switchArguments); err != nil {
		t.Fatal(err)
	}
	_, diagnostics = p.Invoke(action, map[string]any{"manifest": manifest})
	p.ExpectError(diagnostics, "Could not replay", "is not finished", "accept_loss")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 1)
	if err := channel.ExchangeDelete("orders-migrating", false, false); err != nil {
		t.Fatal(err)
	}

	// A live queue that drops what is given back.
	if _, err := channel.QueueDelete("orders-parked", false, false, false); err != nil {
		t.Fatal(err)
	}
	if _, err := channel.QueueDeclare("orders-parked", true, false, false, false, amqp091.Table{"x-queue-type": "quorum", "x-delivery-limit": 0}); err != nil {
		t.Fatal(err)
	}
	rmqtest.Publish(t, b.broker, b.vhost, "", "orders-parked", amqp091.Publishing{})
	p = b.protocol()
	_, diagnostics = p.Invoke(action, map[string]any{"manifest": manifest, "from": "parked_queue", "dry_run": true})
	p.ExpectError(diagnostics, "Could not replay", "may lose messages", "accept_loss")
	_, diagnostics = p.Invoke(action, map[string]any{"manifest": manifest, "from": "parked_queue", "accept_loss": true})
	p.NoErrors(diagnostics)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 2)
	c.Apply("-destroy")
}

// TestReplayActionOfShards: messages of a topic that is sequenced over shards go back to the exchange that spreads them, by
// the key that they had.
func TestReplayActionOfShards(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(`
resource "redeliver_rabbitmq_dead_letter_queue" "ledger" {
  topic      = "ledger"
  convention = "shove"
}
resource "redeliver_rabbitmq_topic" "ledger" {
  name              = "ledger"
  convention        = "shove"
  sequenced         = true
  sequence_shards   = 3
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.ledger.name
  retry             = { delays = ["1s"], max_retries = 1 }
}
`) + `output "manifest" { value = redeliver_rabbitmq_topic.ledger.manifest }`)
	c.Apply()
	manifest := c.Must("output", "-raw", "manifest")
	channel := rmqtest.Channel(t, b.broker, b.vhost)
	for _, key := range []string{"a", "b", "c", "d"} {
		rmqtest.Publish(t, b.broker, b.vhost, "ledger-seq-hash", key, amqp091.Publishing{DeliveryMode: amqp091.Persistent, Body: []byte(key)})
	}
	shards := []string{"ledger-seq-0", "ledger-seq-1", "ledger-seq-2"}
	was := map[string]string{}
	for _, shard := range shards {
		for {
			d, ok, err := channel.Get(shard, false)
			if err != nil {
				t.Fatal(err)
			}
			if !ok {
				break
			}
			was[string(d.Body)] = shard
			if err := d.Reject(false); err != nil {
				t.Fatal(err)
			}
		}
	}
	rmqtest.WaitDepth(t, b.broker, b.vhost, "ledger-dlq", 4)
	p := b.protocol()
	_, diagnostics := p.Invoke("redeliver_rabbitmq_replay", map[string]any{"manifest": manifest})
	p.NoErrors(diagnostics)
	is := map[string]string{}
	for _, shard := range shards {
		for _, d := range rmqtest.Drain(t, b.broker, b.vhost, shard) {
			is[d.RoutingKey] = shard
		}
	}
	if !maps.Equal(is, was) {
		t.Errorf("messages are back in %v, and were in %v", is, was)
	}
	c.Apply("-destroy")
}

func TestReplayActionWithANodeAway(t *testing.T) {
	testtier.Full(t) // it waits for two partitions; the command search runs the same code in CI
	setup(t)
	nodes := rmqtest.Cluster(t, 3, rmqtest.Options{Partitionable: true})
	c := onCluster(t, nodes, orders("")+`output "manifest" { value = redeliver_rabbitmq_topic.orders.manifest }`)
	var endpoints, amqpEndpoints []any
	for _, node := range nodes {
		endpoints, amqpEndpoints = append(endpoints, node.ManagementURL()), append(amqpEndpoints, "amqp://"+node.Address())
		t.Cleanup(func() { _ = node.Sudden().Kill() }) // without a majority, the vhost cannot be deleted
	}
	rmqtest.Publish(t, nodes[1], c.b.vhost, "", "orders-dlq", make([]amqp091.Publishing, 6)...)
	arguments := map[string]any{"manifest": c.Must("output", "-raw", "manifest"), "limit": 3}
	for i, away := range nodes[:2] {
		testkit.Must(t, away.Partition())
		p := tftest.NewProtocol(t)
		p.Configure(map[string]any{"rabbitmq": map[string]any{
			"endpoints": endpoints, "amqp_endpoints": amqpEndpoints, "username": away.Username(), "password": away.Password(),
		}})
		if _, diagnostics := p.Invoke("redeliver_rabbitmq_replay", arguments); i == 0 {
			p.NoErrors(diagnostics)
			rmqtest.WaitDepth(t, nodes[1], c.b.vhost, "orders", 3)
		} else {
			p.ExpectError(diagnostics, "replay")
		}
	}
}
