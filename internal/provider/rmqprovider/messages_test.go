package rmqprovider_test

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// hold takes n messages out of a queue and acknowledges none of them.
func (b *bundle) hold(queue string, n int) *amqp091.Channel {
	b.t.Helper()
	channel, deliveries := rmqtest.Consume(b.t, b.broker, b.vhost, queue)
	for range n {
		<-deliveries
	}
	return channel
}

// TestQueueWithMessagesIsNotDestroyed is about messages that are ready, with exact depths and with statistics alone.
func TestQueueWithMessagesIsNotDestroyed(t *testing.T) {
	for name, provider := range map[string]func(*bundle) string{
		"with AMQP endpoints":    func(b *bundle) string { return b.provider },
		"without AMQP endpoints": func(b *bundle) string { return b.block("") },
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			config := provider(b) + orders(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`)
			c := b.commandLine(config)
			c.Apply()
			b.publish("orders", 3)
			b.publish("orders-hold-120s", 1)
			b.waitCounted("orders", 3)
			b.waitCounted("orders-hold-120s", 1)
			c.refuses([]string{"-destroy"}, `Error: Queue "orders" holds messages`, `queue "orders" holds 3 messages (3 ready, 0 unacknowledged)`,
				`queue "orders-hold-120s" holds 1 message`, "this plan destroys them. Drain them first", "delete_non_empty = true")

			// The hold queue's message would come home to nothing.
			rmqtest.Drain(t, b.broker, b.vhost, "orders")
			c.refuses([]string{"-destroy", "-target=redeliver_rabbitmq_topic.orders"}, `queue "orders-hold-120s" holds 1 message`)

			rmqtest.Drain(t, b.broker, b.vhost, "orders-hold-120s")
			c.Apply("-destroy")
			b.mustHave()
		})
	}
}

func TestQueueWithUnacknowledgedMessagesIsNotDestroyed(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`))
	c.Apply()
	b.publish("orders", 2)
	channel := b.hold("orders", 2)
	b.waitCounted("orders", 2)
	c.refuses([]string{"-destroy"}, `queue "orders" holds 2 messages (0 ready, 2 unacknowledged)`)
	if err := channel.Ack(2, true); err != nil {
		t.Fatal(err)
	}
	// A consumer that holds nothing is no reason to refuse.
	c.Apply("-destroy")
	b.mustHave()
}

// TestQueueWhoseMessagesWaitToBeDeadLetteredIsNotDestroyed is about messages that are neither ready nor unacknowledged.
func TestQueueWhoseMessagesWaitToBeDeadLetteredIsNotDestroyed(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(""))
	c.Apply()
	b.request("DELETE", "bindings/%s/e/orders-retry/q/orders-dlq/orders-dlq", nil)
	b.publish("orders", 1)
	channel := b.hold("orders", 1)
	if err := channel.Reject(1, false); err != nil {
		t.Fatal(err)
	}
	if err := channel.Close(); err != nil {
		t.Fatal(err)
	}
	// What is neither ready nor unacknowledged shows in the statistics alone: see the race that rabbitmqadmin documents.
	b.waitCounted("orders", 1)
	const waiting = `queue "orders" holds 1 message (0 ready, 0 unacknowledged, 1 waiting to be dead-lettered`
	c.refuses([]string{"-destroy"}, `Error: Queue "orders" holds messages`, waiting, "this plan destroys it")
	c.Configure(b.provider + pair(replaceIt+"delivery_limit = 60"))
	c.refuses(nil, `Error: Queue "orders" holds messages`, waiting, "this plan recreates or renames it")
	c.Configure(b.provider + pair("delivery_limit = 60\nallow_default_exchange_loss = true"))
	c.Apply()
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 1)
}

// TestPlanSaysWhatItCouldNotCount: counts that a broker does not have, and a list of them that fails.
func TestPlanSaysWhatItCouldNotCount(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.blockAt(p.URL, b.broker.Username(), b.broker.Password(), "max_retries = 0") + losing(pair("")))
	c.Apply()
	counts := func(status int, body string) {
		p.answer(func(w http.ResponseWriter, r *http.Request) bool {
			if !r.URL.Query().Has("enable_queue_totals") {
				return false
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(status)
			_, _ = fmt.Fprint(w, body)
			return true
		})
	}
	none := `[{"name":"orders","type":"quorum","state":"down"},{"name":"orders-dlq","type":"quorum","state":"running"}]`
	counts(http.StatusOK, none)
	out := c.Plan("-destroy")
	for _, queue := range []string{"orders", "orders-dlq"} {
		tftest.Expect(t, out, fmt.Sprintf(`Warning: Queue %q may hold messages`, queue),
			"may hold messages (no count). The queue was just created", "This plan destroys it")
	}
	tftest.ExpectNot(t, out, "was not checked")
	counts(http.StatusInternalServerError, `{"error":"Internal Server Error","reason":"out of sorts"}`)
	tftest.Expect(t, c.Plan("-destroy"), "Warning: The plan was not checked against the broker", "out of sorts", "messages in queues that it deletes")
	p.answerNoMore()
	tftest.ExpectNot(t, c.Apply("-destroy"), "was not checked")
}

func TestLadderWithMessagesInOneTierIsNotDestroyed(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["5s", "30s", "1h"]
}
`)
	c.Apply()
	b.publish("orders-hold-3600s", 2)
	c.refuses([]string{"-destroy"}, `Error: Queue "orders-hold-3600s" holds messages`, `queue "orders-hold-3600s" holds 2 messages`)
}

func TestDeadLetterQueueIsNotDestroyedWhileAQueuePointsAtIt(t *testing.T) {
	b := setup(t)
	topic := `
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = "orders-dlq"
  retry             = { delays = ["5s"] }
}
`
	c := b.commandLine(b.provider + `resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }` + topic)
	c.Apply()
	c.Configure(b.provider + topic)
	c.refuses(nil, `Error: Topic "orders" needs queue "orders-dlq"`, "Keep its resource")
}

func TestQueueWithMessagesIsRecreatedOnlyWhenToldTo(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(""))
	c.Apply()
	before := b.objects()
	b.publish("orders", 4)
	b.waitCounted("orders", 4)
	c.Configure(b.provider + pair(replaceIt+"delivery_limit = 60"))
	c.refuses(nil, `Error: Queue "orders" holds messages`, "holds 4 messages", "this plan recreates or renames it", `on_argument_change = "migrate"`, "delete_non_empty = true")
	if n := rmqtest.Depth(t, b.broker, b.vhost, "orders"); n != 4 {
		t.Errorf("%d messages are left, want 4", n)
	}
	// Said in the configuration, the same apply goes through; a refused one did not make that stick.
	c.Configure(b.provider + pair(replaceIt+"delivery_limit = 60\ndelete_non_empty = true"))
	tftest.Expect(t, c.Plan(), "holds 4 messages", "delete_non_empty is true, so the messages will be lost")
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	b.mustHave(before...)
	if n := rmqtest.Depth(t, b.broker, b.vhost, "orders"); n != 0 {
		t.Errorf("%d messages are in the new queue", n)
	}
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestDeleteNonEmptyNeedsAnApplyBeforeADestroy(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shovePair(""))
	c.Apply()
	b.publish("orders", 1)
	b.publish("orders-dlq", 1)
	losingConfig := b.provider + losing(shovePair(""))
	c.Configure(losingConfig)
	// The state does not know of it yet.
	c.refuses([]string{"-destroy"}, `queue "orders" holds 1 message`, "apply delete_non_empty = true before the destroy")
	c.Apply()
	tftest.Expect(t, c.Apply("-destroy"), "delete_non_empty is true, so the messages will be lost", "2 destroyed")
	b.mustHave()
}

func TestRecreatedQueueKeepsItsBindings(t *testing.T) {
	b := setup(t)
	config := func(more string) string {
		return b.provider + shop + shovePair(more) + `
resource "redeliver_rabbitmq_binding" "orders" {
  source      = "amq.headers"
  destination = redeliver_rabbitmq_topic.orders.name
  arguments   = { x-match = "all", n = 5 }
}
`
	}
	c := b.commandLine(config(`bindings = [{ exchange = "amq.topic", routing_key = "kept" }, { exchange = "amq.topic", routing_key = "dropped" }]`))
	c.Apply()
	b.request("POST", "bindings/%s/e/shop/q/orders", map[string]any{"routing_key": "foreign", "arguments": map[string]any{"a": "1"}})
	// Those of others, and those that the configuration still has.
	c.Configure(config("max_priority = 5\n" + `bindings = [{ exchange = "amq.topic", routing_key = "kept" }, { exchange = "amq.topic", routing_key = "new" }]`))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	b.mustHave("queue orders", "queue orders-dlq", "exchange shop", "binding amq.topic -> orders (kept)", "binding amq.topic -> orders (new)",
		"binding shop -> orders (foreign)", "binding amq.headers -> orders ()")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestReplacedQueueWhoseExchangeIsGoneIsAWarning(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shovePair(""))
	c.Apply()
	// It goes with its last binding, which goes with the queue.
	b.request("PUT", "exchanges/%s/fleeting", map[string]any{"type": "topic", "durable": true, "auto_delete": true})
	b.request("POST", "bindings/%s/e/fleeting/q/orders", map[string]any{"routing_key": "a"})
	before := b.objects()
	c.Configure(b.provider + shovePair("max_priority = 5"))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	b.mustHave(before...) // an update never leaves the exchange without a binding
	tftest.ExpectNot(t, c.Apply(replaceOrders), "are gone")
	b.mustHave(before...)

	c.Configure(b.provider + shovePair("max_priority = 5\ndelete_non_empty = true"))
	c.Apply()
	tftest.Expect(t, c.Apply(replaceOrders),
		"Warning: Bindings of a replaced queue are gone", `exchange "fleeting" to queue "orders" with key "a"`, "1 added, 0 changed, 1 destroyed")
}

func TestTierIsAddedInPlace(t *testing.T) {
	b := setup(t)
	config := func(delays string) string {
		return b.provider + losing(strings.Replace(orders(""), `["5s", "30s", "2m"]`, delays, 1))
	}
	c := b.commandLine(config(`["30s"]`))
	c.Apply()
	c.Configure(config(`["500ms", "30s", "5m"]`))
	out := c.Plan()
	tftest.Expect(t, out, `+ "orders-hold-300s" = {`, `+ "orders-hold-500ms" = {`, "Plan: 0 to add, 2 to change, 0 to destroy")
	tftest.ExpectNot(t, out, "known after apply", "Apply recreates", "moves to")
	c.Apply()
	b.mustExist("queues/%s/orders-hold-500ms", "queues/%s/orders-hold-300s", "bindings/%s/e/orders-retry/q/orders-hold-300s")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestTierThatExistsAlreadyIsNotAdded(t *testing.T) {
	b := setup(t)
	config := func(delays string) string {
		return b.provider + fmt.Sprintf("resource \"redeliver_rabbitmq_hold_ladder\" \"orders\" {\n  topic = \"orders\"\n  convention = \"shove\"\n  delays = %s\n}\n", delays)
	}
	c := b.commandLine(config(`["5s"]`))
	c.Apply()
	b.request("PUT", "queues/%s/orders-hold-30s", map[string]any{"durable": true})
	c.Configure(config(`["30s", "1m"]`))
	c.refuses(nil, `Error: Queue "orders-hold-30s" already exists`)
	b.request("DELETE", "queues/%s/orders-hold-30s", nil)
	c.Apply()
	b.mustHave("queue orders-hold-30s", "queue orders-hold-60s")
}

// Without AMQP no message can be moved.
func TestTierThatIsRemovedIsWaitedOutWithoutAMQP(t *testing.T) {
	b := setup(t)
	provider := b.withoutAMQP()
	config := func(delays string) string {
		return provider + strings.Replace(orders(""), `["5s", "30s", "2m"]`, delays, 1)
	}
	c := b.commandLine(config(`["8s", "10m"]`))
	c.Apply()
	c.Configure(config(`["10m"]`))
	b.sendTo("", "orders-hold-8s", 0, 2)
	out := c.Apply()
	tftest.Expect(t, out, `- "orders-hold-8s" = {`, "0 added, 2 changed, 0 destroyed")
	b.mustBeGone("queues/%s/orders-hold-8s")
	b.holdsEach("orders", 2)
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestMessagesOfARemovedTierMoveToTheNextLongerOne(t *testing.T) {
	b := setup(t)
	config := func(delays string) string {
		return b.provider + strings.Replace(orders(`retry = { strategy = "republish" }`), `["5s", "30s", "2m"]`, delays, 1)
	}
	c := b.commandLine(config(`["10m", "1h", "2h", "3h"]`))
	c.Apply()
	b.sendTo("orders-retry", "orders-hold-3600s", 0, 2)
	c.Configure(config(`["10m", "2h", "3h"]`))
	tftest.Expect(t, c.Apply(), `Queue "orders-hold-3600s" moves to "orders-hold-7200s"`, "0 added, 2 changed, 0 destroyed")
	b.mustBeGone("queues/%s/orders-hold-3600s")
	tftest.Expect(t, c.Plan(), "No changes")
	b.holdsEach("orders-hold-7200s", 2)
}

func TestTierThatIsRemovedAndStuckIsKept(t *testing.T) {
	b := setup(t)
	config := func(delays, more string) string {
		return b.provider + fmt.Sprintf("resource \"redeliver_rabbitmq_hold_ladder\" \"orders\" {\n  topic = \"orders\"\n  delays = %s\n  %s\n}\n", delays, more)
	}
	c := b.commandLine(config(`["300ms", "1h"]`, ""))
	c.Apply()
	// There is no work queue: at-least-once keeps the message.
	b.publish("orders-hold-300ms", 1)
	b.waitCounted("orders-hold-300ms", 1)
	c.Configure(config(`["1h", "2h"]`, `timeouts = { update = "30s" }`))
	tftest.Expect(t, c.Plan(), `Queue "orders-hold-300ms" moves to "orders-hold-3600s"`)
	out := c.ApplyFails()
	tftest.Expect(t, out, "Could not update the hold ladder", `queue "orders-hold-300ms" holds 1 message`, "apply again")
	b.waitCounted("orders-hold-300ms", 1)
	// The tier that was added is kept, and the next apply goes on from there.
	b.mustExist("queues/%s/orders-hold-7200s")
	tftest.Expect(t, c.Plan(), "- migrating = true", "0 to add, 1 to change, 0 to destroy")
	c.Configure(config(`["1h", "2h"]`, "delete_non_empty = true"))
	tftest.Expect(t, c.Apply(), "delete_non_empty is true, so the messages will be lost")
	b.mustBeGone("queues/%s/orders-hold-300ms")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestInterruptedRemovalOfATierIsReverted(t *testing.T) {
	b := setup(t)
	config := func(delays string) string {
		return b.provider + fmt.Sprintf("resource \"redeliver_rabbitmq_hold_ladder\" \"orders\" {\n  topic = \"orders\"\n  delays = %s\n}\n", delays)
	}
	c := b.commandLine(config(`["1h", "2h"]`))
	c.Apply()
	before := b.objects()
	b.sendTo("", "orders-hold-3600s", 0, 1)
	unacked := b.hold("orders-hold-3600s", 1) // keeps the apply from ending
	c.Configure(config(`["2h"]`))
	out := c.Interrupt(func() bool { return !b.exists("bindings/%s/e/orders-retry/q/orders-hold-3600s") }, "apply", "-no-color", "-input=false", "-auto-approve")
	tftest.Expect(t, out, "Could not update the hold ladder", "context canceled")
	if err := unacked.Close(); err != nil {
		t.Fatal(err)
	}
	b.sendTo("orders-retry", "orders-hold-3600s", 1, 2) // the old key still reaches a tier
	c.Configure(config(`["1h", "2h"]`))
	c.Apply()
	b.mustHave(before...)
	tftest.Expect(t, c.Plan(), "No changes")
	var ids []string
	for _, queue := range []string{"orders-hold-3600s", "orders-hold-7200s"} {
		for _, d := range rmqtest.Drain(t, b.broker, b.vhost, queue) {
			ids = append(ids, d.MessageId)
		}
	}
	if slices.Sort(ids); !slices.Equal(ids, []string{"0", "1"}) {
		t.Errorf("the tiers have the messages %q, want 0 and 1", ids)
	}
}

func TestTierThatDiffersIsRepairedWithItsMessages(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic      = "orders"
  convention = "shove"
  delays     = ["5s", "1h"]
}
`)
	c.Apply()
	b.remake("orders-hold-3600s", map[string]any{})
	b.sendTo("", "orders-hold-3600s", 0, 3)
	tftest.Expect(t, c.Apply(), "Its waiting retries are moved", "3 messages were moved out", "3 back into it")
	b.holdsEach("orders-hold-3600s", 3)
	if got := b.argumentsOf("orders-hold-3600s")["x-message-ttl"]; got != 3600000.0 {
		t.Errorf("repaired to a delay of %v", got)
	}
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestExchangeInUseIsNotDeleted(t *testing.T) {
	b := setup(t)
	config := func(more string) string {
		return b.provider + fmt.Sprintf("resource \"redeliver_rabbitmq_exchange\" \"shop\" {\n  name = \"shop\"\n  type = \"direct\"\n  %s\n}\n", more)
	}
	c := b.commandLine(config(""))
	c.Apply()
	// A dead-letter argument counts, which RabbitMQ itself does not look at.
	b.request("PUT", "queues/%s/other", map[string]any{"durable": true, "arguments": map[string]any{"x-dead-letter-exchange": "shop"}})
	c.refuses([]string{"-destroy"}, `Error: Exchange "shop" is still used`, `queue "other", as its x-dead-letter-exchange`, "delete_in_use = true")
	b.request("POST", "bindings/%s/e/shop/q/other", map[string]any{"routing_key": "a"})
	tftest.Expect(t, c.ApplyFails("-replace=redeliver_rabbitmq_exchange.shop"), "is still used", `routing key "a"`)
	b.mustExist("exchanges/%s/shop", "bindings/%s/e/shop/q/other")
	// Replaced all the same, its bindings come back.
	c.Configure(config("delete_in_use = true"))
	tftest.Expect(t, c.Apply("-replace=redeliver_rabbitmq_exchange.shop"), "1 added, 0 changed, 1 destroyed")
	b.mustExist("exchanges/%s/shop", "bindings/%s/e/shop/q/other")
	c.Apply("-destroy")
	b.mustHave("queue other")
}
