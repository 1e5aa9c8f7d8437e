package provider

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

const queueInVHost = `
resource "redeliver_rabbitmq_dead_letter_queue" "own" {
  vhost            = redeliver_rabbitmq_vhost.payments.name
  topic            = "own"
  delete_non_empty = true
}
`

// protects skips a test on a broker without deletion protection, and lifts the protection when the test ends.
func (b *bundle) protects() {
	b.t.Helper()
	if !rmqtest.HasVersion(b.broker, "4.1") {
		b.t.Skip("deletion protection needs RabbitMQ 4.1")
	}
	b.t.Cleanup(
		func() { rmqtest.Request(b.t, b.broker, "DELETE", b.path(paymentsVHost+"/deletion/protection"), nil) },
	)
}

func TestVHostProtectedElsewhereKeepsItsQueues(t *testing.T) {
	b := setup(t)
	c := b.accessLine(vhostConfig + queueInVHost)
	b.protects()
	c.apply()
	b.request("POST", paymentsVHost+"/deletion/protection", struct{}{})
	refusal := c.applyFails("-destroy", "-refresh=false")
	b.mustExist("queues/%s-pay/own-dlq")
	expect(t, refusal, "is protected from deletion", "deletion_protection = false")
	c.plan("-detailed-exitcode")
	c.configure(b.provider)
	expect(t, c.planFails(), "is protected from deletion")
}

func TestVHostSettings(t *testing.T) {
	b := setup(t)
	c := b.accessLine(vhostConfig + queueInVHost)
	c.edit(`"first"`, "\"first\"\n default_queue_type = \"quorum\"\n deletion_protection = true")
	if !rmqtest.HasVersion(b.broker, "4.1") {
		expect(t, c.planFails(), "does not support a setting", "but this broker is "+b.broker.Version())
		c.edit(`"quorum"`, `"classic"`)
		expect(t, c.planFails(), "deletion_protection of vhost", "needs RabbitMQ 4.1")
		c.edit("deletion_protection = true", "deletion_protection = false")
		c.apply()
		c.plan("-detailed-exitcode")
		return
	}
	b.protects()
	c.apply()
	b.request("DELETE", paymentsVHost+"/deletion/protection", nil)
	c.edit(`"quorum"`, `"classic"`)
	expect(
		t,
		c.apply(),
		"deletion_protection = false -> true",
		"Existing queues have the old default type",
		`"own-dlq"`,
	)
	live := b.access(paymentsVHost)
	mustEqual(t, "the default queue type", live.DefaultQueueType, "classic")
	mustEqual(t, "deletion protection", live.Protected, true)
	c.edit("deletion_protection = true", "deletion_protection = false")
	c.apply()
	c.apply("-destroy")
	b.mustBeGone(paymentsVHost)
}

func TestUserRenameKeepsApplicationsConnected(t *testing.T) {
	testtier.Full(t)
	b := setup(t)
	c := b.accessLine(userConfig + orders("retry = { strategy = \"republish\" }") + `
resource "redeliver_rabbitmq_permissions" "service" {
  user       = "payments-service"
  grants     = [{ manifest = redeliver_rabbitmq_topic.orders.manifest, roles = ["consumer"] }]
  depends_on = [redeliver_rabbitmq_user.service]
}`)
	expectNot(t, c.apply(), "Warning")
	config, name := c.read("main.tf"), `"`+b.service()+`"`
	c.edit(name, `"renamed"`)
	expect(t, c.planFails(), "This plan destroys or renames user", "still names it")
	c.edit(name, `"renamed"`)
	c.plan()
	c.edit("password_wo         = var.service_password\n  password_wo_version = 1", "")
	expect(t, c.planFails(), "would have no password")

	c.write("main.tf", config)
	c.edit("user       = "+name, `user = "typo"`)
	expect(t, c.planFails(), `User "typo" does not exist`)
	conn, err := amqp091.Dial(b.broker.AMQPURLAs(b.vhost, b.service(), servicePassword))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	rmqtest.WaitFor(
		t,
		func() (bool, string) { return b.exists("connections/username/%s-pay-service"), "no connection" },
	)
	expect(t, c.planFails(), "has open connections", "removes the permissions")
	c.edit(name, `"typo"`)
	expect(t, c.planFails(), "has open connections", "replaces user")
}
