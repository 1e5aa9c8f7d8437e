package migration

import (
	"context"
	"math"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// pinSources consumes the hold queues (in which retries wait for their TTL) that dead-letter to the queue through the
// default exchange, and keeps their messages unacked until m.unpin is called. An unacked message does not expire, and
// it keeps its expiry time when it is requeued.
//
// Otherwise a message could expire while the queue is missing, and the broker would try to dead-letter it again only
// after three minutes. If its hold queue dead-letters at most once, it is lost, and the checks require the user's
// consent. A failure to consume a hold queue is ignored, because it causes only that delay or an accepted loss.
func (m *run) pinSources(ctx context.Context) error {
	m.unpin()
	sources, err := m.Client.DeadLetteringByName(ctx, m.VHost, m.Queue.Name)
	if err != nil {
		return err
	}
	return m.pinAll(ctx, sources)
}

// maxPinned is the largest prefetch, and so the most messages that can be pinned in a queue.
const maxPinned = math.MaxUint16

// canPin is false for an auto-delete queue, which the end of the subscription would delete.
func (m *run) canPin(s rmqadmin.NameSource) bool {
	return m.broker != nil && s.Expires && !s.AutoDelete
}

func (m *run) pinAll(ctx context.Context, sources []rmqadmin.NameSource) error {
	sources = slices.DeleteFunc(sources, func(s rmqadmin.NameSource) bool { return !m.canPin(s) })
	if len(sources) == 0 {
		return nil
	}

	conn, err := m.broker.Dial(ctx, " (migration of "+m.Queue.Name+", hold queues)")
	if err != nil {
		return err
	}
	var releases []func()
	for _, source := range sources {
		if q, err := conn.FindQueue(source.Queue); err == nil && q.Consumers == 0 {
			releases = append(releases, pin(conn, source.Queue))
		}
	}
	m.unpin = func() {
		m.unpin = func() {}
		for _, release := range releases {
			release()
		}
		cleanupCtx := context.WithoutCancel(ctx)
		_ = sleep.For(cleanupCtx, amqp.SettleGrace)
		_ = conn.Close(cleanupCtx) // this requeues any messages that are still unacked
	}
	return nil
}

// pin consumes a queue without acking. The returned function requeues the messages with a nack, which RabbitMQ 4.3 does
// not count as a delivery.
func pin(conn *amqp.Conn, queue string) (release func()) {
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Qos(maxPinned, 0, false)
	}
	var deliveries *amqp.Subscription
	if err == nil {
		deliveries, err = conn.Consume(ch, queue, queue)
	}
	if err != nil {
		return func() {}
	}
	lastTag := make(chan uint64, 1)
	go func() {
		var tag uint64
		for d := deliveries.Next(); d != nil; d = deliveries.Next() {
			tag = d.DeliveryTag
		}
		lastTag <- tag
	}()
	return func() {
		if ch.Cancel(queue, false) != nil {
			return
		}
		if tag := <-lastTag; tag > 0 {
			_ = ch.Nack(tag, true, true)
		}
	}
}
