package rmqprovider_test

import (
	"fmt"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"github.com/hashicorp/terraform-plugin-testing/helper/resource"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// odd are names that a path, a query, a regular expression or HCL may get wrong.
var odd = []string{
	"a@b", "a/b/", "100%", "%2F", "a#b", "a?b=c", "a;b", "a&b=c+d", " sp ace ", `quo"te's`, "back\\slash", "ünïcödé 日本", "$${x}", "a,b", "*.#", "(a|b)[c]",
}

// TestOddNames provisions and imports names that hold what AMQP allows: as topic, dead-letter queue, exchange, routing
// key, argument and vhost.
func TestOddNames(t *testing.T) {
	b := setup(t)
	b.vhost += ` /@%?#;ü"'`
	path := "/api/vhosts/" + url.PathEscape(b.vhost)
	b.request("PUT", "vhosts/%s", map[string]any{})
	t.Cleanup(func() { rmqtest.Request(t, b.broker, "DELETE", path, nil) })
	b.request("PUT", "permissions/%s/"+url.PathEscape(b.broker.Username()), map[string]string{"configure": ".*", "write": ".*", "read": ".*"})

	quoted := make([]string, len(odd))
	for i, name := range odd {
		quoted[i] = tftest.Quote(strings.ReplaceAll(name, "$${", "${"))
	}
	provider := strings.Replace(b.block(""), fmt.Sprintf("%q", b.vhost), tftest.Quote(b.vhost), 1)
	config := provider + `
locals { names = toset([` + strings.Join(quoted, ", ") + `]) }
resource "redeliver_rabbitmq_exchange" "odd" {
  for_each        = local.names
  name            = "x ${each.key}"
  type            = "headers"
  extra_arguments = { (each.key) = each.key }
}
resource "redeliver_rabbitmq_dead_letter_queue" "odd" {
  for_each         = local.names
  topic            = each.key
  name             = "dead ${each.key}"
  convention       = "shove"
  delete_non_empty = true
}
resource "redeliver_rabbitmq_hold_ladder" "odd" {
  for_each         = local.names
  topic            = each.key
  convention       = "rabbitkit"
  delays           = ["1s"]
  delete_non_empty = true
}
resource "redeliver_rabbitmq_topic" "odd" {
  for_each          = local.names
  name              = each.key
  convention        = "shove"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.odd[each.key].name
  retry             = { max_retries = 0 }
  bindings          = [{ exchange = redeliver_rabbitmq_exchange.odd[each.key].name, routing_key = each.key }]
  delete_non_empty  = true
}
resource "redeliver_rabbitmq_binding" "odd" {
  for_each    = local.names
  source      = redeliver_rabbitmq_exchange.odd[each.key].name
  destination = redeliver_rabbitmq_topic.odd[each.key].name
  routing_key = "key ${each.key}"
  arguments   = { (each.key) = each.key, nested = { list = [each.key, 5, true] } }
}
output "ids" {
  value = [for r in ["exchange", "dead_letter_queue", "hold_ladder", "binding"] : { for name in local.names : name => {
    exchange          = redeliver_rabbitmq_exchange.odd[name].id
    dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.odd[name].id
    hold_ladder       = redeliver_rabbitmq_hold_ladder.odd[name].id
    binding           = redeliver_rabbitmq_binding.odd[name].id
  }[r] }]
}
`
	c := b.commandLine(config)
	c.Apply()
	for _, name := range odd {
		name = url.PathEscape(strings.ReplaceAll(name, "$${", "${"))
		b.mustExist("queues/%s/"+escaped(name), "queues/%s/dead%%20"+escaped(name), "queues/%s/"+escaped(name)+".retry.1", "exchanges/%s/x%%20"+escaped(name))
	}
	tftest.Expect(t, c.Plan(), "No changes")

	ids := c.Must("output", "-json", "ids")
	imports := fmt.Sprintf("locals { ids = jsondecode(%s) }\n", tftest.Quote(ids))
	for i, kind := range []string{"exchange", "dead_letter_queue", "hold_ladder", "binding"} {
		imports += fmt.Sprintf("import {\n  for_each = local.ids[%d]\n  to       = redeliver_rabbitmq_%s.odd[each.key]\n  id       = each.value\n}\n", i, kind)
	}
	// Any encoding will do that can be read back.
	imports += "import {\n  for_each = local.names\n  to       = redeliver_rabbitmq_topic.odd[each.key]\n  id       = \"" +
		tfutil.ImportID{Segments: []string{b.vhost}}.String() + "/${replace(urlencode(each.key), \"+\", \"%20\")}?convention=shove\"\n}\n"
	other := b.commandLine(config + imports)
	// All that is left to change is what no broker knows: delete_non_empty, and the retry policy.
	n := len(odd)
	tftest.Expect(t, other.Plan(), fmt.Sprintf("Plan: %d to import, 0 to add, %d to change, 0 to destroy", 5*n, 3*n))
	c.Apply("-destroy")
	b.mustHave()
}

// escaped makes a text safe for a format.
func escaped(text string) string { return strings.ReplaceAll(text, "%", "%%") }

func TestImportRefusesIDsItCannotRead(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + orders("") + shop + `
resource "redeliver_rabbitmq_binding" "shop" {
  source      = "amq.topic"
  destination = "shop"
}
`)
	for _, test := range []struct{ address, id, says string }{
		{"redeliver_rabbitmq_topic.orders", "orders", "has 1 parts separated by slashes and 2 are expected"},
		{"redeliver_rabbitmq_topic.orders", "shop/orders?convention=nope", `Convention "nope" is not known`},
		{"redeliver_rabbitmq_topic.orders", "shop/orders?name=x", `parameter "name" is not known`},
		{"redeliver_rabbitmq_hold_ladder.orders", "shop/orders-dlq", `is reserved for topic`},
		{"redeliver_rabbitmq_dead_letter_queue.orders", "shop/orders?name=orders", "itself uses this name for another of its queues"},
		{"redeliver_rabbitmq_parked_queue.orders", "shop/orders?convention=shove", "convention has no parked queue"},
		{"redeliver_rabbitmq_exchange.shop", "//", "write it as VHOST/NAME"},
		{"redeliver_rabbitmq_binding.shop", "v/amq.topic/topic/shop", `the destination's type is "topic"; use "queue" or "exchange"`},
		{"redeliver_rabbitmq_binding.shop", "v/amq.topic/queue/shop?arguments=5", "not a JSON object"},
	} {
		tftest.Expect(t, c.MustFail("import", "-no-color", test.address, test.id), "Invalid import id", test.says)
	}
	// What is not there is not imported.
	for address, id := range map[string]string{
		"redeliver_rabbitmq_topic.orders": "orders", "redeliver_rabbitmq_hold_ladder.orders": "orders", "redeliver_rabbitmq_parked_queue.orders": "orders",
		"redeliver_rabbitmq_exchange.shop": "shop", "redeliver_rabbitmq_binding.shop": "amq.topic/queue/shop",
	} {
		tftest.Expect(t, c.MustFail("import", "-no-color", address, b.vhost+"/"+id),
			"Cannot import non-existent remote object")
	}
}

func TestImportOfAQueueThatDiffersShowsWhatDiffers(t *testing.T) {
	b := setup(t)
	b.request("PUT", "queues/%s/orders", map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": "classic", "x-message-ttl": 1000}})
	b.request("PUT", "queues/%s/orders-dlq", map[string]any{"durable": true, "arguments": map[string]any{"x-queue-type": "quorum", "x-delivery-limit": 5}})
	config := func(more string) string {
		return b.provider + fmt.Sprintf(`
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic = "orders"
  %[2]s
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = "orders-dlq"
  retry             = { delays = ["5s"] }
  %[2]s
}
import {
  to = redeliver_rabbitmq_topic.orders
  id = "%[1]s/orders"
}
import {
  to = redeliver_rabbitmq_dead_letter_queue.orders
  id = "%[1]s/orders"
}
`, b.vhost, more)
	}
	c := b.commandLine(config(""))
	out := c.PlanFails()
	tftest.Expect(t, out, "removes x-message-ttl, which is 1000")
	tftest.Expect(t, out, "x-delivery-limit is 5 on the broker")
	// What a run imports it does not delete, empty or not.
	c.refuses(nil, `Error: Queue "orders" is imported and would be replaced`, "?convention=custom")
	c.refuses(nil, `Error: Queue "orders-dlq" is imported and would be replaced`, "?convention=custom")
	if q := b.request("GET", "queues/%s/orders", nil); !strings.Contains(string(q), `"x-message-ttl":1000`) {
		t.Errorf("the queue was replaced: %s", q)
	}
	c.Configure(strings.Replace(config("adopt_existing = true"), `"orders-dlq"`, "redeliver_rabbitmq_dead_letter_queue.orders.name", 1))
	tftest.Expect(t, c.Apply(), "2 imported, 0 added, 2 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
}

// eachWayToImport runs a test with import blocks, and with the command followed by a refresh. The function that the
// test gets forgets resources and imports them again. Its ids are by address, and lack the vhost.
func eachWayToImport(
	t *testing.T, config string, test func(*testing.T, *bundle, *commandLine, func(map[string]string)),
) {
	t.Helper()
	t.Parallel()
	for _, way := range []string{"block", "command"} {
		t.Run(way, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + config)
			c.Apply()
			test(t, b, c, func(ids map[string]string) {
				c.Must(append([]string{"state", "rm"}, slices.Collect(maps.Keys(ids))...)...)
				var blocks string
				for address, id := range ids {
					blocks += fmt.Sprintf("import {\n  to = %s\n  id = %q\n}\n", address, b.vhost+"/"+id)
					if way == "command" {
						c.Must("import", address, b.vhost+"/"+id)
					}
				}
				if way == "command" {
					c.Apply("-refresh-only")
				} else {
					c.Write("import.tf", blocks)
				}
			})
		})
	}
}

// TestImportKeepsBindings imports queues whose bindings belong to a resource of their own, or to no resource. Without
// its binding, a hold queue gets no retries, and the broker discards them.
func TestImportKeepsBindings(t *testing.T) {
	const config = `
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  convention = "custom"
  name       = "failed"
}
resource "redeliver_rabbitmq_hold_ladder" "wait" {
  convention      = "custom"
  name            = "wait"
  delays          = ["15s"]
  extra_arguments = { "x-dead-letter-exchange" = "" }
}
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  allow_message_loss = true
  retry              = { delays = ["5s"] }
  bindings           = [{ exchange = "amq.topic", routing_key = "own" }]
}
resource "redeliver_rabbitmq_binding" "shop" {
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = "shop"
}
`
	eachWayToImport(t, config, func(t *testing.T, b *bundle, c *commandLine, reimport func(map[string]string)) {
		for _, queue := range []string{"orders", "wait", "failed"} {
			b.request("POST", "bindings/%s/e/amq.direct/q/"+queue, map[string]any{"routing_key": "to." + queue})
		}
		reimport(map[string]string{
			"redeliver_rabbitmq_topic.orders":             "orders",
			"redeliver_rabbitmq_hold_ladder.wait":         "wait?convention=custom",
			"redeliver_rabbitmq_dead_letter_queue.failed": "failed?convention=custom",
			"redeliver_rabbitmq_binding.shop":             "amq.topic/queue/orders?routing_key=shop",
		})
		out := c.Apply()
		tftest.Expect(t, string(b.request("GET", "bindings/%s", nil)),
			`"to.failed"`, `"to.orders"`, `"to.wait"`, `"own"`, `"shop"`)
		for _, object := range []string{`Topic "orders"`, `Queue "wait"`, `Queue "failed"`} {
			tftest.Expect(t, out, object+" has unmanaged bindings")
		}
		tftest.ExpectNot(t, out, "redeployed")
		tftest.Expect(t, c.Plan(), "No changes")

		// After that apply, edits work as on any other topic.
		c.Edit(`routing_key = "own" }]`, "routing_key = \"new\" }]\n  delivery_limit = 70")
		tftest.ExpectNot(t, c.Apply(), "unmanaged")
		bindings := string(b.request("GET", "bindings/%s", nil))
		tftest.Expect(t, bindings, `"to.orders"`, `"new"`, `"shop"`)
		tftest.ExpectNot(t, bindings, `"own"`)
	})
}

// The import changes nothing, so the user's first edit is the first update.
func TestBindingThatIsRemovedAfterAnImportGoes(t *testing.T) {
	const (
		kept   = `{ exchange = "amq.topic", routing_key = "kept" }`
		old    = `, { exchange = "amq.topic", routing_key = "order.*" }`
		config = `
locals {
  narrowed = [` + kept + old + `]
  shorter  = [` + kept + old + `]
}
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  convention = "custom"
  name       = "failed"
  bindings   = local.shorter
}
resource "redeliver_rabbitmq_hold_ladder" "wait" {
  convention      = "custom"
  name            = "wait"
  delays          = ["15s"]
  extra_arguments = { "x-dead-letter-exchange" = "" }
  bindings        = local.narrowed
}
resource "redeliver_rabbitmq_topic" "all" {
  for_each           = { orders = local.narrowed, mails = local.shorter }
  convention         = "custom"
  name               = each.key
  queue_type         = "classic"
  allow_message_loss = true
  retry              = { max_retries = 10, delays = ["5s", "30s", "2m"] }
  bindings           = each.value
}
`
	)
	eachWayToImport(t, config, func(t *testing.T, b *bundle, c *commandLine, reimport func(map[string]string)) {
		reimport(map[string]string{
			`redeliver_rabbitmq_topic.all["orders"]`:      "orders?convention=custom",
			`redeliver_rabbitmq_topic.all["mails"]`:       "mails?convention=custom",
			"redeliver_rabbitmq_hold_ladder.wait":         "wait?convention=custom",
			"redeliver_rabbitmq_dead_letter_queue.failed": "failed?convention=custom",
		})
		tftest.Expect(t, c.Apply(), "0 added, 0 changed")
		c.Write("import.tf", "")
		b.request("POST", "bindings/%s/e/amq.topic/q/orders", map[string]string{"routing_key": "partner"})

		c.Edit("shorter  = ["+kept+old, "shorter  = ["+kept)
		c.Edit("order.*", "order.paid")
		first := c.Apply()
		tftest.Expect(t, c.Apply(), "4 changed")
		tftest.Expect(t, first, "needs a second apply")
		bindings := string(b.request("GET", "bindings/%s", nil))
		tftest.Expect(t, bindings, `"kept"`, `"order.paid"`, `"partner"`)
		tftest.ExpectNot(t, bindings, `"order.*"`)
		tftest.Expect(t, c.Plan(), "No changes")
	})
}

// After the command, a new binding looks like a replacement of the binding that a binding resource has.
func TestImportRemovesNoBindingOfAnotherResource(t *testing.T) {
	b := setup(t)
	const own, shop = `{ exchange = "amq.topic", routing_key = "own" }`, `{ exchange = "amq.topic", routing_key = "shop" }`
	c := b.commandLine(b.provider + `
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  allow_message_loss = true
  retry              = { delays = ["5s"] }
  bindings           = []
}
resource "redeliver_rabbitmq_binding" "shop" {
  source      = "amq.topic"
  destination = redeliver_rabbitmq_topic.orders.name
  routing_key = "shop" # more
}
`)
	c.Apply()
	c.Must("state", "rm", "redeliver_rabbitmq_topic.orders")
	c.Must("import", "redeliver_rabbitmq_topic.orders", b.vhost+"/orders")
	c.Edit("[]", "["+own+"]")
	c.Apply()
	tftest.Expect(t, c.ApplyFails(), `A binding of "orders" has two owners`)

	c.Edit(own, own+", "+shop)
	c.Edit("# more", "\narguments = { owner = \"terraform\" }")
	c.Apply()
	c.Edit(", "+shop, "")
	c.Apply()
	tftest.Expect(t, string(b.request("GET", "bindings/%s", nil)), `"shop"`)
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestImportDoesNotRecreateAQueue(t *testing.T) {
	const config = `resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic           = "orders"
  extra_arguments = { "x-made-up" = 1 }
}
`
	eachWayToImport(t, config, func(t *testing.T, _ *bundle, c *commandLine, reimport func(map[string]string)) {
		c.Edit(`extra_arguments = { "x-made-up" = 1 }`, "adopt_existing = false")
		reimport(map[string]string{"redeliver_rabbitmq_dead_letter_queue.orders": "orders"})
		const adopt, migrate = "adopt_existing = true", `on_argument_change = "migrate"`
		tftest.Expect(t, c.PlanFails(), `Queue "orders-dlq" is imported and would be replaced`,
			"set "+migrate, "set "+adopt)
		c.Edit("adopt_existing = false", adopt)
		tftest.Expect(t, c.Plan(), "1 to change")
		c.Edit(adopt, migrate)
		tftest.Expect(t, c.Plan(), "1 to change")
	})
}

func TestTheFirstEditAfterAnImportMigrates(t *testing.T) {
	const config = `resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic = "orders" # more
}
`
	eachWayToImport(t, config, func(t *testing.T, _ *bundle, c *commandLine, reimport func(map[string]string)) {
		reimport(map[string]string{"redeliver_rabbitmq_dead_letter_queue.orders": "orders"})
		c.Apply()
		c.Edit("# more", "\nextra_arguments = { x-max-length = 1000 }")
		tftest.Expect(t, c.Plan(), "will be recreated")
	})
}

// TestImportWhileTheBrokerIsAway: every import fails for the reason that is one.
func TestImportWhileTheBrokerIsAway(t *testing.T) {
	b := setup(t)
	away := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		panic(http.ErrAbortHandler)
	}))
	t.Cleanup(away.Close)
	config := b.blockAt(away.URL, "guest", "guest", "")
	for _, topic := range []string{"orders", "bills"} {
		config += fmt.Sprintf(`
resource "redeliver_rabbitmq_dead_letter_queue" %[1]q { topic = %[1]q }
import {
  to = redeliver_rabbitmq_dead_letter_queue.%[1]s
  id = "%%2F/%[1]s"
}
`, topic)
	}
	out := b.commandLine(config).PlanFails()
	// Terraform 1.15 prints identical errors once.
	all, say := strings.Count(out, "Error: "), strings.Count(out, "Error: RabbitMQ does not answer")
	if strings.Count(out, "Preparing import") != 2 || say == 0 || all != say {
		t.Errorf("want an error that the broker does not answer for each import, and no other:\n%s", out)
	}
}

// TestImportStateVerify imports one of each kind the way plugin-testing does, which compares every attribute.
func TestImportStateVerify(t *testing.T) {
	b := setup(t)
	b.run(
		resource.TestStep{Config: b.provider + `
resource "redeliver_rabbitmq_exchange" "shop" {
  name            = "shop"
  type            = "headers"
  durable         = false
  auto_delete     = true
  internal        = true
  extra_arguments = { "alternate-exchange" = "amq.fanout", n = 5000, s = "5000", b = true, l = [1, "1"], m = { x = 1.5 } }
}
resource "redeliver_rabbitmq_binding" "shop" {
  source           = "amq.topic"
  destination      = redeliver_rabbitmq_exchange.shop.name
  destination_type = "exchange"
  routing_key      = "a.*"
  arguments        = { "x-match" = "all", n = 5000, s = "5000", l = [true, { a = 1 }] }
}
resource "redeliver_rabbitmq_dead_letter_queue" "orders" {
  topic           = "orders"
  extra_arguments = { "x-max-length" = 5000, "x-made-up" = "5000" }
}
`},
		resource.TestStep{ResourceName: "redeliver_rabbitmq_exchange.shop", ImportState: true, ImportStateVerify: true},
		resource.TestStep{ResourceName: "redeliver_rabbitmq_binding.shop", ImportState: true, ImportStateVerify: true},
		resource.TestStep{ResourceName: "redeliver_rabbitmq_dead_letter_queue.orders", ImportState: true, ImportStateVerify: true},
	)
}
