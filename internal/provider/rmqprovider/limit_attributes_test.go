package rmqprovider_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// withDeadLetterLimits adds attributes to the dead-letter queue of a configuration.
func withDeadLetterLimits(config, attributes string) string {
	const resource = `resource "redeliver_rabbitmq_dead_letter_queue" "orders" `
	return strings.Replace(config, resource+`{ topic = "orders" }`, resource+"{\ntopic = \"orders\"\n"+attributes+"\n}", 1)
}

func limitedOrders(topic, deadLetters string) string {
	return withDeadLetterLimits(boundOrders(topic), deadLetters)
}

func (b *bundle) hasPolicies(want string) {
	b.t.Helper()
	if got := b.policyNames(); got != want {
		b.t.Errorf("the policies are %q, want %q", got, want)
	}
}

// redeliver runs the command in a configuration's directory, and returns its standard output.
func (b *bundle) redeliver(c *commandLine, args ...string) string {
	b.t.Helper()
	var errorOutput strings.Builder
	cmd := b.command(args...)
	cmd.Dir = c.Dir
	cmd.Stderr = &errorOutput

	out, err := cmd.Output()
	if err != nil {
		b.t.Errorf("redeliver %v: %v\n%s%s", args, err, out, &errorOutput)
	}
	return string(out)
}

// isSound checks that the plan is empty, and that neither it nor verify nor audit objects.
func (b *bundle) isSound(c *commandLine) {
	b.t.Helper()
	tftest.ExpectNot(b.t, c.Plan("-detailed-exitcode"), "Warning")

	manifest, _ := c.State()["redeliver_rabbitmq_topic.orders"].Values["manifest"].(string)
	c.Write("orders.json", manifest)
	b.redeliver(c, "verify", "--strict", "orders.json")
	b.redeliver(c, "audit", "--vhost", b.vhost)
}

func TestLimitsAreEditedUnderTraffic(t *testing.T) {
	b := setup(t)
	b.addHostPolicy()
	x := newBusyTopic(b, "", "orders")
	b.awaitPublishes("exchanges/%s/amq.default")

	edit := func(topic, deadLetters string) {
		t.Helper()
		x.c.Configure(b.provider + withDeadLetterLimits(slowRetries(topic), deadLetters))
		tftest.ExpectNot(t, x.c.Apply(), "Warning")
		b.isSound(x.c)
	}

	edit("max_length = 500\nmax_length_bytes = 100000\nmessage_ttl = \"1h\"", `retention = "90d"`)
	b.sets("orders", `{"max-length":500,"max-length-bytes":100000,"message-ttl":3600000,"overflow":"reject-publish"}`)
	b.sets("orders-dlq", `{"max-length":8000000,"message-ttl":7776000000,"overflow":"reject-publish"}`)

	edit(`message_ttl = "2h"`, "retention = \"1d\"\nmax_length = 50")
	b.sets("orders", `{"max-length":8000000,"message-ttl":7200000,"overflow":"reject-publish"}`)
	b.sets("orders-dlq", `{"max-length":50,"message-ttl":86400000,"overflow":"reject-publish"}`)

	edit("", "")
	b.hasPolicies("host")

	// A cancelled consumer would have run the waiting retry again.
	x.handlesEachOnce()
	x.awaitCalls("fails", 1)
}

func TestFullDeadLetterQueueDropsNothing(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + limitedOrders("", ""))
	c.Apply()
	b.sendTo("", "orders-dlq", 0, 10)
	b.waitCounted("orders-dlq", 10)

	c.Configure(b.provider + limitedOrders("", "max_length = 3\nretention = \"14d\""))
	tftest.Expect(t, c.Apply(), `Queue "orders-dlq" will be full`, "Older messages keep the new retention from working")

	b.rejectMany("orders", 5)
	b.waitCounted("orders", 5)
	rmqtest.WaitDepth(t, b.broker, b.vhost, "orders-dlq", 10)
	b.isSound(c)

	// The statistics show a new policy some seconds late.
	testkit.WaitFor(t, func() (bool, string) {
		out, _ := b.command("status", filepath.Join(c.Dir, "orders.json")).CombinedOutput()
		return strings.Contains(string(out), `dead-letter queue "orders-dlq" is full`), string(out)
	})

	c.Edit(`retention = "14d"`, `retention = "30d"`)
	tftest.Expect(t, c.Plan(), "Stored messages may still expire after 14d", "export or replay")
}

func TestLimitsUnderAnotherPolicy(t *testing.T) {
	b := setup(t)
	config := func(length int) string {
		return b.provider + limitedOrders("", "retention = \"14d\"\ndepends_on = [redeliver_rabbitmq_policy.all]") +
			fmt.Sprintf(`
resource "redeliver_rabbitmq_policy" "all" {
  name       = "all"
  pattern    = "-dlq$"
  definition = { "max-length" = %d, overflow = "reject-publish" }
}`, length)
	}
	c := b.commandLine(config(5000))
	c.Apply()

	c.Configure(config(9000))
	out := c.Apply()
	tftest.Expect(t, out, `It copies the other keys from policy "all"`)
	tftest.ExpectNot(t, out, "ignores this policy")
	b.sets("orders-dlq", `{"max-length":9000,"message-ttl":1209600000,"overflow":"reject-publish"}`)
	b.isSound(c)

	// The queue would copy the policy, so its own policy must not hide the loss.
	c.Edit(`overflow = "reject-publish"`, `overflow = "reject-publish", expires = 60000`)
	tftest.Expect(t, c.PlanFails(), "The change of a policy loses messages", "allow_message_loss")

	b.request(http.MethodPut, "policies/%s/ops", json.RawMessage(
		`{"pattern": "-dlq$", "priority": 2000, "definition": {"delivery-limit": 2000000}}`))
	testkit.WaitFor(t, func() (bool, string) {
		out, err := b.command("verify", "--strict", filepath.Join(c.Dir, "orders.json")).CombinedOutput()
		return err != nil && strings.Contains(string(out), "lacks its limits"), string(out)
	})
}

func TestLimitThatDropsStoredMessagesIsRefused(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shovePair(""))
	c.Apply()
	b.sendTo("", "orders", 0, 10)
	b.waitCounted("orders", 10)

	c.Configure(b.provider + shovePair("max_length = 3"))
	tftest.Expect(t, c.PlanFails(), "would exceed its length limit")

	c.Configure(b.provider + shovePair("max_length = 10"))
	tftest.ExpectNot(t, c.Apply(), "length limit")
	b.holdsEach("orders", 10)
}

func TestLimitsFollowARenameAndAMigration(t *testing.T) {
	b := setup(t)
	config := limitedOrders("max_length = 500\ndelivery_limit = 70", `retention = "14d"`)
	b.policy("policies", "by-name", "^orders$", map[string]any{"message-ttl": 3600000})
	c := b.commandLine(b.provider + config)
	c.Apply()
	b.send(0, 5)

	c.Edit("delivery_limit = 70", "delivery_limit = 80")
	c.Apply()
	b.sets("orders", `{"max-length":500,"message-ttl":3600000}`)

	renamed := strings.NewReplacer(`= "orders"`, `= "sales"`, "= 70", "= 80").Replace(config)
	c.Configure(b.provider + renamed)
	tftest.Expect(t, c.Apply(), `A renamed queue leaves policy "by-name"`, "message-ttl = 3600000")

	b.hasPolicies("by-name redeliver:sales redeliver:sales-dlq")
	b.sets("sales", `{"max-length":500}`)
	b.holdsEach("sales", 5)
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning")

	c.Must("destroy", "-auto-approve")
	b.hasPolicies("by-name")
}

func TestLimitsDrift(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + limitedOrders("max_length = 500", `retention = "14d"`))
	c.Apply()

	b.changePolicy("orders", func(definition map[string]any) { definition["max-length"] = 900 })
	b.request(http.MethodDelete, "policies/%s/redeliver:orders-dlq", nil)
	tftest.Expect(t, c.Apply(), `+ retention = "14d"`, "max_length = 900 -> 500", "differs from the configuration")
	b.sets("orders", `{"max-length":500}`)
	b.sets("orders-dlq", `{"message-ttl":1209600000}`)

	c.Edit("max_length = 500", "max_length = 500\nlifecycle { ignore_changes = [max_length] }")
	b.changePolicy("orders", func(definition map[string]any) { definition["max-length"] = 900 })
	c.Apply()
	b.sets("orders", `{"max-length":900}`)
}

func TestLimitsAreImported(t *testing.T) {
	b := setup(t)
	b.addHostPolicy()

	const custom = `
resource "redeliver_rabbitmq_topic" "jobs" {
  name               = "jobs"
  convention         = "custom"
  allow_message_loss = true
  max_length_bytes   = 4096
}`
	config := limitedOrders("max_length = 500\nmessage_ttl = \"1h\"", "retention = \"14d\"\nmax_length = 9000")
	b.commandLine(b.provider + config + custom).Apply()

	c := b.commandLine(b.provider)
	generated := b.redeliver(c, "import-config", "--vhost", b.vhost)
	tftest.Expect(t, generated, "max_length = 9000", `retention = "14d"`, "max_length = 500", `message_ttl = "1h"`,
		"max_length_bytes = 4096")
	tftest.ExpectNot(t, generated, "extra_arguments")

	c.Configure(b.provider + generated)
	tftest.Expect(t, c.Plan(), "0 to add, 0 to change")
}

func TestLimitTakesOverFromAnArgument(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders(lengthLimit))
	c.Apply()

	c.Configure(b.provider + boundOrders(lengthLimit+"\nmax_length = 5000"))
	tftest.Expect(t, c.PlanFails(), "the attribute max_length sets the same limit", "ignore_arguments")

	c.Configure(b.provider + boundOrders("max_length = 5000\nignore_arguments = [\"x-max-length\"]"))
	tftest.ExpectNot(t, c.Apply(), "Warning")
	b.sets("orders", `{"max-length":5000}`)
	b.isSound(c)

	c.Edit("max_length = 5000", "max_length = 200000")
	tftest.Expect(t, c.PlanFails(), "would keep its limit of 100000", `Remove "x-max-length" from ignore_arguments`)
}

func TestLimitsNeedThePolicymakerOnlyIfSet(t *testing.T) {
	b := setup(t)
	user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "management")
	provider := b.blockAt(b.broker.ManagementURL(), user, password, "")
	c := b.commandLine(provider + boundOrders(""))
	c.Apply()

	c.Configure(provider + limitedOrders("", `retention = "14d"`))
	tftest.Expect(t, c.PlanFails(), "set_user_tags NAME management policymaker")
}

func TestLimitsMayBeUnknown(t *testing.T) {
	b := setup(t)
	config := func(length int) string {
		return b.provider + fmt.Sprintf("resource \"terraform_data\" \"length\" { input = %d }\n", length) +
			limitedOrders("max_length = terraform_data.length.output", "max_length = terraform_data.length.output")
	}
	c := b.commandLine(config(500))
	c.Apply()

	c.Configure(config(600))
	tftest.ExpectNot(t, c.Apply(), "Warning")
	b.sets("orders", `{"max-length":600}`)
	b.sets("orders-dlq", `{"max-length":600,"overflow":"reject-publish"}`)
}

// One policy is quicker than a retention on each of many queues.
func TestSharedRetentionIsNoDrift(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + boundOrders("") + `
resource "redeliver_rabbitmq_policy" "retention" {
  name               = "dead-letter-retention"
  pattern            = "-(dlq|parked)$"
  apply_to           = "queues"
  definition         = { "message-ttl" = 14 * 24 * 60 * 60 * 1000 }
  allow_message_loss = true
}`)
	c.Apply()
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning")

	manifest, _ := c.State()["redeliver_rabbitmq_topic.orders"].Values["manifest"].(string)
	c.Write("orders.json", manifest)
	b.redeliver(c, "verify", "orders.json")
}
