package rmqprovider_test

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestTopicIsPlannedByAReader(t *testing.T) {
	b := setup(t)
	others := fmt.Sprintf(`
resource "redeliver_rabbitmq_user" "app" { name = "app-%x" }
resource "redeliver_rabbitmq_permissions" "app" {
  user   = redeliver_rabbitmq_user.app.name
  grants = [{ manifest = redeliver_rabbitmq_topic.orders.manifest, roles = ["consumer"] }]
}
resource "redeliver_rabbitmq_exchange" "events" {
  name = "events"
  type = "topic"
}
`, b.vhost)
	config := slowRetries("") + others
	c := b.commandLine(b.provider + config)
	c.Apply()
	b.subscribeToOrders()
	before := b.objects()
	user, password := rmqtest.User(t, b.broker, b.vhost, "^$", "^$", ".*", "monitoring")
	reader := b.blockAt(b.broker.ManagementURL(), user, password, "")
	for name, edited := range map[string]string{
		"a limit":       slowRetries(lengthLimit) + others,
		"an own policy": slowRetries(`settings_via = "policy"`) + others,
		"renames":       strings.NewReplacer(`= "orders"`, `= "sales"`, `= "events"`, `= "news"`).Replace(config),
		"a policy": config + `
resource "redeliver_rabbitmq_policy" "limit" {
  name       = "limit"
  pattern    = "^orders$"
  definition = { "max-length" = 1000 }
}`,
	} {
		c.Configure(reader + edited)
		out := c.Plan("-out=plan")
		if n := strings.Count(out, "not checked") + strings.Count(out, "not tested"); n != 1 {
			t.Errorf("%s: got %d warnings about missing checks, want 1:\n%s", name, n, out)
		}
		tftest.Expect(t, c.MustFail("apply", "-no-color", "plan"), user) // it names the user who may not write
		b.mustHave(before...)
	}
	c.Configure(b.provider + slowRetries(""))
	c.Apply()
}

func TestHarmlessSettingsPlanQuietly(t *testing.T) {
	b := setup(t)
	config := strings.Replace(pair(`extra_arguments = { "x-overflow" = "reject-publish" }`),
		`"5s"`, `"1s", "1s", "40s"`, 1)
	c := b.commandLine(b.provider + config + `
resource "redeliver_rabbitmq_policy" "ttl" {
  name       = "ttl"
  pattern    = "^${redeliver_rabbitmq_topic.orders.name}$"
  definition = { "message-ttl" = 3600000 }
}
resource "redeliver_rabbitmq_policy" "retention" {
  name               = "retention"
  pattern            = "-dlq$"
  definition         = { "message-ttl" = 1209600000 }
  allow_message_loss = true
}`)
	c.Apply()
	tftest.ExpectNot(t, c.Plan("-detailed-exitcode"), "Warning")
	text, _ := c.State()["redeliver_rabbitmq_topic.orders"].Values["manifest"].(string)
	if _, err := redeliver.ParseManifest([]byte(text)); err != nil {
		t.Error(err)
	}
}

func TestPlanWarnsOfLikelyMistakes(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(`bindings = [{ exchange = "amq.topik", routing_key = "#" }]`))
	tftest.Expect(t, c.Plan(), `Warning: There is no "amq.topik"`)
	c.Configure(b.provider + slowRetries(""))
	tftest.ExpectNot(t, c.Apply(), "Warning")
	c.Configure(b.provider + slowRetries(`extra_arguments = { "x-message-ttl" = 3600000 }`))
	tftest.ExpectNot(t, c.Plan(), "hold queue")

	c.Configure(b.provider)
	tftest.ExpectNot(t, c.Plan(), "is in use")
	b.subscribeToOrders()
	tftest.Expect(t, c.Plan(), `Warning: Topic "orders" is in use`, "1 consumer")
}

func TestPreviewVHostIsDestroyed(t *testing.T) {
	b := setup(t)
	preview := &bundle{t: t, broker: b.broker, vhost: b.vhost + "-preview"}
	config := func(more string) string {
		return b.provider + fmt.Sprintf("resource \"redeliver_rabbitmq_vhost\" \"p\" {\nname = %q\n%s\n}",
			preview.vhost, more)
	}
	c := b.commandLine(config(""))
	create := func() {
		c.Apply()
		preview.request(http.MethodPut, "queues/%s/orders", map[string]bool{"durable": true})
	}
	create()
	tftest.Expect(t, c.Apply("-destroy"), `and with it the queue "orders"`)
	preview.mustBeGone("vhosts/%s")

	create()
	c.Plan("-destroy", "-out=plan")
	preview.publish("orders", 1)
	tftest.Expect(t, c.MustFail("apply", "-no-color", "plan"), `the queue "orders" in use`)
	rmqtest.Drain(t, b.broker, preview.vhost, "orders")
	preview.subscribeToOrders()
	tftest.Expect(t, c.PlanFails("-destroy"), `the queue "orders" in use`, "delete_non_empty = true")
	c.Configure(config("delete_non_empty = true"))
	c.Apply()
	c.Apply("-destroy")
	preview.mustBeGone("vhosts/%s")
}

func TestAlternateExchangeIsAddedByTheAdvisedPolicy(t *testing.T) {
	b := setup(t)
	const exchange = `
resource "redeliver_rabbitmq_exchange" "events" {
  name = "events"
  type = "topic"
  %s
}
`
	config := b.provider + pair(`bindings = [
    { exchange = redeliver_rabbitmq_exchange.events.name, routing_key = "known" },
    { exchange = "amq.fanout", routing_key = "" },
  ]`)
	c := b.commandLine(config + fmt.Sprintf(exchange, ""))
	c.Apply()
	c.Configure(config + fmt.Sprintf(exchange, `extra_arguments = { "alternate-exchange" = "amq.fanout" }`))
	policy := regexp.MustCompile(`(?s)resource "redeliver_rabbitmq_policy".*?\n  }`).FindString(c.PlanFails())
	tftest.Expect(t, policy, `"alternate-exchange" = "amq.fanout"`)
	c.Configure(config + fmt.Sprintf(exchange, "") + policy)
	tftest.ExpectNot(t, c.Apply(), "Warning")
	b.mustExist("policies/%s/events-alternate")
}
