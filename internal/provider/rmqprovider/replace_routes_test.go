package rmqprovider_test

import (
	"encoding/json"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

const replaceOrders = "-replace=redeliver_rabbitmq_topic.orders"

// bindForAnotherTeam binds a queue to amq.fanout outside Terraform.
func (b *bundle) bindForAnotherTeam(queue string) {
	b.request(http.MethodPost, "bindings/%s/e/amq.fanout/q/"+queue, json.RawMessage("{}"))
}

// beforeCreate calls then when the provider first declares the queue. If that returns true, the request fails.
func (p *proxy) beforeCreate(queue string, then func() (fails bool)) {
	once := sync.OnceValue(then)
	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodPut && isOfQueue(r, queue) && once() && notHere(w, r)
	})
}

func TestReplacementKeepsArrivingMessages(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + boundOrders(""))
	c.Apply()
	b.bindForAnotherTeam("orders")

	var wasMissing atomic.Bool
	p.beforeCreate("orders", func() bool {
		wasMissing.Store(!b.exists("queues/%s/orders"))
		b.send(0, 3)
		b.sendTo("amq.fanout", "", 3, 6)
		return false
	})
	tftest.ExpectNot(t, c.Apply(replaceOrders), "Warning")
	mustEqual(t, "the queue was deleted", wasMissing.Load(), true)

	b.send(6, 8)
	b.holdsEach("orders", 8)
	b.mustBeGone(migratingQueue, migratingSwitch)
	c.Plan("-detailed-exitcode")
}

func TestReplacementIsFinishedByTheNextApply(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + boundOrders(""))
	c.Apply()
	b.bindForAnotherTeam("orders")

	p.beforeCreate("orders", func() bool { return true })
	c.ApplyFails(replaceOrders)
	b.mustBeGone("queues/%s/orders")
	b.send(0, 10)
	b.sendTo("amq.fanout", "", 10, 20)

	p.answerNoMore()
	c.Apply()
	b.sendTo("amq.fanout", "", 20, 40)
	b.holdsEach("orders", 40)
	b.mustBeGone(migratingQueue, migratingSwitch)
	c.Plan("-detailed-exitcode")
}

// TestInterruptedReplacementKeepsExpiredMessages uses a topic without a dead-letter route.
func TestInterruptedReplacementKeepsExpiredMessages(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + jobsTopic(customWithoutDLQ))
	c.Apply()
	before := b.objects()

	p.beforeCreate("jobs", func() bool { return true })
	c.ApplyFails("-replace=redeliver_rabbitmq_topic.jobs")
	rmqtest.Publish(t, b.broker, b.vhost, "amq.direct", "jobs", amqp091.Publishing{Expiration: "1"})
	b.waitCounted("jobs-migrating-migrating-migrating", 1)

	p.answerNoMore()
	c.Apply()
	b.mustHave(before...)
}

// TestIdleResourcesAreReplacedTogether also changes a binding, which the replacement must not keep.
func TestIdleResourcesAreReplacedTogether(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_exchange" "shop" {
  name = "shop"
  type = "topic"
}` + orders(`retry = { strategy = "republish" }
  bindings = [{ exchange = redeliver_rabbitmq_exchange.shop.name, routing_key = "old" }]`))
	c.Apply()
	b.bindForAnotherTeam("orders-parked")
	b.subscribeToOrders()
	before := b.objects()

	c.Edit(`"old"`, `"new"`)
	c.Apply(replaceOrders, "-replace=redeliver_rabbitmq_exchange.shop",
		"-replace=redeliver_rabbitmq_dead_letter_queue.orders", "-replace=redeliver_rabbitmq_parked_queue.orders",
		"-replace=redeliver_rabbitmq_hold_ladder.orders")
	c.Plan("-detailed-exitcode")

	for i, object := range before {
		before[i] = strings.Replace(object, "(old)", "(new)", 1)
	}
	b.mustHave(before...)
	b.mustExist("bindings/%s/e/shop/q/orders/new", "bindings/%s/e/amq.fanout/q/orders-parked")
	b.mustBeGone("bindings/%s/e/shop/q/orders/old")
}

// TestRefusedReplacementIsUndone has a retry arrive after the plan.
func TestRefusedReplacementIsUndone(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders(""))
	c.Apply()
	before := b.objects()

	c.Plan(replaceOrders, "-out=plan")
	b.send(0, 2)
	tftest.Expect(t, c.MustFail("apply", "-no-color", "plan"), "holds 2 messages")
	b.mustHave(before...)
	b.holdsEach("orders", 2)

	// The destroy must not take itself for the first half of a replacement.
	c.Apply("-destroy")
	b.mustHave()
}
