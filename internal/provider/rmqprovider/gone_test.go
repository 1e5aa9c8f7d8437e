package rmqprovider_test

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// everything has one resource of each kind.
const everything = `
resource "redeliver_rabbitmq_exchange" "shop" {
  name = "shop"
  type = "topic"
}
resource "redeliver_rabbitmq_binding" "orders" {
  source      = redeliver_rabbitmq_exchange.shop.name
  destination = redeliver_rabbitmq_topic.orders.name
  arguments   = { a = 1 }
}
resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }
resource "redeliver_rabbitmq_parked_queue" "orders" { topic = "orders" }
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic  = "orders"
  delays = ["5s", "1m"]
}
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  parked_queue      = redeliver_rabbitmq_parked_queue.orders.name
  hold_queues       = redeliver_rabbitmq_hold_ladder.orders.queues
  bindings          = [{ exchange = redeliver_rabbitmq_exchange.shop.name, routing_key = "order.*" }]
}
`

// independent says the same without references, so that every resource is refreshed although others fail.
var independent = strings.NewReplacer(
	"redeliver_rabbitmq_exchange.shop.name", `"shop"`, "redeliver_rabbitmq_topic.orders.name", `"orders"`,
	"redeliver_rabbitmq_dead_letter_queue.orders.name", `"orders-dlq"`, "redeliver_rabbitmq_parked_queue.orders.name", `"orders-parked"`,
	"redeliver_rabbitmq_hold_ladder.orders.queues", `[{ delay = "5s", name = "orders-hold-5s", shard = 0 }, { delay = "1m", name = "orders-hold-60s", shard = 0 }]`,
).Replace(everything)

// TestNotFoundOfSomebodyElseEmptiesNoState lets a proxy and a broker say "not found" about what is there.
func TestNotFoundOfSomebodyElseEmptiesNoState(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "management")
	provider := b.blockAt(p.URL, user, password, "max_retries = 0")
	c := b.commandLine(provider + everything)
	c.Apply()
	c.Configure(provider + independent)
	tftest.Expect(t, c.Plan(), "No changes")
	const resources = 6
	brokersWords := func(reason string) func(http.ResponseWriter, *http.Request) bool {
		return func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/api/overview" {
				return false
			}
			w.Header().Set("Content-Type", "application/json")
			w.WriteHeader(http.StatusNotFound)
			_, _ = fmt.Fprintf(w, `{"error":"Object Not Found","reason":%q}`, reason)
			return true
		}
	}
	for name, step := range map[string]struct {
		answer func(http.ResponseWriter, *http.Request) bool
		errors int
		says   string
	}{
		"a proxy that has lost its routes": {notHere, 1, "check the endpoint and its path prefix"},
		"a proxy that has lost some of them": {func(w http.ResponseWriter, r *http.Request) bool {
			return r.URL.Path != "/api/overview" && notHere(w, r)
		}, resources, "this response is not about a RabbitMQ object"},
		"a broker that does not have the vhost":  {brokersWords("Not Found"), resources, "Its objects may still exist"},
		"a broker that names the vhost":          {brokersWords("vhost_not_found"), resources, "Its objects may still exist"},
		"a proxy that answers with another site": {func(w http.ResponseWriter, _ *http.Request) bool { _, _ = w.Write([]byte(`{"ok":true}`)); return true }, 1, ""},
		"a proxy that hides errors": {func(w http.ResponseWriter, r *http.Request) bool {
			if r.URL.Path == "/api/overview" {
				return false
			}
			_, _ = w.Write([]byte(`{}`))
			return true
		}, resources, "the answer"},
	} {
		p.answer(step.answer)
		out := c.PlanFails()
		tftest.Expect(t, out, step.says)
		tftest.ExpectNot(t, out, "will be created")
		if n := strings.Count(out, "Error:"); n != step.errors {
			t.Errorf("%s: %d errors, want %d:\n%s", name, n, step.errors, out)
		}
		if got := len(c.State()); got != resources {
			t.Errorf("%s: %d resources are left in state, want %d", name, got, resources)
		}
	}
	p.answerNoMore()

	// The user may not see the vhost any more. What RabbitMQ says then depends on its version.
	permissions := "permissions/%s/" + url.PathEscape(user)
	b.request("DELETE", permissions, nil)
	out := c.PlanFails()
	tftest.Expect(t, out, fmt.Sprintf("user %q has no permissions in", user))
	if out, err := c.Try("apply", "-refresh-only", "-auto-approve", "-no-color"); err == nil {
		t.Errorf("a refresh succeeded:\n%s", out)
	}
	if got := len(c.State()); got != resources {
		t.Errorf("without permissions: %d resources are left in state, want %d", got, resources)
	}
	b.request("PUT", permissions, map[string]string{"configure": ".*", "write": ".*", "read": ".*"})
	tftest.Expect(t, c.Plan(), "No changes")

	// And what RabbitMQ itself says to be gone is gone.
	for _, queue := range []string{"orders", "orders-dlq", "orders-parked", "orders-hold-5s", "orders-hold-60s"} {
		b.request("DELETE", "queues/%s/"+queue, nil)
	}
	b.request("DELETE", "exchanges/%s/shop", nil)
	// A binding whose queue is gone is repaired by an update, because a rename may have moved it.
	tftest.Expect(t, c.Plan(), "redeliver_rabbitmq_binding.orders will be updated", "Plan: 5 to add, 1 to change, 0 to destroy")
	// A destroy of what is gone succeeds, refreshed or not.
	tftest.Expect(t, c.Apply("-destroy", "-refresh=false"), "Resources: 0 added, 0 changed, 6 destroyed")
}

// TestVHostThatIsGone: with a vhost goes everything that is in it, if the user may see that it is gone.
func TestVHostThatIsGone(t *testing.T) {
	for name, destroy := range map[string][]string{"refreshed": nil, "not refreshed": {"-refresh=false"}} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + everything)
			c.Apply()
			b.request("DELETE", "vhosts/%s", nil)
			tftest.Expect(t, c.Plan(), "Plan: 6 to add, 0 to change, 0 to destroy", fmt.Sprintf("Warning: Vhost %q does not exist", b.vhost))
			tftest.Expect(t, c.ApplyFails(), fmt.Sprintf("vhost %q does not exist", b.vhost))
			c.Apply(append(destroy, "-destroy")...)
			if got := len(c.State()); got != 0 {
				t.Errorf("%d resources are left in state", got)
			}
		})
	}
}

func TestVHostThatMayBeGoneKeepsTheState(t *testing.T) {
	b := setup(t)
	user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "management")
	c := b.commandLine(b.blockAt(b.broker.ManagementURL(), user, password, "") + losing(pair("")))
	c.Apply()
	b.request("DELETE", "vhosts/%s", nil)
	for _, command := range []string{"plan", "destroy"} {
		out := c.MustFail(command, "-no-color", "-input=false")
		tftest.Expect(t, out, "does not exist, or user", "Its objects may still exist", `the tag "monitoring" or "administrator"`, "terraform state rm ADDRESS")
	}
	if got := len(c.State()); got != 2 {
		t.Errorf("%d resources are left in state, want 2", got)
	}
	// Somebody who may see all vhosts goes on.
	c.Configure(b.provider + losing(pair("")))
	tftest.Expect(t, c.Plan("-destroy"), "No changes")
}
