package rmqprovider_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// refuses has a plan fail with these texts, and change nothing on the broker. An apply would stop at the same plan.
func (c *commandLine) refuses(args []string, texts ...string) {
	c.b.t.Helper()
	before := c.b.objects()
	tftest.Expect(c.b.t, c.PlanFails(args...), texts...)
	c.b.mustHave(before...)
}

// TestPlanRefusesToLoseMessages: with one message in it a queue is neither replaced nor destroyed, and nothing else of the plan is
// done: not even to the resources that Terraform would get to first.
func TestPlanRefusesToLoseMessages(t *testing.T) {
	const topic = `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic = "orders"
  %s
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "%s"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  retry             = { delays = ["5s"] }

  on_argument_change = "replace"
}
resource "redeliver_rabbitmq_binding" "orders" {
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = "order.*"
}
`
	for name, test := range map[string]struct {
		full    string // the queue with a message
		changed string // the configuration; "" is the same
		args    []string
		texts   []string
	}{
		"a dead-letter queue gets another name": {
			full: "orders-dlq", changed: fmt.Sprintf(topic, replaceIt+`name = "graveyard"`, "orders"),
			texts: []string{`Error: Queue "orders-dlq" holds messages`, "holds 1 message (1 ready", "renames it", "Drain", "delete_non_empty = true"},
		},
		"a topic gets another name": {
			full: "orders", changed: strings.ReplaceAll(fmt.Sprintf(topic, `name = "orders-dlq"`, "purchases"), `topic = "orders"`, `topic = "purchases"`),
			texts: []string{
				`Error: Queue "orders" holds messages`, "holds 1 message (1 ready", "renames it", "delete_non_empty = true",
			},
		},
		"a topic is replaced as requested": {
			full: "orders", args: []string{"-replace=redeliver_rabbitmq_topic.orders"},
			texts: []string{`Error: Queue "orders" holds messages`, "holds 1 message (1 ready", "replaces it", "delete_non_empty = true"},
		},
		"everything is destroyed with a dead letter": {
			full: "orders-dlq", args: []string{"-destroy"},
			texts: []string{`Error: Queue "orders-dlq" holds messages`, "holds 1 message (1 ready", "destroys it", "moved", "delete_non_empty = true"},
		},
		"everything is destroyed with a message in the work queue": {
			full: "orders", args: []string{"-destroy"},
			texts: []string{`Error: Queue "orders" holds messages`, "holds 1 message (1 ready", "destroys it"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + fmt.Sprintf(topic, "", "orders"))
			c.Apply()
			b.request("POST", "bindings/%s/e/amq.direct/q/orders", map[string]any{"routing_key": "by hand"})
			b.publish(test.full, 1)
			if test.changed != "" {
				c.Configure(b.provider + test.changed)
			}
			c.refuses(test.args, test.texts...)
			// What was just taken out of it is no reason to refuse, although the broker's counts still have it.
			rmqtest.Drain(t, b.broker, b.vhost, test.full)
			c.Plan(test.args...)
		})
	}
}

// TestPlanRefusesAnotherAddress: Terraform orders neither the one address after the other, so that it would create the queue while it
// destroys it.
func TestPlanRefusesAnotherAddress(t *testing.T) {
	b := setup(t)
	config := func(key string) string {
		return b.provider + fmt.Sprintf(`
locals { topics = { %s = "orders" } }
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  for_each = local.topics
  topic    = each.value
}
resource "redeliver_rabbitmq_topic" "all" {
  for_each          = local.topics
  name              = each.value
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all[each.key].name
  retry             = { delays = ["5s"] }
}
`, key)
	}
	c := b.commandLine(config("old"))
	c.Apply()
	c.Configure(config("new"))
	c.refuses(nil, "Error: ", `"orders`, "moved") // which resource refuses first is up to Terraform
	b.publish("orders", 1)
	c.refuses(nil, "Error: ", `"orders`, "moved") // which resource refuses first is up to Terraform
	c.Configure(config("new") + `
moved {
  from = redeliver_rabbitmq_dead_letter_queue.all["old"]
  to   = redeliver_rabbitmq_dead_letter_queue.all["new"]
}
moved {
  from = redeliver_rabbitmq_topic.all["old"]
  to   = redeliver_rabbitmq_topic.all["new"]
}
`)
	tftest.Expect(t, c.Apply(), "0 added, 0 changed, 0 destroyed")
}

// TestPlanTriesWhatReplaces: RabbitMQ would refuse the new object once the old one is deleted.
func TestPlanTriesWhatReplaces(t *testing.T) {
	t.Run("a queue", func(t *testing.T) {
		b := setup(t)
		c := b.commandLine(b.provider + shovePair(""))
		c.Apply()
		b.request("POST", "bindings/%s/e/amq.direct/q/orders", map[string]any{"routing_key": "by hand"})
		version := func(n int) string {
			return b.provider + shovePair(fmt.Sprintf(`extra_arguments = { "x-queue-version" = %d }`, n))
		}
		c.Configure(version(9))
		c.refuses(nil, "Error: RabbitMQ refuses an argument", `Queue "orders"`, "x-queue-version")
		c.Configure(version(1))
		if rmqtest.HasVersion(b.broker, "4.3") {
			c.refuses(nil, "Error: RabbitMQ refuses an argument", `Queue "orders"`, "x-queue-version")
		} else {
			c.Apply()
		}
	})
	t.Run("an exchange", func(t *testing.T) {
		b := setup(t)
		config := func(kind, more string) string {
			return b.provider + fmt.Sprintf("resource \"redeliver_rabbitmq_exchange\" \"shop\" {\n  name = \"shop\"\n  type = %q\n  delete_in_use = true\n  %s\n}\n", kind, more)
		}
		c := b.commandLine(config("direct", ""))
		c.Apply()
		b.request("POST", "bindings/%s/e/shop/e/amq.direct", map[string]any{"routing_key": "by hand"})
		c.Configure(config("x-not-installed", ""))
		c.refuses(nil, "Error: RabbitMQ refuses the exchange", `Exchange "shop"`, "x-not-installed")
		c.Configure(config("direct", `extra_arguments = { "alternate-exchange" = 5 }`))
		c.refuses(nil, "Error: RabbitMQ refuses the exchange", `Exchange "shop"`, "alternate-exchange")
		c.Configure(config("fanout", ""))
		c.Apply()
	})
}

// TestApplySaysWhatIsGone: messages that come between the plan and the apply are kept, and the error says what was deleted before it got
// to them.
func TestApplySaysWhatIsGone(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(""))
	c.Apply()
	b.request("POST", "bindings/%s/e/amq.direct/q/orders", map[string]any{"routing_key": "by hand"})
	c.Plan("-destroy", "-out=saved")
	b.publish("orders-dlq", 1)
	tftest.Expect(t, c.MustFail("apply", "-no-color", "saved"), "Could not delete the dead-letter queue",
		`queue "orders-dlq" holds 1 message`,
		"This apply has already deleted", `queue "orders"`, `exchange "amq.direct" to queue "orders" with key "by hand"`)
	b.mustExist("queues/%s/orders-dlq")
}

// TestPlanRefusesWhatApplyWould is about refusals for other reasons than messages. Each comes when the apply has deleted something else.
func TestPlanRefusesWhatApplyWould(t *testing.T) {
	base := pair("") + `
resource "redeliver_rabbitmq_exchange" "shop" {
  name = "shop"
  type = "topic"
}
resource "redeliver_rabbitmq_binding" "shop" {
  source      = redeliver_rabbitmq_exchange.shop.name
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = "order.*"
}
`
	const deadLetters = `resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }`
	if !strings.Contains(base, deadLetters) {
		t.Fatal("the configuration has another dead-letter queue")
	}
	foreign := map[string]any{"durable": true, "arguments": map[string]any{"x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders-dlq"}}
	for name, test := range map[string]struct {
		byHand  func(b *bundle)
		changed string // "" is a destroy
		texts   []string
	}{
		"another queue dead-letters to one that is destroyed": {
			byHand: func(b *bundle) { b.request("PUT", "queues/%s/foreign", foreign) },
			texts:  []string{`Error: Queue "orders-dlq" is still a dead-letter target`, `"foreign"`, "delete_non_empty = true"},
		},
		"an exchange that is destroyed has another binding": {
			byHand: func(b *bundle) {
				b.request("POST", "bindings/%s/e/shop/e/amq.topic", map[string]any{"routing_key": "by hand"})
			},
			texts: []string{`Error: Exchange "shop" is still used`, `exchange "amq.topic"`, "delete_in_use = true"},
		},
		"a topic needs what is destroyed": {
			changed: strings.NewReplacer(deadLetters, "", "redeliver_rabbitmq_dead_letter_queue.orders.name", `"orders-dlq"`).Replace(base),
			texts:   []string{`Error: Topic "orders" needs queue "orders-dlq"`, "Keep its resource"},
		},
		"a queue gets a name that is taken": {
			byHand:  func(b *bundle) { b.request("PUT", "queues/%s/graveyard", map[string]any{"durable": true}) },
			changed: strings.Replace(base, deadLetters, "resource \"redeliver_rabbitmq_dead_letter_queue\" \"orders\" {\n topic = \"orders\"\n name = \"graveyard\"\n}", 1),
			texts:   []string{`Error: Queue "graveyard" already exists`, "adopt_existing = true"},
		},
		"two resources have one queue": {
			changed: base + strings.Replace(deadLetters, `"orders" {`, `"again" {`, 1),
			texts:   []string{`Error:`, `"orders-dlq"`, "moved block"},
		},
		"a queue is imported while its old resource is removed": {
			changed: strings.NewReplacer(deadLetters, strings.Replace(deadLetters, `"orders" {`, `"again" {`, 1)+"\nimport {\n  to = redeliver_rabbitmq_dead_letter_queue.again\n  id = \"VHOST/orders\"\n}",
				"redeliver_rabbitmq_dead_letter_queue.orders.name", "redeliver_rabbitmq_dead_letter_queue.again.name").Replace(base),
			texts: []string{`Error: Two resources have "orders-dlq"`, "moved block"},
		},
		"a changed topic would dead-letter nowhere": {
			changed: strings.Replace(base, "redeliver_rabbitmq_dead_letter_queue.orders.name", `"orders-dql"`, 1),
			texts:   []string{`Error: Topic "orders" needs queue "orders-dql"`, "does not exist"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + base)
			c.Apply()
			if test.byHand != nil {
				test.byHand(b)
			}
			if test.changed == "" {
				c.refuses([]string{"-destroy"}, test.texts...)
				return
			}
			c.Configure(b.provider + strings.ReplaceAll(test.changed, "VHOST", b.vhost))
			c.refuses(nil, test.texts...)
		})
	}
}

// TestAdoptedQueueKeepsItsMessages: what a replacement takes over, because it is created first, loses nothing.
func TestAdoptedQueueKeepsItsMessages(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic          = "orders"
  adopt_existing = true
  lifecycle { create_before_destroy = true }
}
`)
	c.Apply()
	b.publish("orders-dlq", 1)
	b.waitCounted("orders-dlq", 1)
	tftest.Expect(t, c.Apply("-replace=redeliver_rabbitmq_dead_letter_queue.orders"), "1 added, 0 changed, 1 destroyed")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 1)
}
