package loss_test

import (
	"context"
	"fmt"
	"sync"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// RabbitMQ deletes an auto-delete queue, with its messages, when its last consumer leaves.
func TestRabbitMQAutoDeleteQueueKeepsItsBacklog(t *testing.T) {
	t.Parallel()
	v := newVHost(t)

	for name, scenario := range map[string]func(*topic, *rabbitMQDriver){
		"migration":       autoDeleteMigration,
		"consumer-leaves": autoDeleteConsumerLeavesMigration,
		"window-grows":    autoDeleteWindowGrows,
		"inspect":         autoDeleteInspection,
		"replay": func(tp *topic, d *rabbitMQDriver) {
			d.makeAutoDelete(tp.dead.Name)
			replayMovesOnlyItsSelection(tp)
		},
		"purge": func(tp *topic, d *rabbitMQDriver) {
			d.makeAutoDelete(tp.dead.Name)
			purgeDiscardsOnlyItsSelection(tp)
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			kind := inPlace.via(name, "publish")
			kind.Broker = rmqtopology.Name
			kind.Name = name

			tp := newTopic(t, kind, v.newDriver)
			scenario(tp, tp.driver.(*rabbitMQDriver))
		})
	}
}

func autoDeleteMigration(tp *topic, d *rabbitMQDriver) {
	d.makeAutoDelete(tp.work.Name)
	backlog := d.fill(100)

	d.migrate(nil)
	tp.expect(tp.work, backlog...)
}

func autoDeleteConsumerLeavesMigration(tp *topic, d *rabbitMQDriver) {
	d.makeAutoDelete(tp.work.Name)
	backlog := d.fill(100)

	application := rmqtest.Channel(tp.t, d.broker, d.name)
	testkit.Must(tp.t, application.Qos(10, 0, false))
	_, err := application.Consume(tp.work.Name, "", false, false, false, false, nil)
	testkit.Must(tp.t, err)

	leave := sync.OnceValue(application.Close)
	d.migrate(func(p migration.Progress) {
		if p.Step == migration.StepDivert {
			testkit.Must(tp.t, leave())
		}
	})
	tp.expect(tp.work, backlog...)
}

// Unlike the library, the commands read the queue's settings from the management API.
func autoDeleteInspection(tp *topic, d *rabbitMQDriver) {
	d.makeAutoDelete(tp.dead.Name)
	tp.deadLetter("reject 1", "reject 2", "reject 3")

	b, err := migration.Broker(d.admin, d.name)
	testkit.Must(tp.t, err)
	management := func(context.Context) (rmqtransfer.Management, error) { return d.admin.View(), nil }
	q := rmqtransfer.Open(rmqtransfer.Config{Dial: b.Dial, Management: management}, tp.contract, tp.dead)

	_, err = q.Run(tp.t.Context(), transfer.Target{}, rmqtransfer.Selection{DryRun: true})
	testkit.Must(tp.t, err)
	tp.expect(tp.dead, "reject 1", "reject 2", "reject 3")
}

// A consumer replaces its subscription to change its prefetch.
func autoDeleteWindowGrows(tp *topic, d *rabbitMQDriver) {
	d.makeAutoDelete(tp.work.Name)
	backlog := d.fill(1000)

	tp.config.Prefetch = 0
	tp.consume().await(len(backlog), acked)
}

func (d *rabbitMQDriver) makeAutoDelete(queue string) {
	ch := rmqtest.Channel(d.tp.t, d.broker, d.name)
	_, err := ch.QueueDelete(queue, false, false, false)
	testkit.Must(d.tp.t, err)

	_, err = ch.QueueDeclare(queue, true, true, false, false, amqp091.Table{"x-queue-type": "classic"})
	testkit.Must(d.tp.t, err)
	d.bind(ch, queue)
}

// fill publishes n messages to the work queue, and returns their bodies.
func (d *rabbitMQDriver) fill(n int) []string {
	bodies := make([]string, n)
	messages := make([]amqp091.Publishing, n)
	for i := range n {
		bodies[i] = fmt.Sprint("ack ", i)
		messages[i] = amqp091.Publishing{Body: []byte(bodies[i]), DeliveryMode: amqp091.Persistent}
	}

	rmqtest.Publish(d.tp.t, d.broker, d.name, "", d.tp.work.Name, messages...)
	return bodies
}

// migrate makes the work queue an ordinary classic queue.
func (d *rabbitMQDriver) migrate(progress func(migration.Progress)) {
	_, err := migration.Run(d.tp.t.Context(), migration.Options{
		Client: d.admin, VHost: d.name, AllowDefaultExchangeLoss: true, Progress: progress,
		Queue: rmqtopology.Queue{
			Name: d.tp.work.Name, Type: rmqtopology.Classic, Arguments: map[string]any{"x-queue-type": "classic"},
		},
	})
	testkit.Must(d.tp.t, err)
}
