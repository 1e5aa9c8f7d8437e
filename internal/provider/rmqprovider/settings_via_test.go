package rmqprovider_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

var eachResource = regexp.MustCompile(`(?m)^(resource "redeliver_rabbitmq_\w+" "\w+" \{)`)

// viaPolicy has every resource keep its settings in policies; more goes into each of them.
func viaPolicy(config string, more ...string) string {
	config = oneLine.ReplaceAllString(config, "$1\n  $2\n}")
	return eachResource.ReplaceAllString(config, "$1\n  settings_via = \"policy\"\n  "+strings.Join(more, "\n  "))
}

// livePolicy is a policy as the management API shows it.
type livePolicy struct {
	Name       string         `json:"name"`
	Pattern    string         `json:"pattern"`
	Priority   int            `json:"priority"`
	Definition map[string]any `json:"definition"`
}

// policies are those of the vhost, by name.
func (b *bundle) policies() map[string]livePolicy {
	b.t.Helper()
	var all []livePolicy
	if err := json.Unmarshal(b.request("GET", "policies/%s", nil), &all); err != nil {
		b.t.Fatal(err)
	}
	out := map[string]livePolicy{}
	for _, p := range all {
		out[p.Name] = p
	}
	return out
}

// sets checks what a queue's own policy sets, as JSON.
func (b *bundle) sets(queue, want string) {
	b.t.Helper()
	got, err := json.Marshal(b.policies()[rmqtopology.OwnPolicyName(queue)].Definition)
	if err != nil || string(got) != want {
		b.t.Errorf("the policy of %q sets %s (%v), want %s", queue, got, err, want)
	}
}

func (b *bundle) changePolicy(queue string, change func(definition map[string]any)) {
	b.t.Helper()
	name := rmqtopology.OwnPolicyName(queue)
	p := b.policies()[name]
	change(p.Definition)
	b.request("PUT", "policies/%s/"+url.PathEscape(name), map[string]any{"pattern": p.Pattern, "apply-to": "queues", "priority": p.Priority, "definition": p.Definition})
}

func TestSettingsViaPolicyChangeInPlace(t *testing.T) {
	b := setup(t)
	config := func(more string) string { return b.provider + viaPolicy(orders(more)) }
	c := b.commandLine(config(""))
	tftest.ExpectNot(t, c.Plan(), "known after apply")
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	for _, queue := range []string{"orders", "orders-dlq", "orders-parked", "orders-hold-5s"} {
		if got := b.argumentsOf(queue); len(got) != 1 || got["x-queue-type"] != "quorum" {
			t.Errorf("the arguments of %q are %v", queue, got)
		}
	}
	b.sets("orders", `{"dead-letter-exchange":"orders-retry","dead-letter-routing-key":"orders-dlq","dead-letter-strategy":"at-least-once","delivery-limit":50,"overflow":"reject-publish"}`)
	b.sets("orders-hold-5s", `{"dead-letter-exchange":"","dead-letter-routing-key":"orders","dead-letter-strategy":"at-least-once","message-ttl":5000,"overflow":"reject-publish"}`)
	b.sets("orders-dlq", `{"delivery-limit":1000000}`)
	manifest, err := brokers.All.Decode([]byte(fmt.Sprint(c.State()["redeliver_rabbitmq_topic.orders"].Values["manifest"])))
	if err != nil || manifest.WorkQueue.Arguments["x-dead-letter-exchange"] != "orders-retry" {
		t.Errorf("the manifest's arguments are %v, %v", manifest.WorkQueue.Arguments, err)
	}

	c.mustImport(config(""))

	b.publish("orders", 20)
	c.Configure(config("delivery_limit = 77\n extra_arguments = { \"x-max-length\" = 1000 }"))
	out := c.Apply()
	tftest.Expect(t, out, `~ "delivery-limit" = "50" -> "77"`, `+ "max-length" = "1000"`,
		"Warning: The policy of a work queue will change", `Policy "redeliver:orders" gets new settings`,
		"dead-letters a message after 77 redeliveries instead of 50",
		"updates it in place",
		"0 added, 1 changed, 0 destroyed")
	tftest.ExpectNot(t, out, "Apply recreates", "holds messages")
	b.sets("orders", `{"dead-letter-exchange":"orders-retry","dead-letter-routing-key":"orders-dlq","dead-letter-strategy":"at-least-once","delivery-limit":77,"max-length":1000,"overflow":"reject-publish"}`)
	if n := rmqtest.Depth(t, b.broker, b.vhost, "orders"); n != 20 {
		t.Errorf("%d messages are left of 20", n)
	}
	tftest.Expect(t, c.Plan(), "No changes")

	// A message that is rejected goes where the policy says.
	ch := rmqtest.Channel(t, b.broker, b.vhost)
	d, ok, err := ch.Get("orders", false)
	if err != nil || !ok {
		t.Fatal(ok, err)
	}
	if err := d.Reject(false); err != nil {
		t.Fatal(err)
	}
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 1)

	// Neither another dead-letter queue nor none takes a new queue.
	c.Configure(config("delivery_limit = 77") + viaPolicy("\nresource \"redeliver_rabbitmq_dead_letter_queue\" \"other\" {\n  topic = \"orders\"\n  name = \"orders-failed\"\n}\n"))
	c.Apply()
	c.Configure(strings.Replace(config("delivery_limit = 77")+viaPolicy("\nresource \"redeliver_rabbitmq_dead_letter_queue\" \"other\" {\n  topic = \"orders\"\n  name = \"orders-failed\"\n}\n"),
		"redeliver_rabbitmq_dead_letter_queue.orders.name", "redeliver_rabbitmq_dead_letter_queue.other.name", 1))
	tftest.Expect(t, c.Apply(), `~ "dead-letter-routing-key" = "\"orders-dlq\"" -> "\"orders-failed\""`, "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")

	for _, queue := range []string{"orders", "orders-dlq", "orders-failed"} {
		rmqtest.Drain(t, b.broker, b.vhost, queue)
	}
	c.Must("destroy", "-auto-approve")
	b.mustHave()
	if left := b.policies(); len(left) > 0 {
		t.Errorf("policies are left: %v", left)
	}
}

func TestDriftOfPoliciesIsRepaired(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + viaPolicy(losing(orders(""))))
	c.Apply()
	want := b.policies()
	b.changePolicy("orders", func(d map[string]any) {
		delete(d, "dead-letter-exchange")
		d["delivery-limit"] = 7
		d["expires"] = 999_999_999
	})
	b.request("DELETE", "policies/%s/"+url.PathEscape(rmqtopology.OwnPolicyName("orders-hold-5s")), nil)
	b.request("PUT", "policies/%s/"+url.PathEscape(rmqtopology.OwnPolicyName("orders-dlq")), map[string]any{
		"pattern": "^orders-dlq", "apply-to": "all", "priority": 1, "definition": map[string]any{"delivery-limit": 1000000},
	})
	out := c.Plan()
	tftest.Expect(t, out, `~ "apply-to" = "\"all\"" -> "\"queues\""`, `~ "pattern" = "\"^orders-dlq\"" -> "\"^orders-dlq$\""`, `~ "priority" = "1" -> "1000"`)
	tftest.Expect(t, out, `+ "dead-letter-exchange" = "\"orders-retry\""`, `~ "delivery-limit" = "7" -> "50"`, `- "expires" = "999999999" -> null`)
	tftest.Expect(t, out, `+ "orders-hold-5s" = {`, `+ "message-ttl" = "5000"`)
	tftest.Expect(t, out, `Rejected and expired messages are discarded instead of going to exchange "orders-retry"`)
	tftest.Expect(t, out, `Messages stay in the queue instead of expiring after 5s`)
	tftest.ExpectNot(t, out, "Apply recreates")
	tftest.Expect(t, c.Apply(), "0 added, 3 changed, 0 destroyed")
	if got := b.policies(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("repaired to %v, want %v", got, want)
	}
	tftest.Expect(t, c.Plan(), "No changes")

	// A queue that is deleted by hand is made again under its policy.
	b.request("DELETE", "queues/%s/orders", nil)
	tftest.Expect(t, c.Apply(), `Warning: Policy "redeliver:orders" belongs to a deleted queue`, "1 added, 0 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
	// One that somebody else made with arguments has to go: policies do not take these away.
	b.remake("orders", map[string]any{"x-queue-type": "quorum", "x-delivery-limit": 5})
	tftest.Expect(t, c.Apply(), `- "x-delivery-limit" = "5" -> null`, "0 added, 1 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestOtherPoliciesBesideAQueuesOwn(t *testing.T) {
	b := setup(t)
	config := func(more ...string) string { return b.provider + viaPolicy(losing(pair("")), more...) }
	b.policy("policies", "everything", ".*", map[string]any{"max-length": 5000, "overflow": "drop-head"})
	b.policy("policies", "lazy", ".*", map[string]any{"queue-mode": "lazy"}) // applies to no quorum queue
	c := b.commandLine(config())
	tftest.Expect(t, c.PlanFails(), "Error: Another policy matches the queue", `Policy "everything" (pattern ".*", priority 1, which sets max-length, overflow) matches queue "orders-dlq"`,
		"RabbitMQ applies only one policy to a queue, so the queue's own policy would override the other", "set merge_policy = true")
	b.mustHave()

	c.Configure(config("merge_policy = true"))
	out := c.Apply()
	tftest.Expect(t, out, "Warning: A merged policy contradicts the configuration",
		`Queue "orders" keeps overflow = "reject-publish", although policy "everything" sets it to "drop-head"`)
	tftest.Expect(t, out, "Warning: Dead-lettered or parked messages can be dropped", `"orders-dlq"`, "x-max-length")
	b.sets("orders", `{"dead-letter-exchange":"orders-retry","dead-letter-routing-key":"orders-dlq","dead-letter-strategy":"at-least-once","delivery-limit":50,"max-length":5000,"overflow":"reject-publish"}`)
	b.sets("orders-dlq", `{"delivery-limit":1000000,"max-length":5000,"overflow":"drop-head"}`)
	tftest.Expect(t, c.Plan(), "No changes")
	c.mustImport(b.provider + viaPolicy(`resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }`+"\n", "merge_policy = true"))

	// Drift is that of both.
	b.request("PUT", "policies/%s/everything", map[string]any{"pattern": ".*", "apply-to": "queues", "priority": 2000, "definition": map[string]any{"max-length": 6000}})
	tftest.Expect(t, c.Plan(), "max-length from 5000 to 6000", `overflow is "drop-head" on the broker`,
		"priority is 1000 on the broker")
	c.Apply()
	if p := b.policies()[rmqtopology.OwnPolicyName("orders")]; p.Priority != 2001 || p.Definition["max-length"] != 6000.0 {
		t.Errorf("the policy is %+v", p)
	}
	tftest.Expect(t, c.Plan(), "No changes")

	// One that comes later and would take the settings away is refused; one that the queue's own displaces is said.
	c.Configure(config())
	tftest.Expect(t, c.PlanFails(), `Policy "everything"`, "the other policy would override the queue's own settings")
	b.policy("policies", "everything", ".*", map[string]any{"max-length": 6000})
	tftest.Expect(t, c.Plan(), `- "max-length" = "6000" -> null`, "Warning: Another policy is overridden", "takes precedence")
	c.Apply()
	c.Configure(config(`acknowledge_warnings = ["policy"]`))
	tftest.ExpectNot(t, c.Plan(), "Another policy is overridden")
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
}

func TestPoliciesTakeATag(t *testing.T) {
	b := setup(t)
	user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "management")
	as := b.blockAt(b.broker.ManagementURL(), user, password, "")
	c := b.commandLine(as + viaPolicy(pair("")))
	tftest.Expect(t, c.PlanFails(), "Error: Policies cannot be written", `lacks the tag "policymaker"`, "set_user_tags NAME management policymaker")
	b.mustHave()

	// What is there is planned by whoever may read, and destroyed by nobody who would leave half of it.
	c.Configure(b.provider + viaPolicy(pair("")))
	c.Apply()
	c.Configure(as + viaPolicy(pair("")))
	tftest.Expect(t, c.Plan(), "No changes")
	out, err := c.Try("destroy", "-auto-approve", "-no-color")
	if err == nil {
		t.Error("destroyed")
	}
	tftest.Expect(t, out, `lacks the tag "policymaker"`, "Nothing was changed")
	b.mustExist("queues/%s/orders")

	maker, secret := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "policymaker")
	c.Configure(b.blockAt(b.broker.ManagementURL(), maker, secret, "") + viaPolicy(pair("delivery_limit = 60")))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	c.Must("destroy", "-auto-approve")
	b.mustHave()
}

// A create that fails after the policy was written leaves no policy.
func TestPolicyOfAQueueThatIsNotMade(t *testing.T) {
	b := setup(t)
	user, password := rmqtest.User(t, b.broker, b.vhost, "^orders-retry$", ".*", ".*", "policymaker")
	c := b.commandLine(b.blockAt(b.broker.ManagementURL(), user, password, "") + viaPolicy(`resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }`+"\n"))
	tftest.Expect(t, c.ApplyFails(), `Cannot create queue "orders-dlq"`)
	b.mustHave()
	if left := b.policies(); len(left) > 0 {
		t.Errorf("policies are left: %v", left)
	}
}

func TestSwitchingSettingsViaRecreatesTheQueue(t *testing.T) {
	b := setup(t)
	arguments := b.provider + shovePair(replaceIt)
	policy := b.provider + viaPolicy(shovePair(replaceIt))
	c := b.commandLine(arguments)
	c.Apply()
	b.publish("orders", 3)
	b.waitCounted("orders", 3)
	c.Configure(policy)
	c.refuses(nil, `Error: Queue "orders" holds messages`, `on_argument_change = "migrate"`)
	if n := rmqtest.Depth(t, b.broker, b.vhost, "orders"); n != 3 || len(b.argumentsOf("orders")) < 2 {
		t.Errorf("%d messages, %v", n, b.argumentsOf("orders"))
	}
	rmqtest.Drain(t, b.broker, b.vhost, "orders")
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	b.sets("orders", `{"dead-letter-exchange":"","dead-letter-routing-key":"orders-dlq"}`)

	// Without the attribute it stays what it is; switching back recreates the queue again.
	c.Configure(arguments)
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(b.provider + strings.ReplaceAll(viaPolicy(shovePair("")), `"policy"`, `"arguments"`))
	tftest.Expect(t, c.Apply(), `~ settings_via = "policy" -> "arguments"`)
	tftest.Expect(t, c.Plan(), "No changes")
	if left := b.policies(); len(left) > 0 {
		t.Errorf("policies are left: %v", left)
	}
}

// What waits in a hold queue while its delay changes comes home.
func TestHoldQueuesWhoseDelayChangesInPlace(t *testing.T) {
	b := setup(t)
	config := func(delay string) string {
		return b.provider + viaPolicy(fmt.Sprintf(`
resource "redeliver_rabbitmq_hold_ladder" "orders" {
  topic      = "orders"
  convention = "rabbitkit"
  delays     = [%q]
}
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  convention         = "rabbitkit"
  hold_queues        = redeliver_rabbitmq_hold_ladder.orders.queues
  retry              = { strategy = "republish", max_retries = 1 }
  allow_message_loss = true
}
`, delay))
	}
	c := b.commandLine(config("3s"))
	c.Apply()
	b.publish("orders.retry.1", 50)
	c.Configure(config("1s"))
	tftest.Expect(t, c.Apply(), `~ "message-ttl" = "3000" -> "1000"`, "0 added, 2 changed, 0 destroyed")
	b.publish("orders.retry.1", 50)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 100)
	c.Configure(config("2s"))
	c.Apply()
	b.publish("orders.retry.1", 50)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 150)
	tftest.Expect(t, c.Plan(), "No changes")
	rmqtest.Drain(t, b.broker, b.vhost, "orders")
	c.Must("destroy", "-auto-approve")
	b.mustHave()
}

func TestShardsWithPolicies(t *testing.T) {
	b := setup(t)
	config := func(more string) string {
		return b.provider + viaPolicy(fmt.Sprintf(`
resource "redeliver_rabbitmq_topic" "orders" {
  name               = "orders"
  convention         = "shove"
  sequenced          = true
  sequence_shards    = 2
  retry              = { delays = ["5s"] }
  allow_message_loss = true
  %s
}
`, more))
	}
	c := b.commandLine(config(`extra_arguments = { "x-max-length" = 100 }`))
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	b.sets("orders-seq-1", `{"max-length":100}`)
	c.Configure(config(`extra_arguments = { "x-max-length" = 200 }`))
	tftest.Expect(t, c.Apply(), `~ "orders-seq-0" = { ~ "max-length" = "100" -> "200"`, "0 added, 1 changed, 0 destroyed")
	b.request("DELETE", "queues/%s/orders-seq-1", nil)
	c.Apply()
	tftest.Expect(t, c.Plan(), "No changes")
	c.Configure(config(""))
	tftest.Expect(t, c.Apply(), `- "max-length" = "200"`, "0 added, 1 changed, 0 destroyed")
	if left := b.policies(); len(left) > 0 {
		t.Errorf("policies are left: %v", left)
	}
}

func TestLowerLimitInAPolicyDropsNothingUnasked(t *testing.T) {
	b := setup(t)
	config := func(more string) string { return b.provider + viaPolicy(shovePair(more)) }
	const two = `extra_arguments = { "x-max-length" = 2 }`
	c := b.commandLine(config(""))
	c.Apply()
	b.publish("orders", 5)
	b.waitCounted("orders", 5)
	c.Configure(config(two))
	c.refuses(nil, `Error: Queue "orders" would exceed its length limit`, "holds 5 messages", "would drop the oldest", "set a higher limit")
	refusing := config(`extra_arguments = { "x-max-length" = 2, "x-overflow" = "reject-publish" }`)
	c.Configure(refusing)
	c.refuses(nil, "would exceed its length limit") // the limit would apply first
	c.Configure(config(`extra_arguments = { "x-overflow" = "reject-publish" }`))
	c.Apply()
	c.Configure(refusing)
	c.Apply()
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 5)
	c.Configure(config(two + "\ndelete_non_empty = true"))
	tftest.Expect(t, c.Apply(), "the messages will be lost")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders", 2)
}
