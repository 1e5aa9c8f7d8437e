package rmqprovider_test

import (
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestMigrationWarnsOfAMQP10(t *testing.T) {
	b := setup(t)
	if !rmqtest.HasVersion(b.broker, "4") {
		t.Skip("AMQP 1.0 is built in from RabbitMQ 4.0")
	}
	const edit = lengthLimit + "\non_argument_change = \"migrate\"\nallow_default_exchange_loss = true"
	c := b.commandLine(b.provider + pair(""))
	c.Apply()
	c.Configure(b.provider + pair(edit))
	tftest.ExpectNot(t, c.Plan(), "AMQP 1.0")

	rmqtest.ConnectAMQP10(t, b.broker, b.vhost)
	c.Configure(b.provider + pair(""))
	tftest.ExpectNot(t, c.Plan(), "Warning")
	c.Configure(b.provider + pair(edit))
	tftest.Expect(t, c.Plan(), `Queue "orders" may have messages of AMQP 1.0`)
	rmqtest.Fill(t, b.broker, b.vhost, "orders", amqp091.Publishing{Type: "amqp-1.0"})
	tftest.Expect(t, c.Apply(), "Some were published over AMQP 1.0")
}
