package migration

import (
	"context"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// RabbitMQ deletes an auto-delete queue, with its messages, when its last consumer leaves. So a run never becomes the
// first consumer of such a queue, and even a kill deletes nothing. If the queue has consumers, the run joins them until
// the queue is empty, so that they may leave.

// keeperPause is how long the run's idle consumer has a message before it requeues it.
const keeperPause = 200 * time.Millisecond

// beginReading looks up the old queue, which decides how it is read. Call end once it is deleted, or is to stay.
func (m *run) beginReading(ctx context.Context) (end func(), err error) {
	m.hasKeeper = false
	m.old, err = m.Client.Queue(ctx, m.VHost, m.oldName())
	if err != nil || !m.old.AutoDelete || m.broker == nil {
		return func() {}, err
	}

	conn, err := m.broker.Dial(ctx, " (migration of "+m.oldName()+", keeper)")
	if err != nil {
		return nil, err
	}

	var keeper sync.WaitGroup
	if deliveries := joinConsumers(conn, m.oldName()); deliveries != nil {
		m.hasKeeper = true
		keeper.Go(func() { requeueAll(ctx, deliveries) })
	}

	return func() {
		_ = conn.Close(context.WithoutCancel(ctx)) // closed either way
		keeper.Wait()
	}, nil
}

// joinConsumers adds a consumer of the lowest priority to a queue that has consumers. It returns nil if there are none,
// or if the broker refuses, as it does beside an exclusive consumer.
func joinConsumers(conn *amqp.Conn, queue string) *amqp.Subscription {
	if q, err := conn.FindQueue(queue); err != nil || q.Consumers == 0 {
		return nil
	}

	ch, err := conn.Channel()
	if err != nil || ch.Qos(1, 0, false) != nil {
		return nil
	}

	deliveries, _ := conn.ConsumeWith(ch, queue, "migration-keeper", idleConsumerArguments())
	return deliveries
}

// requeueAll requeues each delivery. Only classic queues can be auto-delete, and they count no deliveries.
func requeueAll(ctx context.Context, deliveries *amqp.Subscription) {
	for d := deliveries.Next(); d != nil; d = deliveries.Next() {
		if sleep.For(ctx, keeperPause) != nil || d.Reject(true) != nil {
			return
		}
	}
}

// maySubscribe reports whether a consumer can come and go without deleting a queue.
func (m *run) maySubscribe(queue string) bool {
	return queue != m.oldName() || !m.old.AutoDelete || m.hasKeeper
}
