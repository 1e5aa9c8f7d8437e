package rmqprovider_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestCreateOverWhatExistsIsRefused(t *testing.T) {
	b := setup(t)
	b.request("PUT", "queues/%s/orders", map[string]any{"durable": true, "arguments": map[string]any{
		"x-queue-type": "classic", "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders-dlq",
	}})
	b.request("PUT", "queues/%s/orders-hold-30s", map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": "classic", "x-message-ttl": 31000}})
	b.request("PUT", "exchanges/%s/shop", map[string]any{"type": "direct", "durable": true})
	b.request("POST", "bindings/%s/e/amq.topic/q/orders", map[string]any{"routing_key": "a"})
	c := b.commandLine(b.provider + strings.ReplaceAll(shovePair(""), "redeliver_rabbitmq_dead_letter_queue.orders.name", `"orders-dlq"`) + shop + `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic      = "orders"
  convention = "shove"
  delays     = ["5s", "30s"]
}
resource "redeliver_rabbitmq_binding" "orders" {
  source      = "amq.topic"
  destination = "orders"
  routing_key = "a"
}
`)
	out := c.Plan()
	tftest.Expect(t, out, `Warning: Queue "orders" already exists`, "to = redeliver_rabbitmq_topic.NAME")
	tftest.Expect(t, out, `Warning: Exchange "shop" already exists`, "it is direct", "redeliver_rabbitmq_exchange.NAME")
	tftest.Expect(t, out, `Warning: Binding from exchange "amq.topic" to "orders" already exists`, "routing_key=a")
	out = c.ApplyFails()
	// Equal: the import command, and what may have caused it.
	tftest.Expect(t, out, "Could not create the topic", `Queue "orders" already exists`, "match the configuration",
		"import { to = redeliver_rabbitmq_topic.NAME",
		fmt.Sprintf(`id = "%s/orders?convention=shove"`, b.vhost), "or set adopt_existing = true", "create_before_destroy")
	// Different: what differs as well, and no tier is made.
	tftest.Expect(t, out, "Could not create the hold ladder", `Queue "orders-hold-30s"`, "already exists",
		"differ from the configuration",
		"x-dead-letter-routing-key is not set on the broker", "x-message-ttl is 31000 on the broker",
		"import { to = redeliver_rabbitmq_hold_ladder.NAME")
	b.mustBeGone("queues/%s/orders-hold-5s")
	tftest.Expect(t, out, "Could not create the exchange", `Exchange "shop"`, "already exists",
		"it is direct, durable", "import { to = redeliver_rabbitmq_exchange.NAME")
	tftest.Expect(t, out, "Could not create the binding", "already exists", "import { to = redeliver_rabbitmq_binding.NAME",
		fmt.Sprintf(`id = "%s/amq.topic/queue/orders?routing_key=a"`, b.vhost))
	if state := c.State(); len(state) != 1 {
		t.Errorf("the state has %v, want the dead-letter queue alone", state)
	}
	tftest.ExpectNot(t, out, "This apply created it")
}

func TestTwoResourcesWithOneNameInOneApply(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_dead_letter_queue" "one" { topic = "orders" }
resource "redeliver_rabbitmq_dead_letter_queue" "two" { topic = "orders" }
`)
	out := c.ApplyFails()
	tftest.Expect(t, out, `Error: Two resources have "orders-dlq"`, "rename one of them")
	if n := strings.Count(out, "Error:"); n != 1 {
		t.Errorf("%d errors, want one:\n%s", n, out)
	}
	b.mustHave()
}

func TestReplaceUnderAnInheritedCreateBeforeDestroy(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shovePair("lifecycle { create_before_destroy = true }"))
	c.Apply()
	// The dead-letter queue inherits it from the topic that depends on it.
	out := c.ApplyFails("-replace=redeliver_rabbitmq_dead_letter_queue.orders")
	tftest.Expect(t, out, "+/- create replacement and then destroy", `Queue "orders-dlq"`, "already exists",
		"create_before_destroy, or inherits it from a dependent resource")
	b.mustHave("queue orders", "queue orders-dlq")
	tftest.Expect(t, c.Plan(), "No changes")
	// Not inherited, the queue is replaced.
	c.Configure(b.provider + shovePair(""))
	c.Apply()
	out = c.Apply("-replace=redeliver_rabbitmq_topic.orders")
	tftest.Expect(t, out, "1 added, 0 changed, 1 destroyed")
}

func TestAdoptExistingTakesOverWhatIsEqual(t *testing.T) {
	b := setup(t)
	b.request("PUT", "queues/%s/orders-hold-30s", map[string]any{"durable": true, "arguments": map[string]any{
		"x-message-ttl": 30000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders", "x-queue-mode": "lazy", "x-made-up": 1,
	}})
	b.publish("orders-hold-30s", 1)
	b.request("PUT", "exchanges/%s/shop", map[string]any{"type": "topic", "durable": true})
	b.request("POST", "bindings/%s/e/shop/q/orders-hold-30s", map[string]any{"routing_key": "a"})
	config := func(ignore string) string {
		return b.provider + `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic          = "orders"
  convention     = "shove"
  delays         = ["5s", "30s"]
  adopt_existing = true
  ` + ignore + `
}
resource "redeliver_rabbitmq_exchange" "shop" {
  name           = "shop"
  type           = "topic"
  adopt_existing = true
}
resource "redeliver_rabbitmq_binding" "shop" {
  source         = redeliver_rabbitmq_exchange.shop.name
  destination    = "orders-hold-30s"
  routing_key    = "a"
  adopt_existing = true
}
`
	}
	c := b.commandLine(config(""))
	out := c.ApplyFails()
	tftest.Expect(t, out, `Queue "orders-hold-30s"`, "exists and cannot be adopted", "x-made-up is 1 on the broker",
		"Accept a difference with ignore_arguments")
	tftest.ExpectNot(t, out, "x-queue-mode")
	tftest.Expect(t, out, `Warning: Exchange "shop" exists and is adopted`)
	tftest.Expect(t, out, `to "orders-hold-30s" exists and is adopted`)
	b.mustBeGone("queues/%s/orders-hold-5s")
	c.Configure(config(`ignore_arguments = ["x-made-up"]`))
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	if n := rmqtest.Depth(t, b.broker, b.vhost, "orders-hold-30s"); n != 1 {
		t.Errorf("the adopted queue holds %d messages, want 1", n)
	}
	b.mustExist("queues/%s/orders-hold-5s")
}

func TestAdoptExistingRefusesAnExchangeThatDiffers(t *testing.T) {
	b := setup(t)
	b.request("PUT", "exchanges/%s/shop", map[string]any{"type": "topic", "durable": true, "auto_delete": true, "arguments": map[string]any{"a": "1"}})
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_exchange" "shop" {
  name            = "shop"
  type            = "topic"
  internal        = true
  extra_arguments = { a = 1 }
  adopt_existing  = true
}
`)
	tftest.Expect(t, c.ApplyFails(), `it is topic, durable, auto-delete, with {"a":"1"}`,
		`and the configuration says topic, durable, internal, with {"a":1}`)
}

// TestCreateThatFailsRemovesWhatItMade fails on a binding, the last thing that is made.
func TestCreateThatFailsRemovesWhatItMade(t *testing.T) {
	b := setup(t)
	config := func(more string) string {
		return b.provider + `
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  allow_message_loss = true
  convention         = "acemq"
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "a" }, { exchange = "nowhere", routing_key = "a" }]
  ` + more + `
}
`
	}
	c := b.commandLine(config(""))
	out := c.ApplyFails()
	tftest.Expect(t, out, "Could not create the topic", `no exchange 'nowhere'`)
	tftest.ExpectNot(t, out, "could not be removed")
	// An exchange that other topics share stays.
	b.mustHave("exchange acemq.retry")
	if state := c.State(); len(state) > 0 {
		t.Errorf("the state has %v", state)
	}
	// Once the exchange is there the same apply goes through.
	b.request("PUT", "exchanges/%s/nowhere", map[string]any{"type": "topic", "durable": true})
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestCreateThatFailsKeepsWhatHoldsMessages(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	b.request("PUT", "queues/%s/orders-hold-300s", map[string]any{"durable": true, "arguments": map[string]any{
		"x-message-ttl": 300000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders",
	}})
	b.publish("orders-hold-300s", 1)
	// A message arrives in the second queue before the third is refused. The provider declares both at once.
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		if r.Method != http.MethodPut || !strings.HasSuffix(r.URL.Path, "/orders-hold-900s") {
			return false
		}
		testkit.WaitFor(t, func() (bool, string) {
			return b.exists("queues/%s/orders-hold-600s"), "the second queue does not exist"
		})
		b.publish("orders-hold-600s", 1)
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = w.Write([]byte(`{"error":"not_authorised","reason":"Access refused."}`))
		return true
	})
	c := b.commandLine(b.blockAt(p.URL, b.broker.Username(), b.broker.Password(), "max_retries = 0") + `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic          = "orders"
  convention     = "shove"
  delays         = ["5m", "10m", "15m"]
  adopt_existing = true
}
`)
	out := c.ApplyFails()
	tftest.Expect(t, out, "Could not create the hold ladder", "lacks a permission", "the objects that this apply created could not be removed", `queue "orders-hold-600s" holds 1 message`)
	b.mustHave("queue orders-hold-300s", "queue orders-hold-600s")
	if r, ok := c.State()["redeliver_rabbitmq_hold_ladder.orders"]; !ok || !r.Tainted {
		t.Errorf("the ladder is not in state, or not tainted: %v", c.State())
	}
	p.answerNoMore()
	// It is replaced as soon as nothing is lost, and not before.
	c.refuses(nil, `Error: Queue "orders-hold-600s" holds messages`, "this plan replaces it")
	rmqtest.Drain(t, b.broker, b.vhost, "orders-hold-600s")
	tftest.Expect(t, c.Apply(), "1 added, 0 changed, 1 destroyed")
	b.mustHave("queue orders-hold-300s", "queue orders-hold-600s", "queue orders-hold-900s")
	// The queue that was adopted was never touched.
	if n := rmqtest.Depth(t, b.broker, b.vhost, "orders-hold-300s"); n != 1 {
		t.Errorf("the adopted queue holds %d messages, want 1", n)
	}
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestCreateWhoseAnswerIsLostLeavesNothing(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "", func(s *httptest.Server) { s.Config.ErrorLog = quietLog() })
	p.answer(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.Method == http.MethodPut && strings.HasSuffix(r.URL.Path, "/orders-hold-30s") {
			b.request("PUT", "queues/%s/orders-hold-30s", map[string]any{"durable": true}) // made, and nobody hears of it
			panic(http.ErrAbortHandler)
		}
		return false
	})
	c := b.commandLine(b.blockAt(p.URL, b.broker.Username(), b.broker.Password(), "max_retries = 0") + `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic      = "orders"
  convention = "shove"
  delays     = ["5s", "30s"]
}
`)
	tftest.Expect(t, c.ApplyFails(), "Could not create the hold ladder", `Cannot create queue "orders-hold-30s"`, "no endpoint answers", "rabbitmq.endpoints")
	b.mustHave()
	if state := c.State(); len(state) > 0 {
		t.Errorf("the state has %v", state)
	}
}

func TestTaintedResourceIsReplacedWithDeleteNonEmptyOfTheSameApply(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shovePair(""))
	c.Apply()
	b.publish("orders", 2)
	c.Must("taint", "redeliver_rabbitmq_topic.orders")
	tftest.Expect(t, c.ApplyFails(), `queue "orders" holds 2 messages`)
	c.Configure(b.provider + shovePair("delete_non_empty = true"))
	c.Apply()
	if n := rmqtest.Depth(t, b.broker, b.vhost, "orders"); n != 0 {
		t.Errorf("the new queue holds %d messages", n)
	}
}

func TestCreateThatFailsNeverDeletesWhatItAdopted(t *testing.T) {
	b := setup(t)
	b.request("PUT", "queues/%s/orders", map[string]any{"durable": true})
	b.request("POST", "bindings/%s/e/amq.topic/q/orders", map[string]any{"routing_key": "mine"})
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  allow_message_loss = true
  convention         = "shove"
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "mine" }, { exchange = "amq.topic", routing_key = "new" }, { exchange = "nowhere", routing_key = "a" }]
  adopt_existing     = true
}
`)
	tftest.Expect(t, c.ApplyFails(), `no exchange 'nowhere'`)
	b.mustHave("queue orders", "binding amq.topic -> orders (mine)")
}

// TestCreateWithoutPermissionOnOneQueue removes the others again, and makes all of them once it may.
func TestCreateWithoutPermissionOnOneQueue(t *testing.T) {
	b := setup(t)
	user, password := rmqtest.User(t, b.broker, b.vhost, "^orders(-retry|-hold-5s|-hold-30s)$", ".*", ".*", "management")
	ladder := `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["5s", "30s", "2m"]
}
`
	c := b.commandLine(b.blockAt(b.broker.ManagementURL(), user, password, fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint())) + ladder)
	out := c.ApplyFails()
	tftest.Expect(t, out, `Cannot create queue "orders-hold-120s"`, fmt.Sprintf("user %q lacks a permission", user),
		"creating this queue needs configure and read permission on it")
	b.mustHave()
	if state := c.State(); len(state) > 0 {
		t.Errorf("the state has %v", state)
	}
	c.Configure(b.provider + losing(ladder))
	c.Apply()
	b.mustExist("queues/%s/orders-hold-5s", "queues/%s/orders-hold-30s", "queues/%s/orders-hold-120s")
}

func TestDeletingWhatIsGoneSucceeds(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + everything)
	c.Apply()
	for _, queue := range []string{"orders", "orders-dlq", "orders-parked", "orders-hold-5s", "orders-hold-60s"} {
		b.request("DELETE", "queues/%s/"+queue, nil)
	}
	b.request("DELETE", "exchanges/%s/shop", nil)
	b.request("DELETE", "exchanges/%s/orders-retry", nil)
	tftest.Expect(t, c.Apply("-destroy", "-refresh=false"), "0 added, 0 changed, 6 destroyed")
}

func TestTopicWhoseFailureQueueDoesNotExistIsRefused(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = "all-failures"
  retry             = { delays = ["5s"] }
}
`)
	tftest.Expect(t, c.ApplyFails(), `Queue "all-failures" does not exist`, "would not reach it")
	b.mustHave()
	b.request("PUT", "queues/%s/all-failures", map[string]any{"durable": true})
	tftest.Expect(t, c.Apply(), "1 added, 0 changed, 0 destroyed")
	b.reject("orders")
	b.holdsEach("all-failures", 1)
}

func TestWhatIsAdoptedIsNotDestroyed(t *testing.T) {
	b := setup(t)
	tftest.ReplacesByAdoption(t, b.provider+losing(orders(""))+`
resource "redeliver_rabbitmq_exchange" "shop" {
  name = "shop"
  type = "fanout"
}
resource "redeliver_rabbitmq_binding" "shop" {
  source      = redeliver_rabbitmq_exchange.shop.name
  destination = redeliver_rabbitmq_topic.orders.name
}
`)
}
