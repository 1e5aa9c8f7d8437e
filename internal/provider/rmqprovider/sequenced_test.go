package rmqprovider_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestSequencedTopicHasASingleActiveConsumer(t *testing.T) {
	b := setup(t)
	config := func(more string) string { return b.provider + losing(orders(more)) }
	c := b.commandLine(config("sequenced = true"))
	c.Apply()
	if got := b.argumentsOf("orders")["x-single-active-consumer"]; got != true {
		t.Errorf("x-single-active-consumer is %v", got)
	}
	tftest.Expect(t, c.Plan(), "No changes")
	c.mustImport(b.provider + orders("sequenced = true"))

	// The argument cannot change on a live queue.
	c.Configure(config(""))
	tftest.Expect(t, c.Apply(), `- "x-single-active-consumer" = "true" -> null`, "0 added, 1 changed, 0 destroyed")
	c.Configure(config("sequenced = true"))
	tftest.Expect(t, c.Apply(), `+ "x-single-active-consumer" = "true"`, "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
}

// shards is a sequenced topic of shove with a ladder.
func shards(n int, more string) string {
	return fmt.Sprintf(`
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "shove"
}
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic           = "orders"
  convention      = "shove"
  delays          = ["5s", "30s"]
  sequence_shards = %[1]d
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  convention        = "shove"
  sequenced         = true
  sequence_shards   = %[1]d
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.orders.queues
  %[2]s
}
`, n, more)
}

// withoutPlugin is the address of a proxy before the broker that hides the consistent-hash exchange.
func (b *bundle) withoutPlugin() string {
	b.t.Helper()
	return b.editingOverview(`"x-consistent-hash"`, `"x-other"`)
}

// editingOverview returns the address of a proxy that replaces a text in the broker's overview.
func (b *bundle) editingOverview(old, replacement string) string {
	b.t.Helper()
	target, err := url.Parse(b.broker.ManagementURL())
	if err != nil {
		b.t.Fatal(err)
	}
	overview := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Del("Accept-Encoding") // the answer is read here
		},
		ModifyResponse: func(r *http.Response) error {
			text, err := io.ReadAll(r.Body)
			text = bytes.ReplaceAll(text, []byte(old), []byte(replacement))
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(text)), int64(len(text))
			r.Header.Set("Content-Length", strconv.Itoa(len(text)))
			return err
		},
	}
	p := newProxy(b.t, b.broker, "")
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		if r.URL.Path != "/api/overview" {
			return false
		}
		overview.ServeHTTP(w, r)
		return true
	})
	return p.URL
}

func TestSequencedTopicOverShards(t *testing.T) {
	b := setup(t)
	bound := `bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`
	config := func(n int, more string) string { return b.provider + losing(shards(n, more)) }
	c := b.commandLine(config(2, bound))
	tftest.ExpectNot(t, c.Plan(), "known after apply")
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	objects := func(n int, bindings ...string) []string {
		list := append([]string{"queue orders-dlq", "exchange orders-seq-hash"}, bindings...)
		for shard := range n {
			list = append(list, fmt.Sprintf("queue orders-seq-%d", shard), fmt.Sprintf("queue orders-seq-%d-hold-5s", shard), fmt.Sprintf("queue orders-seq-%d-hold-30s", shard),
				fmt.Sprintf("binding orders-seq-hash -> orders-seq-%d (1)", shard))
		}
		return list
	}
	topicBinding := "binding amq.topic -> orders-seq-hash (order.*)"
	b.mustHave(objects(2, topicBinding)...)
	c.mustImport(b.provider + shards(2, bound))

	// Messages of one key go to one shard, whatever they came through.
	for i := range 20 {
		key := fmt.Sprintf("order.%d", i%10)
		rmqtest.Publish(t, b.broker, b.vhost, "amq.topic", key, amqp091.Publishing{Body: []byte(key)})
		rmqtest.Publish(t, b.broker, b.vhost, "orders-seq-hash", key, amqp091.Publishing{Body: []byte(key)})
	}
	where := map[string]string{}
	total := 0
	for _, shard := range []string{"orders-seq-0", "orders-seq-1"} {
		for _, message := range rmqtest.Drain(t, b.broker, b.vhost, shard) {
			total++
			if other, seen := where[string(message.Body)]; seen && other != shard {
				t.Errorf("key %q is in %s and %s", message.Body, other, shard)
			}
			where[string(message.Body)] = shard
		}
	}
	if total != 40 || len(where) != 10 {
		t.Errorf("%d messages of %d keys arrived, want 40 of 10", total, len(where))
	}

	// A library of the convention declares all of it as it is.
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	if _, err := ch.QueueDeclare("orders-seq-1", true, false, false, false, amqp091.Table{
		"x-single-active-consumer": true, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders-dlq",
	}); err != nil {
		t.Errorf("the library is refused its shard: %v", err)
	}
	if err := ch.ExchangeDeclare("orders-seq-hash", "x-consistent-hash", true, false, false, false, nil); err != nil {
		t.Errorf("the library is refused its exchange: %v", err)
	}

	// Routes that are missing come back in place, and so does a shard.
	b.request("DELETE", "bindings/%s/e/amq.topic/e/orders-seq-hash/order.%%2A", nil)
	b.request("DELETE", "bindings/%s/e/orders-seq-hash/q/orders-seq-0/1", nil)
	b.request("DELETE", "queues/%s/orders-seq-1", nil)
	out := c.Apply()
	tftest.Expect(t, out, `~ bindings = [ + { + exchange = "amq.topic"`, `~ home_bindings = [ + { + exchange = "orders-seq-hash" + routing_key = "1"`, `+ "orders-seq-1" = {`, "0 added, 1 changed, 0 destroyed")
	b.mustHave(objects(2, topicBinding)...)
	tftest.Expect(t, c.Plan(), "No changes")

	// A shard that differs is recreated.
	b.remake("orders-seq-1", map[string]any{"x-queue-type": "classic", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders-dlq"})
	tftest.Expect(t, c.Apply(), `+ "x-single-active-consumer" = "true"`, `Queue "orders-seq-1" will be recreated`,
		"0 added, 1 changed, 0 destroyed")
	b.mustHave(objects(2, topicBinding)...)
	tftest.Expect(t, c.Plan(), "No changes")

	// Another number of shards keeps another team's binding.
	b.request("POST", "bindings/%s/e/amq.direct/e/orders-seq-hash", map[string]any{"routing_key": "foreign"})
	c.Configure(config(3, ""))
	out = c.Apply()
	tftest.Expect(t, out, "~ sequence_shards = 2 -> 3", "0 added, 2 changed, 0 destroyed")
	b.mustHave(objects(3, "binding amq.direct -> orders-seq-hash (foreign)")...)
	tftest.Expect(t, c.Plan(), "No changes")
	b.request("DELETE", "bindings/%s/e/amq.direct/e/orders-seq-hash/foreign", nil)
	c.Apply("-destroy")
	b.mustHave()
}

func TestShardsThatHoldMessagesAreNotChanged(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shards(2, ""))
	c.Apply()
	b.publish("orders-seq-1", 1)
	c.Configure(b.provider + shards(3, ""))
	c.refuses(nil, `Error: The shards of topic "orders" cannot be changed`, `queue "orders-seq-1" holds 1 message`)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-seq-1", 1)
}

// What the plan could not ask, because the broker was not known, the apply asks before anything is made.
func TestShardsAreRefusedBeforeAnythingIsMade(t *testing.T) {
	b := setup(t)
	late := strings.Replace(b.provider, fmt.Sprintf("[%q]", b.broker.ManagementURL()), "[terraform_data.endpoint.output]", 1)
	c := b.commandLine(late + pending("endpoint", fmt.Sprintf("%q", b.withoutPlugin())) + `
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  convention         = "shove"
  sequenced          = true
  sequence_shards    = 2
  allow_message_loss = true
  retry              = { delays = ["5s"] }
}
`)
	tftest.Expect(t, c.ApplyFails(), "Plan: 2 to add", "Error: The broker does not support the topic", "Enable the bundled plugin rabbitmq_consistent_hash_exchange")
	b.mustHave()
}

func TestShardsArePlannedWhileABindingIsNotKnownYet(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pending("key", `"order.*"`) + shards(2, `bindings = [{ exchange = "amq.topic", routing_key = terraform_data.key.output }]`))
	out := c.Plan()
	tftest.Expect(t, out, "+ manifest = (known after apply)", `+ shard_arguments = { + "orders-seq-0" = {`, `+ "x-single-active-consumer" = "true"`, `+ "orders-seq-1" = {`)
}

// An argument that a library does not declare is refused to it: why queuey's topics cannot be sequenced.
func TestLibraryIsRefusedAQueueWithASingleActiveConsumer(t *testing.T) {
	b := setup(t)
	for _, kind := range []string{"classic", "quorum"} {
		b.request("PUT", "queues/%s/"+kind, map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": kind, "x-single-active-consumer": true}})
		_, err := rmqtest.Channel(t, b.broker, b.vhost).QueueDeclare(kind, true, false, false, false, amqp091.Table{"x-queue-type": kind})
		if err == nil || !strings.Contains(err.Error(), "inequivalent arg 'x-single-active-consumer'") {
			t.Errorf("%s: declared without the argument: %v", kind, err)
		}
	}
}
