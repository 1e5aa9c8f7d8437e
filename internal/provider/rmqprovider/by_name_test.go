package rmqprovider_test

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// runJob publishes numbered messages by a queue's name, and disconnects.
func (b *bundle) runJob(queue string, from, to int) {
	b.t.Helper()
	var messages []amqp091.Publishing
	for i := from; i < to; i++ {
		messages = append(messages, amqp091.Publishing{MessageId: fmt.Sprint(i), DeliveryMode: amqp091.Persistent})
	}
	rmqtest.Publish(b.t, b.broker, b.vhost, "", queue, messages...)
}

// withSilentJob applies a topic whose queue is empty, after a job has published to its name.
func (b *bundle) withSilentJob(config string) *commandLine {
	c := b.commandLine(b.provider + config)
	c.Apply()
	b.runJob("orders", 0, 3)
	b.holdsEach("orders", 3)
	b.awaitPublishes("exchanges/%s/amq.default")
	b.awaitPublishes("queues/%s/orders")
	return c
}

// acknowledgement returns the setting that a diagnostic advises.
func acknowledgement(t *testing.T, out string) string {
	t.Helper()
	setting := regexp.MustCompile(`acknowledge_warnings\s+=\s+\["unused_queue_name[^]]*]`).FindString(out)
	if setting == "" {
		t.Fatalf("no acknowledgement is advised:\n%s", out)
	}
	return strings.Join(strings.Fields(setting), " ")
}

func TestQueueIsNotRecreatedAfterPublishesByName(t *testing.T) {
	b := setup(t)
	c := b.withSilentJob(boundOrders(""))

	c.Configure(b.provider + boundOrders(lengthLimit))
	out := c.PlanFails()
	tftest.Expect(t, out, "3 messages by queue name", "replay")
	b.followLimitAdvice(c, out, boundOrders)

	c.Configure(b.provider + boundOrders("delivery_limit = 70"))
	c.Configure(b.provider + boundOrders("delivery_limit = 70\n"+acknowledgement(t, c.PlanFails())))
	tftest.ExpectNot(t, c.Apply(), "default exchange")
	b.limited(70)
}

func TestSilentQueueIsRecreatedAfterPublishesToAnotherName(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders(""))
	c.Apply()
	b.runJob("orders-dlq", 0, 3)
	b.awaitPublishes("exchanges/%s/amq.default")

	c.Configure(b.provider + boundOrders("delivery_limit = 70"))
	tftest.ExpectNot(t, c.Apply(), "by queue name")
	b.limited(70)
	b.holdsEach("orders-dlq", 3)
}

func TestDriftIsRepairedAfterPublishesByName(t *testing.T) {
	b := setup(t)
	c := b.withSilentJob(boundOrders("delivery_limit = 70"))
	arguments := b.argumentsOf("orders")
	arguments["x-delivery-limit"] = 80
	b.remake("orders", arguments)

	tftest.Expect(t, c.Apply(), "may get messages through the default exchange")
	b.limited(70)
}

func TestOnlyAnIdleTopicIsReplacedAfterPublishesByName(t *testing.T) {
	b := setup(t)
	const idle = `
resource "redeliver_rabbitmq_dead_letter_queue" "idle" { topic = "idle" }
resource "redeliver_rabbitmq_topic" "idle" {
  name              = "idle"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.idle.name
}`
	c := b.withSilentJob(boundOrders("") + idle)
	b.waitCounted("orders", 0)
	c.Apply("-replace=redeliver_rabbitmq_topic.idle")

	c.Configure(b.provider + boundOrders(acknowledgement(t, c.PlanFails(replaceOrders))) + idle)
	c.Apply(replaceOrders)
}

// renamedOrders is [boundOrders] under the name "sales".
func renamedOrders(more string) string {
	return strings.NewReplacer(`= "orders"`, `= "sales"`).Replace(boundOrders(more)) +
		`output "manifest" { value = redeliver_rabbitmq_topic.orders.manifest }` + "\n"
}

func TestRenameKeepsANameThatMayBeUsed(t *testing.T) {
	b := setup(t)
	c := b.withSilentJob(boundOrders(""))
	c.Configure(b.provider + renamedOrders(""))
	tftest.Expect(t, c.Apply(), `A change of "orders" is pending`)
	release := acknowledgement(t, c.Plan("-detailed-exitcode"))

	b.runJob("orders", 0, 20)
	b.send(20, 25)
	b.waitCounted("orders", 20)
	tftest.Expect(t, c.redeliver(1, "status", "-"), `20 messages under its old name "orders"`)
	tftest.ExpectNot(t, c.Apply(), "interrupted")
	b.holdsEach("sales", 25)

	c.Configure(b.provider + renamedOrders("") + `
resource "redeliver_rabbitmq_topic" "other" {
  name               = "orders"
  allow_message_loss = true
}`)
	mustEqual(t, "the advice to a new topic", acknowledgement(t, c.PlanFails()), release)

	b.runJob("orders", 0, 2)
	c.Configure(b.provider + renamedOrders(release))
	out := c.Apply()
	tftest.Expect(t, out, `The old queue "orders" will be deleted`)
	tftest.ExpectNot(t, out, `A change of "orders" is pending`)
	b.holdsEach("sales", 2)
	b.mustBeGone("queues/%s/orders", "queues/%s/orders-dlq", "exchanges/%s/orders-retry")
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning")
}

func TestKeptNameIsDestroyedWithItsTopic(t *testing.T) {
	b := setup(t)
	c := b.withSilentJob(boundOrders(""))
	c.Configure(b.provider + renamedOrders(""))
	c.Apply()

	b.runJob("orders", 0, 1)
	c.refuses([]string{"-destroy"}, `Queue "orders" holds messages`)
	b.holdsEach("orders", 1)
	b.waitCounted("orders", 0)
	c.Apply("-destroy")
	b.mustHave()
}

func shoveLadder(delay, more string) string {
	return fmt.Sprintf(`
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic      = "orders"
  convention = "shove"
  delays     = [%q]
  %s
}`, delay, more) + strings.Replace(shovePair("hold_queues = redeliver_rabbitmq_hold_ladder.orders.queues"),
		`{ delays = ["5s"] }`, `{ strategy = "republish" }`, 1)
}

func TestHoldQueueIsKeptForAnotherLibrary(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shoveLadder("1s", ""))
	c.Apply()
	_, deliveries := rmqtest.Consume(t, b.broker, b.vhost, "orders")
	b.awaitConsumerDetails("orders")

	c.Configure(b.provider + shoveLadder("2s", ""))
	release := acknowledgement(t, c.Apply())
	b.runJob("orders-hold-1s", 0, 5)
	returned := 0
	testkit.WaitFor(t, func() (bool, string) {
		select {
		case d := <-deliveries:
			testkit.Must(t, d.Ack(false))
			returned++
		default:
		}
		return returned == 5, fmt.Sprint(returned, " of 5 retries have returned")
	})

	c.Configure(b.provider + shoveLadder("2s", release))
	c.Apply()
	b.mustBeGone("queues/%s/orders-hold-1s")
}

func (c *commandLine) openOurConsumer() {
	b := c.b
	text, _ := c.State()["redeliver_rabbitmq_topic.orders"].Values["manifest"].(string)
	manifest, err := redeliver.ParseManifest([]byte(text))
	testkit.Must(b.t, err)

	consumer, err := rabbitmq.Open(b.t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURL(b.vhost), Manifest: manifest,
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome {
			return redeliver.Ack()
		}),
	})
	testkit.Must(b.t, err)
	b.t.Cleanup(func() { consumer.Close() })
	b.awaitConsumerDetails("orders")
}

func TestHoldQueueIsKeptWhileOurConsumerRetriesByName(t *testing.T) {
	for name, isCounted := range map[string]bool{"seen by the statistics": true, "seen by the move": false} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			p := newProxy(t, b.broker, "")
			c := b.commandLine(b.throughProxy(p) + shoveLadder("5s", ""))
			c.Apply()
			c.openOurConsumer()

			ch := rmqtest.Channel(t, b.broker, b.vhost)
			flow := testkit.StartFlow(t, func(ctx context.Context) error {
				return ch.PublishWithContext(ctx, "", "orders-hold-5s", false, false, amqp091.Publishing{})
			}, func(context.Context) error { return nil })
			b.awaitPublishes("queues/%s/orders-hold-5s")
			p.answer(func(w http.ResponseWriter, r *http.Request) bool {
				isHidden := !isCounted && r.URL.Query().Has("msg_rates_age")
				if isHidden {
					fmt.Fprint(w, "{}")
				}
				return isHidden
			})

			c.Configure(b.throughProxy(p) + shoveLadder("6s", ""))
			release := acknowledgement(t, c.Apply())
			b.mustExist("queues/%s/orders-hold-5s")
			tftest.Expect(t, c.Plan(), "No changes", "is pending")

			flow.StopAndExpectAll()
			c.Configure(b.throughProxy(p) + shoveLadder("6s", release))
			c.Apply()
			b.mustBeGone("queues/%s/orders-hold-5s")
		})
	}
}

// TestOurConsumerLeavesNoSignOfPublishesByName uses shove, under which the consumer checks the default exchange.
func TestOurConsumerLeavesNoSignOfPublishesByName(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shoveLadder("1s", ""))
	c.Apply()
	c.openOurConsumer()

	c.Configure(b.provider + shoveLadder("2s", ""))
	tftest.ExpectNot(t, c.Apply(), "pending")
	b.mustBeGone("queues/%s/orders-hold-1s")

	// Once later messages are counted, the check at the start would have been counted too.
	const later = 10
	b.runJob("orders-dlq", 0, later)
	var live struct {
		Stats struct {
			In int `json:"publish_in"`
		} `json:"message_stats"`
	}
	testkit.WaitFor(t, func() (bool, string) {
		testkit.Must(t, json.Unmarshal(b.request(http.MethodGet, "exchanges/%s/amq.default", nil), &live))
		return live.Stats.In >= later, "the messages are not counted"
	})
	mustEqual(t, "the messages by name", live.Stats.In, later)
}

func (b *bundle) awaitConsumerDetails(queue string) {
	b.t.Helper()
	testkit.WaitFor(b.t, func() (bool, string) {
		var live struct {
			Consumers []json.RawMessage `json:"consumer_details"`
		}
		testkit.Must(b.t, json.Unmarshal(b.request(http.MethodGet, "queues/%s/"+queue, nil), &live))
		return len(live.Consumers) > 0, "the statistics show no consumer"
	})
}

func TestRenameThatKeepsANameMovesWaitingRetries(t *testing.T) {
	b := setup(t)
	x := newBusyTopic(b, "amq.topic", "order.made")
	x.handlesEachOnce()
	b.runJob("orders", 1000, 1001)
	x.awaitCalls("1000", 1)
	b.awaitPublishes("exchanges/%s/amq.default")

	x.c.Edit(`name              = "orders"`, `name              = "sales"`)
	x.c.Edit(`topic = "orders"`, `topic = "sales"`)
	tftest.Expect(t, x.c.Apply(), `A change of "orders" is pending`)
	retry, _ := rmqtest.Get(t, b.broker, b.vhost, "sales")
	mustEqual(t, "the message in the new queue", retry.MessageId, "fails")
}

func TestARefusedEditHasOnlyItsRefusal(t *testing.T) {
	b := setup(t)
	c := b.withSilentJob(boundOrders(""))

	c.Configure(b.provider + boundOrders("delivery_limit = 70"))
	out := c.PlanFails()

	tftest.Expect(t, out, `Error: Queue "orders" cannot be migrated`)
	tftest.ExpectNot(t, out, "Warning:", "ignore_arguments")
}

func TestArrivalsAreUnknownWithoutRates(t *testing.T) {
	b := setup(t)
	b.broker = rmqtest.Dedicated(t, rmqtest.Options{Config: []string{"management.rates_mode = none"}})
	b.vhost = rmqtest.VHost(t, b.broker)
	b.provider = b.block(fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint()))
	c := b.commandLine(b.provider + boundOrders(""))
	c.Apply()

	c.Configure(b.provider + renamedOrders(""))
	c.Apply()
	b.runJob("orders", 0, 50)
	c.Configure(b.provider + renamedOrders(acknowledgement(t, c.Plan())))
	c.Apply()
	b.holdsEach("sales", 50)

	consumer := rmqtest.Channel(t, b.broker, b.vhost)
	_, err := consumer.Consume("sales", "", true, false, false, false, nil)
	testkit.Must(t, err)
	tftest.Expect(t, c.ApplyFails("-destroy"), `"sales"`, "may still get messages", "Stop its consumers")
	b.mustExist("queues/%s/sales")

	testkit.Must(t, consumer.Close())
	c.Apply("-destroy")
	b.mustBeGone("queues/%s/sales")
}
