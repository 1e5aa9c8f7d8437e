package rmqprovider_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// delayed is a topic whose retries the broker delays.
func delayed(shortest, longest, more string) string {
	return strings.Replace(pair(more), `{ delays = ["5s"] }`, fmt.Sprintf(`{ strategy = "broker_delayed", delay_min = %q, delay_max = %q }`, shortest, longest), 1)
}

const viaArguments = `settings_via = "arguments"`

func TestBrokerDelayed(t *testing.T) {
	b := setup(t)
	config := func(shortest, longest string) string {
		return b.provider + losing(delayed(shortest, longest, viaArguments))
	}
	c := b.commandLine(config("1s", "1m"))
	if !rmqtest.HasVersion(b.broker, rmqtopology.BrokerDelayedSince) {
		// An older broker would take the arguments and do nothing.
		tftest.Expect(t, c.PlanFails(), "Error: The broker does not support the topic", "redeliver_rabbitmq_topic.orders",
			`Retry strategy "broker_delayed" of topic "orders" needs RabbitMQ 4.3 or later, but this broker is `+b.broker.Version(), `use "in_place"`, `"republish" or "hybrid" with hold queues`)
		b.mustHave()
		return
	}
	tftest.ExpectNot(t, c.Plan(), "known after apply")
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	want := map[string]any{"x-delayed-retry-type": "all", "x-delayed-retry-min": 1000.0, "x-delayed-retry-max": 60000.0}
	for key, value := range want {
		if got := b.argumentsOf("orders")[key]; got != value {
			t.Errorf("%s is %v, want %v", key, got, value)
		}
	}
	manifest, err := brokers.All.Decode([]byte(fmt.Sprint(c.State()["redeliver_rabbitmq_topic.orders"].Values["manifest"])))
	if err != nil || manifest.Retry.Strategy != topology.BrokerDelayed || manifest.Retry.DelayMin.String() != "1s" || manifest.Retry.DelayMax.String() != "1m" {
		t.Errorf("the manifest's retry policy is %+v, %v", manifest.Retry, err)
	}
	c.mustImport(b.provider + delayed("1s", "1m", viaArguments))

	// Every argument of it that differs shows, one that the broker takes without a word included.
	arguments := b.argumentsOf("orders")
	arguments["x-delayed-retry-min"], arguments["x-delayed-retry-type"] = "soon", "disabled"
	b.remake("orders", arguments)
	out := c.Apply()
	tftest.Expect(t, out, `~ "x-delayed-retry-min" = "\"soon\"" -> "1000"`, `~ "x-delayed-retry-type" = "\"disabled\"" -> "\"all\""`,
		"0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")

	c.Configure(config("2s", "1m"))
	tftest.Expect(t, c.Apply(), `~ "x-delayed-retry-min" = "1000" -> "2000"`, `~ delay_min = "1s" -> "2s"`, "0 added, 1 changed, 0 destroyed")
	c.Configure(b.provider + losing(pair(viaArguments)))
	tftest.Expect(t, c.Apply(), `- "x-delayed-retry-max" = "60000" -> null`, "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
}

// A broker that a plan could not ask is asked before anything is made.
func TestBrokerDelayedIsRefusedBeforeAnythingIsMade(t *testing.T) {
	b := setup(t)
	// The address is only known while it is applied, so that the plan has nobody to ask.
	late := strings.Replace(b.provider, fmt.Sprintf("[%q]", b.broker.ManagementURL()), "[terraform_data.endpoint.output]", 1)
	c := b.commandLine(late + pending("endpoint", fmt.Sprintf("%q", b.broker.ManagementURL())) + delayed("1s", "1m", "") + `
resource "redeliver_rabbitmq_topic" "first" {
  name               = "first"
  allow_message_loss = true
  retry              = { strategy = "broker_delayed", delay_min = "1s", delay_max = "1m" }
}
`)
	if rmqtest.HasVersion(b.broker, rmqtopology.BrokerDelayedSince) {
		c.Apply()
		b.mustExist("queues/%s/orders", "queues/%s/first")
		return
	}
	out := c.ApplyFails()
	tftest.Expect(t, out, "Plan: 4 to add", "Error: The broker does not support the topic", "needs RabbitMQ 4.3 or later")
	b.mustBeGone("queues/%s/orders", "queues/%s/first")
}

// TestBrokerDelayedViaPolicy: the delays are in a policy unless something else is said, and change in place.
func TestBrokerDelayedViaPolicy(t *testing.T) {
	b := setup(t)
	config := func(shortest, longest string) string { return b.provider + delayed(shortest, longest, "") }
	c := b.commandLine(config("400ms", "2s"))
	if !rmqtest.HasVersion(b.broker, rmqtopology.BrokerDelayedSince) {
		tftest.Expect(t, c.PlanFails(), "needs RabbitMQ 4.3 or later")
		return
	}
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	b.sets("orders", `{"dead-letter-exchange":"orders-retry","dead-letter-routing-key":"orders-dlq","dead-letter-strategy":"at-least-once",`+
		`"delayed-retry-max":2000,"delayed-retry-min":400,"delayed-retry-type":"all","delivery-limit":50,"overflow":"reject-publish"}`)
	c.mustImport(config("400ms", "2s"))

	// comesBack rejects a message and measures how long it is away.
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	b.publish("orders", 1)
	deliveries, err := ch.Consume("orders", "", false, false, false, false, nil)
	if err != nil {
		t.Fatal(err)
	}
	next := <-deliveries
	comesBack := func() time.Duration {
		rejected := time.Now()
		if err := next.Reject(true); err != nil {
			t.Fatal(err)
		}
		testkit.WaitFor(t, func() (bool, string) {
			select {
			case next = <-deliveries:
				return true, ""
			default:
				return false, "the message has not come back"
			}
		})
		return time.Since(rejected)
	}
	if away := comesBack(); away < 350*time.Millisecond {
		t.Errorf("it was away for %s and not for 400ms", away)
	}
	// Changed under a queue with a message in it.
	c.Configure(config("1600ms", "1600ms"))
	tftest.Expect(t, c.Apply(), `~ "delayed-retry-max" = "2000" -> "1600"`, `~ "delayed-retry-min" = "400" -> "1600"`, "0 added, 1 changed, 0 destroyed")
	if away := comesBack(); away < 1500*time.Millisecond {
		t.Errorf("it was away for %s and not for 1.6s", away)
	}

	// Another strategy is a change in place as well. If it left this delay, comesBack would give up.
	c.Configure(config("10m", "10m"))
	c.Apply()
	c.Configure(b.provider + pair(""))
	tftest.Expect(t, c.Apply(), `- "delayed-retry-max" = "600000" -> null`, "0 added, 1 changed, 0 destroyed")
	comesBack()
	if err := next.Ack(false); err != nil {
		t.Fatal(err)
	}
	if err := ch.Close(); err != nil {
		t.Fatal(err)
	}
	tftest.Expect(t, c.Plan(), "No changes")
	c.Must("destroy", "-auto-approve")
	if left := b.policies(); len(left) > 0 {
		t.Errorf("policies are left: %v", left)
	}
}

// What the queue's settings follow from is not known while something is applied: the queue or its policy changes.
func TestBrokerDelayedThatIsNotKnownYet(t *testing.T) {
	b := setup(t)
	config := func(shortest, more string) string {
		return b.provider + pending("shortest", fmt.Sprintf("%q", shortest)) +
			losing(strings.Replace(delayed("X", "1m", more), `"X"`, "terraform_data.shortest.output", 1))
	}
	c := b.commandLine(config("1s", viaArguments))
	if !rmqtest.HasVersion(b.broker, rmqtopology.BrokerDelayedSince) {
		tftest.Expect(t, c.ApplyFails(), "needs RabbitMQ 4.3 or later")
		b.mustBeGone("queues/%s/orders")
		return
	}
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(config("2s", viaArguments))
	tftest.Expect(t, c.Apply(), "1 added, 1 changed, 1 destroyed")
	if got := b.argumentsOf("orders")["x-delayed-retry-min"]; got != 2000.0 {
		t.Errorf("x-delayed-retry-min is %v", got)
	}
	tftest.Expect(t, c.Plan(), "No changes")

	c.Configure(config("2s", `settings_via = "policy"`))
	c.Apply()
	c.Configure(config("3s", `settings_via = "policy"`))
	tftest.Expect(t, c.Apply(), "1 added, 1 changed, 1 destroyed")
	if got := b.policies()[rmqtopology.OwnPolicyName("orders")].Definition["delayed-retry-min"]; got != 3000.0 {
		t.Errorf("delayed-retry-min is %v", got)
	}
	tftest.Expect(t, c.Plan(), "No changes")
}
