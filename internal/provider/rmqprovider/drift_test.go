package rmqprovider_test

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// pair is a topic with its dead-letter queue; more goes into the topic.
func pair(more string) string {
	return `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
  ` + more + `
}
`
}

// shovePair is the same on classic queues, whose counts are never late.
func shovePair(more string) string {
	return `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "shove"
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  convention        = "shove"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }
  ` + more + `
}
`
}

func TestDriftOfAWorkQueueShowsEveryArgumentAndIsRepaired(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(pair(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`)))
	c.Apply()
	want := b.argumentsOf("orders")
	b.remake("orders", map[string]any{
		"x-queue-type": "quorum", "x-delivery-limit": 20, "x-dead-letter-exchange": "orders-retry", "x-dead-letter-routing-key": "elsewhere",
		"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish", "x-made-up": "1",
	})
	out := c.Plan()
	tftest.Expect(t, out, "redeliver_rabbitmq_topic.orders will be updated in-place",
		`~ "x-dead-letter-routing-key" = "\"elsewhere\"" -> "\"orders-dlq\""`,
		`~ "x-delivery-limit" = "20" -> "50"`,
		`- "x-made-up" = "\"1\"" -> null`,
		`~ bindings = [ + { + exchange = "amq.topic" + routing_key = "order.*" }`,
		"Plan: 0 to add, 1 to change, 0 to destroy",
		`Queue "orders" will be recreated`, "RabbitMQ cannot change a queue's arguments",
		"dead-letters a message after 20 redeliveries instead of 50. x-delivery-limit is 20 on the broker, and 50 in")
	c.Apply()
	if got := b.argumentsOf("orders"); !reflect.DeepEqual(got, want) {
		t.Errorf("repaired to %v, want %v", got, want)
	}
	b.mustExist("bindings/%s/e/amq.topic/q/orders")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestDriftOfADeadLetterQueueIsRepaired(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }`)
	c.Apply()
	b.remake("orders-dlq", map[string]any{"x-queue-type": "quorum", "x-message-ttl": 60000})
	out := c.Apply()
	tftest.Expect(t, out, `+ "x-delivery-limit" = "1000000"`, `- "x-message-ttl" = "60000" -> null`,
		`+ exchange = "orders-retry"`, "RabbitMQ deletes dead letters after 1m")
	b.mustExist("bindings/%s/e/orders-retry/q/orders-dlq")
	tftest.Expect(t, c.Plan(), "No changes")
}

// The topic dead-letters through an exchange, so the queue can be recreated under it. -replace would leave a gap.
func TestDeadLetterQueueThatIsPointedAtIsRepairedButNotReplaced(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(""))
	c.Apply()
	before, want := b.objects(), b.argumentsOf("orders-dlq")
	b.remake("orders-dlq", map[string]any{"x-queue-type": "quorum"})
	b.request("POST", "bindings/%s/e/orders-retry/q/orders-dlq", map[string]any{"routing_key": "orders-dlq"})
	out := c.Apply()
	tftest.ExpectNot(t, out, "still a dead-letter target")
	tftest.Expect(t, out, "0 added, 1 changed, 0 destroyed")
	if got := b.argumentsOf("orders-dlq"); !reflect.DeepEqual(got, want) {
		t.Errorf("repaired to %v, want %v", got, want)
	}
	tftest.Expect(t, c.Plan(), "No changes")
	tftest.Expect(t, c.ApplyFails("-replace=redeliver_rabbitmq_dead_letter_queue.orders"),
		"Could not delete the dead-letter queue", `Refusing to delete queue "orders-dlq"`, `"orders" dead-letters to it`)
	b.mustHave(before...)
	b.reject("orders")
	b.holdsEach("orders-dlq", 1)
}

func TestDriftOfATierIsRepairedInPlace(t *testing.T) {
	b := setup(t)
	ladder := `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["5s", "10m", "1h"]
}
`
	c := b.commandLine(b.provider + ladder)
	c.Apply()
	b.publish("orders-hold-3600s", 1)
	b.remake("orders-hold-5s", map[string]any{
		"x-queue-type": "quorum", "x-message-ttl": 9000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders",
		"x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish",
	})
	b.remake("orders-hold-600s", map[string]any{"x-queue-type": "classic"})
	out := c.Plan()
	tftest.Expect(t, out, "redeliver_rabbitmq_hold_ladder.orders will be updated in-place", `~ "x-message-ttl" = "9000" -> "5000"`, `~ "x-queue-type" = "\"classic\"" -> "\"quorum\""`,
		"Plan: 0 to add, 1 to change, 0 to destroy")
	tftest.Expect(t, out, `Queue "orders-hold-5s" will be recreated`,
		"wait 9s instead of 5s", "Its waiting retries are moved")
	tftest.Expect(t, out, `Queue "orders-hold-600s" will be recreated`,
		"This is a classic queue instead of a quorum queue")
	c.Apply()
	if got := b.argumentsOf("orders-hold-5s")["x-message-ttl"]; got != 5000.0 {
		t.Errorf("repaired to a delay of %v", got)
	}
	b.mustExist("bindings/%s/e/orders-retry/q/orders-hold-5s", "bindings/%s/e/orders-retry/q/orders-hold-600s")
	// The tier that did not differ kept its message.
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-hold-3600s", 1)
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestTierThatIsMissingIsMadeAgain(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(`
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["5s", "10m"]
}
`))
	c.Apply()
	b.request("DELETE", "queues/%s/orders-hold-5s", nil)
	tftest.Expect(t, c.Plan(), `+ "orders-hold-5s" = {`, `+ "x-message-ttl" = "5000"`, "Plan: 0 to add, 1 to change, 0 to destroy")
	c.Apply()
	b.mustExist("queues/%s/orders-hold-5s", "bindings/%s/e/orders-retry/q/orders-hold-5s")
	tftest.Expect(t, c.Plan(), "No changes")

	// All of them: the ladder is gone.
	b.request("DELETE", "queues/%s/orders-hold-5s", nil)
	b.request("DELETE", "queues/%s/orders-hold-600s", nil)
	tftest.Expect(t, c.Plan(), "Plan: 1 to add, 0 to change, 0 to destroy")
}

func TestMissingRoutesAreShownAndRepaired(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(orders(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`)))
	c.Apply()
	unbind := func(exchange, queue, key string) {
		t.Helper()
		b.request("DELETE", fmt.Sprintf("bindings/%%s/e/%s/q/%s/%s", exchange, queue, key), nil)
	}
	unbind("amq.topic", "orders", "order.%%2A")
	unbind("orders-retry", "orders-dlq", "orders-dlq")
	unbind("orders-retry", "orders-parked", "orders-parked")
	unbind("orders-retry", "orders-hold-30s", "orders-hold-30s")
	out := c.Plan()
	tftest.Expect(t, out, "Plan: 0 to add, 4 to change, 0 to destroy")
	for _, key := range []string{"order.*", "orders-dlq", "orders-parked", "orders-hold-30s"} {
		tftest.Expect(t, out, fmt.Sprintf("+ routing_key = %q", key))
	}
	c.Apply()
	b.mustExist("bindings/%s/e/amq.topic/q/orders", "bindings/%s/e/orders-retry/q/orders-dlq", "bindings/%s/e/orders-retry/q/orders-parked",
		"bindings/%s/e/orders-retry/q/orders-hold-30s")

	b.request("DELETE", "exchanges/%s/orders-retry", nil)
	out = c.Plan()
	tftest.Expect(t, out, "redeliver_rabbitmq_topic.orders will be updated in-place", `~ exchanges = [ + "orders-retry", ]`)
	tftest.Expect(t, out, "Plan: 0 to add, 4 to change, 0 to destroy")
	c.Apply()
	b.mustExist("exchanges/%s/orders-retry", "bindings/%s/e/orders-retry/q/orders-dlq", "bindings/%s/e/orders-retry/q/orders-hold-120s")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestMissingWayHomeIsShownAndRepaired(t *testing.T) {
	b := setup(t)
	// A binding of the topic's own that repeats the convention's is still the convention's.
	c := b.commandLine(b.provider + losing(`
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  convention         = "acemq"
  allow_message_loss = true
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "acemq.retry", routing_key = "orders" }]
}
`))
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	b.request("DELETE", "bindings/%s/e/acemq.retry/q/orders/orders", nil)
	tftest.Expect(t, c.Apply(), `~ home_bindings = [ + { + exchange = "acemq.retry" + routing_key = "orders" }`, "0 added, 1 changed, 0 destroyed")
	b.mustExist("bindings/%s/e/acemq.retry/q/orders")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestExchangeOfAnotherKindIsShown(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(`resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }`))
	c.Apply()
	b.request("DELETE", "exchanges/%s/orders-retry", nil)
	b.request("PUT", "exchanges/%s/orders-retry", map[string]any{"type": "fanout", "durable": true})
	tftest.Expect(t, c.Apply(), `~ exchanges = [ - "orders-retry (fanout)", + "orders-retry", ]`)
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestQueueThatIsDeletedByHandIsPlannedAgain(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(pair("")))
	c.Apply()
	b.request("DELETE", "queues/%s/orders", nil)
	b.request("DELETE", "queues/%s/orders-dlq", nil)
	tftest.Expect(t, c.Apply(), "Plan: 2 to add, 0 to change, 0 to destroy", "2 added")
	b.mustExist("queues/%s/orders", "queues/%s/orders-dlq")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestIgnoredArgumentsAreLeftAsTheyAre(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(shovePair("")))
	c.Apply()
	b.remake("orders", map[string]any{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders-dlq", "x-max-priority": 5, "x-made-up": true})
	tftest.Expect(t, c.Plan(), `- "x-made-up" = "true" -> null`, `- "x-max-priority" = "5" -> null`)
	c.Configure(b.provider + losing(shovePair(`ignore_arguments = ["x-made-up", "x-max-priority"]`)))
	tftest.Expect(t, c.Apply(), "+ ignore_arguments", "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
	if got := b.argumentsOf("orders")["x-max-priority"]; got != 5.0 {
		t.Errorf("the queue was touched: x-max-priority is %v", got)
	}
	// Without it they are drift again.
	c.Configure(b.provider + losing(shovePair(`ignore_arguments = ["x-made-up"]`)))
	tftest.Expect(t, c.Apply(), `- "x-max-priority" = "5" -> null`, "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestClassicQueueWithoutItsTypeWrittenOutIsNoDrift(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + losing(shovePair("")))
	c.Apply()
	b.remake("orders", map[string]any{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders-dlq"})
	b.remake("orders-dlq", map[string]any{"x-queue-mode": "lazy"})
	tftest.Expect(t, c.Plan("-detailed-exitcode"), "No changes")
}

func TestClassicQueueStaysClassicWhereTheVHostsDefaultIsQuorum(t *testing.T) {
	b := setup(t)
	b.request("PUT", "vhosts/%s", map[string]any{"default_queue_type": "quorum"})
	c := b.commandLine(b.provider + losing(shovePair("")))
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	if got := b.argumentsOf("orders")["x-queue-type"]; got != "classic" {
		t.Errorf("x-queue-type is %v", got)
	}
	// By hand the default does its work, where the broker has one, and that is drift.
	if !rmqtest.HasVersion(b.broker, "4.0") {
		return
	}
	b.remake("orders", map[string]any{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders-dlq"})
	tftest.Expect(t, c.Plan(), `~ "x-queue-type" = "\"quorum\"" -> "\"classic\""`)
}

func TestExtraArgumentsKeepTheirTypes(t *testing.T) {
	b := setup(t)
	config := func(length string) string {
		return b.provider + losing(fmt.Sprintf(`
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic           = "orders"
  convention      = "shove"
  extra_arguments = {
    number = %s, text = "5000", yes = true, no = false, fraction = 1.5, list = [1, "1", [true]], map = { a = { b = 2 } }
    tolist = tolist(["x"]), tomap = tomap({ y = 1 })
  }
}
`, length))
	}
	c := b.commandLine(config("5000"))
	tftest.ExpectNot(t, c.Plan(), "known after apply")
	c.Apply()
	want := map[string]any{
		"x-queue-type": "classic", "number": 5000.0, "text": "5000", "yes": true, "no": false, "fraction": 1.5,
		"list": []any{1.0, "1", []any{true}}, "map": map[string]any{"a": map[string]any{"b": 2.0}}, "tolist": []any{"x"}, "tomap": map[string]any{"y": 1.0},
	}
	if got := b.argumentsOf("orders-dlq"); !reflect.DeepEqual(got, want) {
		t.Errorf("arguments %v, want %v", got, want)
	}
	tftest.Expect(t, c.Plan(), "No changes")
	// The text is not the number.
	c.Configure(config(`"5000"`))
	tftest.Expect(t, c.Apply(), `~ "number" = "5000" -> "\"5000\""`)
	if got := b.argumentsOf("orders-dlq")["number"]; got != "5000" {
		t.Errorf("number is %v (%T)", got, got)
	}
	// Removing it unsets it.
	c.Configure(b.provider + losing(`
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic      = "orders"
  convention = "shove"
}
`))
	tftest.Expect(t, c.Apply(), `- "text" = "\"5000\"" -> null`)
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestDriftOfAnExchange(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_exchange" "shop" {
  name            = "shop"
  type            = "topic"
  extra_arguments = { "alternate-exchange" = "amq.fanout" }
}
`)
	c.Apply()
	b.request("DELETE", "exchanges/%s/shop", nil)
	b.request("PUT", "exchanges/%s/shop", map[string]any{"type": "direct", "durable": false, "arguments": map[string]any{"x-made-up": 1}})
	tftest.Expect(t, c.Apply(), `+ "alternate-exchange" = "\"amq.fanout\""`, `- "x-made-up" = "1" -> null`,
		`~ durable = false -> true`, `~ type = "direct" -> "topic"`, "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
	b.request("DELETE", "exchanges/%s/shop", nil)
	tftest.Expect(t, c.Plan(), "Plan: 1 to add, 0 to change, 0 to destroy")
}

func TestBindingThatIsRemovedByHandIsPlannedAgain(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shop + `
resource "redeliver_rabbitmq_binding" "shop" {
  source           = redeliver_rabbitmq_exchange.shop.name
  destination      = "amq.headers"
  destination_type = "exchange"
  routing_key      = "a"
  arguments        = { n = 5000 }
}
`)
	c.Apply()
	b.request("DELETE", "bindings/%s/e/shop/e/amq.headers/a~"+b.hashOf("shop", "amq.headers"), nil)
	tftest.Expect(t, c.Apply(), "redeliver_rabbitmq_binding.shop will be created", "1 added, 0 changed, 0 destroyed")
	// One with an argument that only looks the same is another one.
	b.request("DELETE", "bindings/%s/e/shop/e/amq.headers/a~"+b.hashOf("shop", "amq.headers"), nil)
	b.request("POST", "bindings/%s/e/shop/e/amq.headers", map[string]any{"routing_key": "a", "arguments": map[string]any{"n": "5000"}})
	tftest.Expect(t, c.Plan(), "redeliver_rabbitmq_binding.shop will be created")
	// With its exchange it is gone too.
	b.request("DELETE", "exchanges/%s/shop", nil)
	tftest.Expect(t, c.Plan(), "Plan: 2 to add")
}

// hashOf is the part of a binding's address that stands for its arguments.
func (b *bundle) hashOf(source, destination string) string {
	b.t.Helper()
	_, answer := rmqtest.Request(b.t, b.broker, http.MethodGet, b.path("bindings/%s/e/"+source+"/e/"+destination), nil)
	_, rest, _ := strings.Cut(string(answer), `"properties_key":"a~`)
	hash, _, _ := strings.Cut(rest, `"`)
	return hash
}
