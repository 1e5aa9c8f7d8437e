package rmqprovider_test

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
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
	c.Apply()
	b.request("POST", paymentsVHost+"/deletion/protection", struct{}{})
	refusal := c.ApplyFails("-destroy", "-refresh=false")
	b.mustExist("queues/%s-pay/own-dlq")
	tftest.Expect(t, refusal, "is protected from deletion", "deletion_protection = false")
	c.Plan("-detailed-exitcode")
	c.Configure(b.provider)
	tftest.Expect(t, c.PlanFails(), "is protected from deletion")
}

func TestVHostSettings(t *testing.T) {
	b := setup(t)
	c := b.accessLine(vhostConfig + queueInVHost)
	c.Edit(`"first"`, "\"first\"\n default_queue_type = \"quorum\"\n deletion_protection = true")
	if !rmqtest.HasVersion(b.broker, "4.1") {
		tftest.Expect(t, c.PlanFails(), "does not support a setting", "but this broker is "+b.broker.Version())
		c.Edit(`"quorum"`, `"classic"`)
		tftest.Expect(t, c.PlanFails(), "deletion_protection of vhost", "needs RabbitMQ 4.1")
		c.Edit("deletion_protection = true", "deletion_protection = false")
		c.Apply()
		c.Plan("-detailed-exitcode")
		return
	}
	b.protects()
	c.Apply()
	b.request("DELETE", paymentsVHost+"/deletion/protection", nil)
	c.Edit(`"quorum"`, `"classic"`)
	tftest.Expect(
		t,
		c.Apply(),
		"deletion_protection = false -> true",
		"Existing queues have the old default type",
		`"own-dlq"`,
	)
	live := b.access(paymentsVHost)
	mustEqual(t, "the default queue type", live.DefaultQueueType, "classic")
	mustEqual(t, "deletion protection", live.Protected, true)
	c.Edit("deletion_protection = true", "deletion_protection = false")
	c.Apply()
	c.Apply("-destroy")
	b.mustBeGone(paymentsVHost)
}

func TestUserRenameKeepsApplicationsConnected(t *testing.T) {
	b := setup(t)
	c := b.accessLine(userConfig + orders("retry = { strategy = \"republish\" }") + `
resource "redeliver_rabbitmq_permissions" "service" {
  user       = "payments-service"
  grants     = [{ manifest = redeliver_rabbitmq_topic.orders.manifest, roles = ["consumer"] }]
  depends_on = [redeliver_rabbitmq_user.service]
}`)
	tftest.ExpectNot(t, c.Apply(), "Warning")
	config, name := c.Read("main.tf"), `"`+b.service()+`"`
	c.Edit(name, `"renamed"`)
	tftest.Expect(t, c.PlanFails(), "This plan destroys or renames user", "still names it")
	c.Edit(name, `"renamed"`)
	c.Plan()
	c.Edit("password_wo         = var.service_password\n  password_wo_version = 1", "")
	tftest.Expect(t, c.PlanFails(), "would have no password")

	c.Write("main.tf", config)
	c.Edit("user       = "+name, `user = "typo"`)
	tftest.Expect(t, c.PlanFails(), `User "typo" does not exist`)
	conn, err := amqp091.Dial(b.broker.AMQPURLAs(b.vhost, b.service(), tftest.ServicePassword))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	testkit.WaitFor(
		t,
		func() (bool, string) { return b.exists("connections/username/%s-pay-service"), "no connection" },
	)
	tftest.Expect(t, c.PlanFails(), "has open connections", "removes the permissions")
	c.Edit(name, `"typo"`)
	tftest.Expect(t, c.PlanFails(), "has open connections", "replaces user")
}
