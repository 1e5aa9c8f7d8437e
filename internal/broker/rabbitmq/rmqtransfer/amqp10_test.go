package rmqtransfer

import (
	"context"
	"slices"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

func warnsOfAMQP10(t *testing.T, q Queue) bool {
	t.Helper()
	r, err := q.Run(t.Context(), toWork, Selection{})
	if err != nil || r.Moved != 1 {
		t.Fatalf("%+v, %v", r, err)
	}
	return slices.ContainsFunc(r.Warnings, func(text string) bool { return strings.Contains(text, "AMQP 1.0") })
}

func TestMessageOfAMQP10IsReported(t *testing.T) {
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t))
	y.declare("from", nil)
	y.declare("to", nil)
	for _, c := range []struct {
		msg  amqp091.Publishing
		want bool
	}{
		{amqp091.Publishing{Type: "order", Headers: amqp091.Table{"x-opt-other": 1}}, false},
		{amqp091.Publishing{Type: "amqp-1.0"}, true},
		{amqp091.Publishing{Headers: amqp091.Table{"x-opt-jms-msg-type": int8(3)}}, true},
		{amqp091.Publishing{Type: "amqp-1.0", Headers: amqp091.Table{"x-amqp-1.0-properties": "kept"}}, false},
	} {
		rmqtest.Publish(t, y.b, y.vhost, "", "from", c.msg)
		if got := warnsOfAMQP10(t, y.open("from", nil, nil)); got != (c.want && rmqtest.HasVersion(y.b, "4")) {
			t.Errorf("%+v: the warning is %t", c.msg, got)
		}
	}
}

func TestClientOfAMQP10IsReported(t *testing.T) {
	t.Parallel()
	testtier.Slow(t)
	y := newYard(t, rmqtest.Shared(t))
	if !rmqtest.HasVersion(y.b, "4") {
		t.Skip("AMQP 1.0 is built in from RabbitMQ 4.0")
	}
	y.declare("from", nil)
	y.declare("to", nil)
	client, err := rmqadmin.New(rmqadmin.Config{
		Endpoints: []string{y.b.ManagementURL()}, Username: y.b.Username(), Password: y.b.Password(),
	})
	testkit.Must(t, err)
	q := y.open("from", nil, nil)
	q.manifest.VHost = y.vhost
	q.cfg.Management = func(context.Context) (Management, error) { return client.FreshView(), nil }
	if y.fill("from", 1); warnsOfAMQP10(t, q) {
		t.Error("there is a warning without such a client")
	}

	rmqtest.ConnectAMQP10(t, y.b, y.vhost)
	if y.fill("from", 1); !warnsOfAMQP10(t, q) {
		t.Error("there is no warning")
	}
}
