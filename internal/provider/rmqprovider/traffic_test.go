package rmqprovider_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// trickle is a publisher that sends two messages a second to the topic orders, and a consumer that keeps up.
type trickle struct {
	*bundle
	stop          func()
	sent, handled atomic.Int64
}

// startTrickle returns when the broker's statistics show the traffic.
func (b *bundle) startTrickle() *trickle {
	f := &trickle{bundle: b}
	ctx, cancel := context.WithCancel(b.t.Context())
	var publishing sync.WaitGroup
	f.stop = func() {
		cancel()
		publishing.Wait()
	}
	b.t.Cleanup(f.stop)

	_, deliveries := rmqtest.Consume(b.t, b.broker, b.vhost, "orders")
	go func() {
		for d := range deliveries {
			if d.Ack(false) == nil {
				f.handled.Add(1)
			}
		}
	}()

	ch := rmqtest.Channel(b.t, b.broker, b.vhost)
	publishing.Go(func() {
		for sleep.For(ctx, 500*time.Millisecond) == nil {
			_ = ch.PublishWithContext(b.t.Context(), "amq.topic", "order.made", false, false, amqp091.Publishing{})
			f.sent.Add(1)
		}
	})

	b.awaitPublishes("queues/%s/orders")
	return f
}

func (f *trickle) stopAndExpectAll() {
	f.t.Helper()
	f.stop()
	testkit.WaitFor(f.t, func() (bool, string) {
		sent := f.sent.Load()
		handled := f.handled.Load()
		return handled == sent, fmt.Sprintf("%d of %d messages were handled", handled, sent)
	})
}

// awaitPublishes waits until the samples of a queue or an exchange show a message.
func (b *bundle) awaitPublishes(format string) {
	b.t.Helper()
	testkit.WaitFor(b.t, func() (bool, string) {
		var live struct {
			Stats struct {
				ToQueue    int `json:"publish"`
				ToExchange int `json:"publish_in"`
			} `json:"message_stats"`
		}
		answer := b.request(http.MethodGet, format+"?msg_rates_age=60&msg_rates_incr=5", nil)
		testkit.Must(b.t, json.Unmarshal(answer, &live))
		return live.Stats.ToQueue+live.Stats.ToExchange > 0, "the statistics show no message"
	})
}

func TestTopicIsNotDeletedWhileMessagesArrive(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders(""))
	c.Apply()
	f := b.startTrickle()

	c.Configure(b.provider)
	tftest.Expect(t, c.applyFailsUnderTraffic(),
		`Queue "orders"`, "still gets messages", "Stop its publishers", "bindings", "state rm", "delete_non_empty")
	b.mustExist("queues/%s/orders", "queues/%s/orders-dlq", "bindings/%s/e/amq.topic/q/orders")

	// The publishers stop just before the delete, as they do in the same run. The consumer stays.
	f.stopAndExpectAll()
	c.Apply()
	b.mustHave()
}

const ordersBinding = `
resource "redeliver_rabbitmq_binding" "orders" {
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = "order.*"
}
`

// applyFailsUnderTraffic applies a plan that has seen no message in flight.
func (c *commandLine) applyFailsUnderTraffic(flags ...string) string {
	testkit.WaitFor(c.b.t, func() (bool, string) {
		out, err := c.Try(append([]string{"plan", "-no-color", "-out=plan"}, flags...)...)
		return err == nil, out
	})
	return c.MustFail("apply", "-no-color", "plan")
}

func TestBindingStaysWithItsBusyTopic(t *testing.T) {
	for name, remove := range map[string]func(*commandLine) string{
		"destroy": func(c *commandLine) string { return c.applyFailsUnderTraffic("-destroy") },
		"removal": func(c *commandLine) string {
			c.Configure(c.b.provider + failedQueue)
			return c.applyFailsUnderTraffic()
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + failedQueue + pair("") + ordersBinding)
			c.Apply()
			f := b.startTrickle()

			tftest.Expect(t, remove(c), "Could not delete the binding", "still gets messages", "an apply of its own")
			f.stopAndExpectAll()
		})
	}
}

func TestBindingOfABusyTopicIsRemoved(t *testing.T) {
	t.Run("alone", func(t *testing.T) {
		b := setup(t)
		c := b.commandLine(b.provider + pair("") + ordersBinding)
		c.Apply()
		b.startTrickle()

		c.Configure(b.provider + pair(""))
		c.Apply()
	})
	t.Run("with delete_non_empty", func(t *testing.T) {
		b := setup(t)
		c := b.commandLine(b.provider + pair("delete_non_empty = true") + ordersBinding)
		c.Apply()
		b.startTrickle()

		c.Apply("-destroy")
		b.mustHave()
	})
}

func TestPolicyStaysWithItsBusyTopic(t *testing.T) {
	b := setup(t)
	estate := b.provider + failedQueue + policyConfig("route", "^orders$", 0, routeSetting)
	c := b.commandLine(estate)
	c.Apply()
	c.Configure(estate + `
resource "redeliver_rabbitmq_topic" "orders" {
  name     = "orders"
  bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]
  ` + customWithDLQ + `
}`)
	c.Apply()
	f := b.startTrickle()

	tftest.Expect(t, c.applyFailsUnderTraffic("-destroy"), "Could not delete the policy", "still gets messages")
	mustEqual(t, "the policies", b.policyNames(), "route")

	f.stopAndExpectAll()
	c.Apply("-destroy")
	mustEqual(t, "the policies", b.policyNames(), "")
}

func TestBusyTopicIsDeletedAfterItsBindings(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders(""))
	c.Apply()
	b.startTrickle()

	c.Configure(b.provider + pair(""))
	c.Apply()
	c.Apply("-destroy")
	b.mustHave()
}

func TestBusyTopicIsDeletedWithDeleteNonEmpty(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders("delete_non_empty = true"))
	c.Apply()
	b.startTrickle()

	c.Apply(replaceOrders)
	c.Apply("-destroy")
	b.mustHave()
}

// TestIdleTopicIsDeletedWithoutAWait counts the reads of the statistics, which a wait would repeat.
func TestIdleTopicIsDeletedWithoutAWait(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + boundOrders(""))
	c.Apply()
	b.subscribeToOrders()

	var reads atomic.Int64
	p.answer(func(_ http.ResponseWriter, r *http.Request) bool {
		if r.URL.Query().Has("msg_rates_age") {
			reads.Add(1)
		}
		return false
	})
	c.Apply("-destroy")
	b.mustHave()
	mustEqual(t, "the reads of the statistics", reads.Load(), 1)
}
