package rmqprovider_test

import (
	"context"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestAnApplyNamesConsumersThatDoNotReturn(t *testing.T) {
	const warning = `Queue "orders" has lost its consumers`
	b := setup(t)
	c := b.commandLine(b.provider + migratingOrders("delivery_limit = 100"))
	c.Apply()
	_, deliveries := rmqtest.Consume(t, b.broker, b.vhost, "orders")
	conn, hasReturned := rmqtest.Dial(t, b.broker, b.vhost), make(chan struct{})
	go func() { // this consumer subscribes again only once
		defer close(hasReturned)
		<-deliveries
		_ = testkit.Await(t.Context(), func(context.Context) error {
			ch, err := conn.Channel()
			if err == nil {
				_, err = ch.Consume("orders", "", false, false, false, false, nil)
			}
			if conn.IsClosed() { // RabbitMQ may close it while a quorum queue is deleted
				conn = rmqtest.Dial(t, b.broker, b.vhost)
			}
			return err
		})
	}()
	c.Configure(b.provider + migratingOrders("delivery_limit = 200"))
	out := c.Apply()
	tftest.Expect(t, out, `Queue "orders" will be recreated`, "Its consumers are cancelled")
	tftest.ExpectNot(t, out, warning)
	<-hasReturned

	c.Configure(b.provider + migratingOrders("delivery_limit = 300"))
	tftest.Expect(t, c.Apply(), warning, "Restart them")
	c.Configure(b.provider + migratingOrders("delivery_limit = 400"))
	tftest.ExpectNot(t, c.Apply(), "has lost its consumers")

	rmqtest.Consume(t, b.broker, b.vhost, "orders")
	c.Configure(b.provider + strings.Replace(migratingOrders(""), `name              = "orders"`, `name = "sales"`, 1))
	tftest.Expect(t, c.Apply(), `Queue "sales" has no consumers yet`)
}
