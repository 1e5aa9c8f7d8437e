package migration

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// newRepairYard returns a yard of classic queues, and a channel for changes by hand.
func newRepairYard(t *testing.T) (*yard, *amqp091.Channel) {
	t.Helper()
	t.Parallel()
	y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
	return y, rmqtest.Channel(t, y.b, y.vhost)
}

func TestAutoDeleteNeighboursSurvive(t *testing.T) {
	y, ch := newRepairYard(t)
	testkit.Must(t, ch.ExchangeDeclare("fleeting", fanout, true, true, false, false, nil))
	testkit.Must(t, ch.QueueBind("orders", "", "fleeting", false, nil))
	_, err := ch.QueueDeclare("hold", true, true, false, false, amqp091.Table{
		"x-message-ttl": 3_600_000, "x-dead-letter-exchange": "", "x-dead-letter-routing-key": "orders",
	})
	testkit.Must(t, err)
	rmqtest.Publish(t, y.b, y.vhost, "", "hold", message("retry"))

	o := y.options()
	o.AllowDefaultExchangeLoss = true
	y.bindings = y.bound(o.Client)
	y.runTo(o)

	y.settled(y.after())
	rmqtest.WaitDepth(t, y.b, y.vhost, "hold", 1)
}

func TestInterruptionKeepsAnAutoDeleteQueue(t *testing.T) {
	y, ch := newRepairYard(t)
	_, err := ch.QueueDelete("orders", false, false, false)
	testkit.Must(t, err)
	_, err = ch.QueueDeclare("orders", true, true, false, false, nil)
	testkit.Must(t, err)
	testkit.Must(t, ch.QueueBind("orders", "#", "topic", false, nil))
	ids := y.fill(500)

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o := y.options()
	o.Progress = func(p Progress) {
		if p.Step == StepEmpty && p.Left > 0 {
			cancel()
		}
	}
	if _, err := Run(ctx, o); err == nil {
		t.Fatal("the run was not interrupted")
	}

	y.runTo(y.options())
	y.exactly(y.deliveries(), ids, 0)
}

// strand makes a hold queue with five retries that are stuck on a route, and returns the options that repair it.
func (y *yard) strand(exchange, key string) Options {
	o := y.options()
	o.Queue = rmqtopology.Queue{Name: "hold", Role: topology.RoleHold, Type: rmqtopology.Quorum}
	o.Queue.Arguments = topology.Arguments{
		"x-queue-type": "quorum", "x-message-ttl": int64(1), "x-overflow": "reject-publish",
		"x-dead-letter-strategy": "at-least-once", "x-dead-letter-exchange": exchange, "x-dead-letter-routing-key": key,
	}
	testkit.Must(y.t, o.Client.CreateQueue(y.t.Context(), y.vhost, o.Queue))

	rmqtest.Publish(y.t, y.b, y.vhost, "", "hold", make([]amqp091.Publishing, 5)...)
	testkit.WaitFor(y.t, func() (bool, string) {
		depth, _ := o.Client.LatestDepth(y.t.Context(), y.vhost, "hold")
		return depth.Waiting() == 5, depth.String()
	})

	o.Queue.Arguments[rmqtopology.ArgDeadLetterExchange] = ""
	o.Queue.Arguments[rmqtopology.ArgDeadLetterKey] = "orders"
	return o
}

func TestRefusalOfStuckMessagesNamesTheRouteToAdd(t *testing.T) {
	y, ch := newRepairYard(t)
	o := y.strand("amq.headers", "wrong")

	_, err := Run(t.Context(), o)
	if !IsRefusal(err) || !strings.Contains(err.Error(), `bind a queue to it with the key "wrong"`) {
		t.Fatalf("the run returned %v", err)
	}

	testkit.Must(t, ch.QueueBind("orders", "wrong", "amq.headers", false, nil))
	o.Client = y.options().Client
	y.runTo(o)
	rmqtest.WaitDepth(t, y.b, y.vhost, "orders", 5)
}

func TestNextRunEmptiesTheCatchQueue(t *testing.T) {
	y, _ := newRepairYard(t)
	o := y.strand("", "wrong")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	o.Progress = func(p Progress) {
		if p.Step == StepReplace {
			cancel()
		}
	}
	if _, err := Run(ctx, o); err == nil {
		t.Fatal("the run was not interrupted")
	}

	// The provider rolls back first.
	rollback := o
	rollback.ResumeOnly = true
	y.runTo(rollback)
	rmqtest.WaitDepth(t, y.b, y.vhost, "wrong", 5)

	o.Client = y.options().Client
	y.runTo(o)
	rmqtest.WaitDepth(t, y.b, y.vhost, "orders", 5)
	if _, err := o.Client.Queue(t.Context(), y.vhost, "wrong"); !errors.Is(err, rmqadmin.ErrNotFound) {
		t.Errorf("reading the catch queue returned %v", err)
	}
}

func TestExchangeGapIsRefusedOnlyIfDeadLettersCanBeDropped(t *testing.T) {
	y, ch := newRepairYard(t)
	declare := func(name string, arguments amqp091.Table) {
		arguments["x-dead-letter-exchange"] = "direct"
		_, err := ch.QueueDeclare(name, true, false, false, false, arguments)
		testkit.Must(t, err)
	}
	check := func() error {
		return CheckExchangeGap(t.Context(), y.options(), rmqtopology.Exchange{Name: "direct", Type: "direct"})
	}

	declare("keeps", amqp091.Table{
		"x-queue-type": "quorum", "x-dead-letter-strategy": "at-least-once", "x-overflow": "reject-publish",
	})
	declare("drops", amqp091.Table{"x-message-ttl": 3_600_000})
	y.subscribe("keeps")
	rmqtest.Publish(t, y.b, y.vhost, "", "drops", message("retry"))
	testkit.Must(t, check())

	y.subscribe("drops")
	if err := check(); !IsRefusal(err) || !strings.Contains(err.Error(), `queue "drops" has consumers`) {
		t.Errorf("the check returned %v", err)
	}
}
