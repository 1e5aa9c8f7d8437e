package provider

import (
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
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
	c.apply()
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
		c.configure(reader + edited)
		out := c.plan("-out=plan")
		if n := strings.Count(out, "not checked") + strings.Count(out, "not tested"); n != 1 {
			t.Errorf("%s: got %d warnings about missing checks, want 1:\n%s", name, n, out)
		}
		c.mustNot("apply", "-no-color", "plan")
		b.mustHave(before...)
	}
	c.configure(b.provider + slowRetries(""))
	c.apply()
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
	c.apply()
	expectNot(t, c.plan("-detailed-exitcode"), "Warning")
	text, _ := c.state()["redeliver_rabbitmq_topic.orders"].Values["manifest"].(string)
	if _, err := redeliver.ParseManifest([]byte(text)); err != nil {
		t.Error(err)
	}
}

func TestPlanWarnsOfLikelyMistakes(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + pair(`bindings = [{ exchange = "amq.topik", routing_key = "#" }]`))
	expect(t, c.plan(), `Warning: There is no "amq.topik"`)
	c.configure(b.provider + slowRetries(""))
	expectNot(t, c.apply(), "Warning")
	c.configure(b.provider + slowRetries(`extra_arguments = { "x-message-ttl" = 3600000 }`))
	expectNot(t, c.plan(), "hold queue")

	c.configure(b.provider)
	expectNot(t, c.plan(), "is in use")
	b.subscribeToOrders()
	expect(t, c.plan(), `Warning: Topic "orders" is in use`, "1 consumer")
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
		c.apply()
		preview.request(http.MethodPut, "queues/%s/orders", map[string]bool{"durable": true})
	}
	create()
	expect(t, c.apply("-destroy"), `and with it the queue "orders"`)
	preview.mustBeGone("vhosts/%s")

	create()
	c.plan("-destroy", "-out=plan")
	preview.publish("orders", 1)
	expect(t, c.mustNot("apply", "-no-color", "plan"), `the queue "orders" in use`)
	rmqtest.Drain(t, b.broker, preview.vhost, "orders")
	preview.subscribeToOrders()
	expect(t, c.planFails("-destroy"), `the queue "orders" in use`, "delete_non_empty = true")
	c.configure(config("delete_non_empty = true"))
	c.apply()
	c.apply("-destroy")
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
	c.apply()
	c.configure(config + fmt.Sprintf(exchange, `extra_arguments = { "alternate-exchange" = "amq.fanout" }`))
	policy := regexp.MustCompile(`(?s)resource "redeliver_rabbitmq_policy".*?\n  }`).FindString(c.planFails())
	expect(t, policy, `"alternate-exchange" = "amq.fanout"`)
	c.configure(config + fmt.Sprintf(exchange, "") + policy)
	expectNot(t, c.apply(), "Warning")
	b.mustExist("policies/%s/events-alternate")
}
