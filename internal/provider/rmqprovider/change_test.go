package rmqprovider_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// reject publishes message 0 to a queue and rejects it, so that the broker dead-letters it.
func (b *bundle) reject(queue string) {
	b.t.Helper()
	b.sendTo("", queue, 0, 1)
	channel := b.hold(queue, 1)
	if err := channel.Reject(1, false); err != nil {
		b.t.Fatal(err)
	}
	if err := channel.Close(); err != nil {
		b.t.Fatal(err)
	}
}

// withoutAMQP returns the block of a provider that cannot find the broker's AMQP port.
func (b *bundle) withoutAMQP() string {
	b.t.Helper()
	endpoint := b.editingOverview(`"protocol":"amqp"`, `"protocol":"other"`)
	return b.blockAt(endpoint, b.broker.Username(), b.broker.Password(), "")
}

func TestTopicSharesAnotherTopicsDeadLetterQueue(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair("") + `
resource "redeliver_rabbitmq_topic" "mails" {
  name              = "mails"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { max_retries = 0 }
}
`)
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	before := b.objects()
	b.reject("mails")
	b.holdsEach("orders-dlq", 1)

	b.request("DELETE", "bindings/%s/e/mails-retry/q/orders-dlq/orders-dlq", nil)
	tftest.Expect(t, c.Apply(), "redeliver_rabbitmq_topic.mails will be updated in-place",
		"mails-retry (not bound to orders-dlq)", "0 added, 1 changed, 0 destroyed")
	b.mustHave(before...)

	c.Apply("-destroy")
	b.mustHave()
}

func TestRenamedExchangeStaysForAnotherTeamsBinding(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shop)
	c.Apply()
	b.request("PUT", "queues/%s/foreign", map[string]any{"durable": true})
	b.request("POST", "bindings/%s/e/shop/q/foreign", map[string]any{"routing_key": "theirs"})
	c.Configure(b.provider + strings.Replace(shop, `name = "shop"`, `name = "store"`, 1))
	tftest.Expect(t, c.Apply(), `Warning: Exchange "shop" moves to "store"`, "0 added, 1 changed, 0 destroyed")
	b.sendTo("shop", "theirs", 0, 1)
	b.sendTo("store", "theirs", 1, 2)
	b.holdsEach("foreign", 2)
	tftest.Expect(t, c.Plan("-detailed-exitcode"), `Warning: A change of "shop" is pending`, `"foreign"`)

	b.request("DELETE", "bindings/%s/e/shop/q/foreign/theirs", nil)
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	b.mustHave("exchange store", "queue foreign", "binding store -> foreign (theirs)")
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning")
}

// Under shove the work queue dead-letters by name, so the old queue must outlast the topic's update.
func TestRenamedDeadLetterQueueKeepsItsMessages(t *testing.T) {
	b := setup(t)
	config := func(name string) string {
		more := fmt.Sprintf("topic = \"orders\"\n name = %q\n %s", name, migrateIt)
		return b.provider + strings.Replace(shovePair(""), `topic      = "orders"`, more, 1)
	}
	c := b.commandLine(config("dead"))
	c.Apply()
	b.sendTo("", "dead", 1, 20)
	c.Configure(config("failed"))
	tftest.Expect(t, c.Apply(), `Queue "dead" moves to "failed"`, "0 added, 2 changed, 0 destroyed")
	b.mustHave("queue orders", "queue failed")
	tftest.Expect(t, c.Plan(), "No changes")
	b.reject("orders")
	b.holdsEach("failed", 20)
}

// Terraform deletes the old resource before it updates the topic that still dead-letters to its queue.
func TestSwappedDeadLetterQueueIsDeleted(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(""))
	c.Apply()
	c.Configure(b.provider + strings.NewReplacer(
		`queue" "orders" { topic = "orders" }`, "queue\" \"new\" {\n topic = \"orders\"\n name = \"failed\"\n}",
		"queue.orders.", "queue.new.",
	).Replace(pair("")))
	tftest.Expect(t, c.Apply(), "1 added, 1 changed, 1 destroyed")
	b.mustHave("queue orders", "queue failed", "exchange orders-retry", "binding orders-retry -> failed (failed)")
	tftest.Expect(t, c.Plan(), "No changes")
	b.reject("orders")
	b.holdsEach("failed", 1)
}

func TestPlanRefusesAUserWithoutPermissionsOnMigratingNames(t *testing.T) {
	b := setup(t)
	const names = "^(shop|store|orders|orders-dlq|failed|amq\\.default)$"
	user, password := rmqtest.User(t, b.broker, b.vhost, names, names, names, "management")
	provider := b.blockAt(b.broker.ManagementURL(), user, password, fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint()))
	config := provider + shop + shovePair("")
	c := b.commandLine(config)
	c.Apply()
	for _, edit := range []struct{ old, new, summary string }{
		{`name = "shop"`, `name = "store"`, `Exchange "shop" cannot be renamed`},
		{`topic      = "orders"`, "topic = \"orders\"\n name = \"failed\"", `Queue "orders-dlq" cannot be migrated`},
		{`retry     `, "max_priority = 5\n retry", `Queue "orders" cannot be migrated`},
	} {
		c.Configure(strings.Replace(config, edit.old, edit.new, 1))
		tftest.Expect(t, c.PlanFails(), "Error: "+edit.summary, "configure, write and read permissions", `-migrating"`)
	}
}

func TestPlanRefusesAUserWhoCannotRebind(t *testing.T) {
	b := setup(t)
	const names = "^(shop|store|orders|orders-dlq|amq\\.default|.*-migrating)$"
	user, password := rmqtest.User(t, b.broker, b.vhost, names, names, names, "management")
	provider := b.blockAt(b.broker.ManagementURL(), user, password, fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint()))
	config := provider + shop + shovePair("")
	c := b.commandLine(config)
	c.Apply()
	for _, path := range []string{"/e/amq.topic/q/orders", "/e/shop/e/amq.topic"} { // another team's bindings
		rmqtest.Request(t, b.broker, http.MethodPost, "/api/bindings/"+url.PathEscape(b.vhost)+path, struct{}{})
	}
	for _, edit := range []struct{ old, new, detail string }{
		{`name = "shop"`, `name = "store"`, `rebinds "store" to "amq.topic"`},
		{`name = "shop"`, `name = "market"`, `permissions on "market"`},
		{`topic      = "orders"`, "topic = \"orders\"\n name = \"failed\"", `permissions on "failed"`},
		{`retry     `, "max_priority = 5\n retry", `rebinds "amq.topic" to "orders"`},
	} {
		c.Configure(strings.Replace(config, edit.old, edit.new, 1))
		tftest.Expect(t, c.PlanFails(), edit.detail)
	}
}

func TestQueueOfAKilledCreateIsNotTakenOver(t *testing.T) {
	b := setup(t)
	const queue = `
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  name       = "failed"
  convention = "custom"
  queue_type = "quorum"
  %s

  extra_arguments = { "x-delivery-limit" = 1000 }
}
`
	rmqtest.HalfDeclare(t, b.broker, b.vhost, "failed", `{"x-queue-type": "quorum", "x-delivery-limit": 1000}`)
	c := b.commandLine(b.provider + fmt.Sprintf(queue, "adopt_existing = true"))
	tftest.Expect(t, c.ApplyFails(), "has no leader")
	tftest.Expect(t, c.MustFail("import", "redeliver_rabbitmq_dead_letter_queue.failed",
		b.idIn("failed?convention=custom")),
		"has no leader")

	b.request("DELETE", "queues/%s/failed", nil)
	c.Apply()
	b.sendTo("", "failed", 0, 1)
	b.holdsEach("failed", 1)
}

func TestKilledDeclarationOfANewNameIsRepaired(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  name               = "failed"
  convention         = "custom"
  queue_type         = "quorum"
  on_argument_change = "migrate"
  extra_arguments    = { "x-delivery-limit" = 1000 }

  allow_default_exchange_loss = true
}
`)
	c.Apply()
	b.sendTo("", "failed", 0, 5)
	step := `{"kind":"new_queue","from":"failed","to":"errors","declaring":true}`
	record, arguments := rmqtopology.StepRecord("failed", step)
	b.request("PUT", "exchanges/%s/"+record, map[string]any{"type": "fanout", "internal": true, "arguments": arguments})
	rmqtest.HalfDeclare(t, b.broker, b.vhost, "errors", `{"x-queue-type": "quorum", "x-delivery-limit": 1000}`)

	c.Edit(`name               = "failed"`, `name               = "errors"`)
	c.Apply()
	b.holdsEach("errors", 5)
	b.mustBeGone("queues/%s/failed", "exchanges/%s/"+record)
}
