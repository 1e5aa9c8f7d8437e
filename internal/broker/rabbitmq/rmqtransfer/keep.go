package rmqtransfer

import (
	"errors"
	"fmt"
	"maps"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// These are the keys of [topology.HeaderOriginal], a header of the copies that a run (one move, scan or purge)
// republishes to the back of its source queue. It stores the original message's route and properties.
const (
	keyRun          = "run"
	keyExchange     = "exchange"
	keyRoutingKey   = "routing-key"
	keyUserID       = "user-id"
	keyDeliveryMode = "delivery-mode"
)

// lowLimitPrefetch is the largest prefetch on a queue with a low delivery limit.
const lowLimitPrefetch = 64

// deliveryLimitTracker is the state of a run whose source drops a message after a few requeues. A message that has used
// half of the limit is not requeued: it is copied to the back of the queue, and acked when the copy is confirmed. Every
// requeued message therefore survives, also if the process is killed.
type deliveryLimitTracker struct {
	limit int64
	// nackIsDelivery says that a nack counts as a delivery, as it does before RabbitMQ 4.3.
	nackIsDelivery bool
	// canCopy is false if copying is impossible, and the user has accepted the loss.
	canCopy bool
	// hasKeptHalfUsed says that a message is requeued although it has used half of the limit.
	hasKeptHalfUsed bool
	// deliveriesBelowLimit counts the deliveries since the last one that was at the limit.
	deliveriesBelowLimit int
	// copiedCount counts the messages copied to the back of the queue, and droppedCount the messages that a requeue drops.
	copiedCount, droppedCount int
}

func deliveryCount(d *amqp091.Delivery) int64 {
	n, _ := topology.HeaderInteger(d.Headers[topology.HeaderDeliveryCount])
	return max(0, n)
}

// dropsOnRequeue reports whether the queue drops a message when it is requeued.
func (l *deliveryLimitTracker) dropsOnRequeue(d *amqp091.Delivery) bool {
	return deliveryCount(d) > l.limit || l.nackIsDelivery && deliveryCount(d) == l.limit
}

// prefetch is the most messages that may be in flight. If the process is killed, the broker requeues them, and drops
// any that are at the delivery limit. So the prefetch falls to 1 at such a message, and grows with each message below
// the limit.
func (m *mover) prefetch() int {
	limit := m.opts.Prefetch
	if m.watch != nil {
		limit = min(limit, watchPrefetch)
	}
	if m.limitTracker != nil && m.limitTracker.canCopy {
		limit = min(limit, lowLimitPrefetch, 1+m.limitTracker.deliveriesBelowLimit)
	}
	return limit
}

// recordDelivery counts a delivery, and restores the original's route and properties if the delivery is a copy. If this
// run made that copy, it leaves the copy unacked, extends the scan by one message and returns false. The run receives
// its own copy if the copy has a high priority, or if another consumer takes the messages ahead of it.
func (m *mover) recordDelivery(d *amqp091.Delivery) bool {
	m.source.countDelivery(d)
	runID := restoreOriginal(d)
	if m.limitTracker == nil {
		return true
	}
	m.limitTracker.deliveriesBelowLimit++
	if deliveryCount(d) >= m.limitTracker.limit {
		m.limitTracker.deliveriesBelowLimit = 0
	}
	if runID != m.source.runID {
		return true
	}
	m.scanLimit++
	m.holdForRequeue(d)
	return false
}

// needsCopy reports whether a message is too close to the delivery limit to be requeued.
func (m *mover) needsCopy(d *amqp091.Delivery) bool {
	return m.limitTracker != nil && m.limitTracker.canCopy && deliveryCount(d) >= m.limitTracker.limit/2
}

// keepInSource leaves a message in the source.
func (m *mover) keepInSource(d *amqp091.Delivery) {
	if !m.needsCopy(d) {
		m.holdForRequeue(d)
		return
	}
	msg := copyForSource(d, m.source.runID)
	if m.source.conn.CheckSendable("", m.opts.Source, &msg) != nil {
		if !m.limitTracker.dropsOnRequeue(d) {
			m.holdForRequeue(d)
			return
		}
		m.trimHeaders(&msg)
	}
	m.inFlight++
	m.publishToSource(d, msg)
}

// holdForRequeue keeps a message unacked until the end of the run, which requeues it.
func (m *mover) holdForRequeue(d *amqp091.Delivery) {
	if l := m.limitTracker; l != nil && l.nackIsDelivery && deliveryCount(d) >= l.limit/2 {
		l.hasKeptHalfUsed = true
	}
	if m.limitTracker != nil && m.limitTracker.dropsOnRequeue(d) {
		m.limitTracker.droppedCount++
	}
	m.source.hold(d.DeliveryTag)
}

func (m *mover) publishToSource(d *amqp091.Delivery, msg amqp091.Publishing) {
	m.publisher.Publish("", m.opts.Source, msg, func(err error) {
		m.results <- copyResult{original: d, sourceCopy: &msg, err: err}
	})
}

// settleSourceCopy acts on the result of a copy to the source. A failure ends the run. If a requeue would drop the
// message, the copy is retried until [mover.finish] closes the publisher.
func (m *mover) settleSourceCopy(r copyResult) error {
	switch {
	case r.err == nil:
		m.limitTracker.copiedCount++
		m.ack(pendingAck{tag: r.original.DeliveryTag})
		return nil
	case m.limitTracker.dropsOnRequeue(r.original) && !errors.Is(r.err, amqp.ErrClosed):
		m.inFlight++
		time.AfterFunc(idleWait, func() { m.publishToSource(r.original, *r.sourceCopy) })
	default:
		m.holdForRequeue(r.original)
	}
	return fmt.Errorf("copying message %q to the back of queue %q: %w", r.original.MessageId, m.opts.Source, r.err)
}

// trimHeaders removes a copy's largest headers until it fits in a frame. The alternative is to lose the message.
func (m *mover) trimHeaders(msg *amqp091.Publishing) {
	for len(msg.Headers) > 0 && m.source.conn.CheckSendable("", m.opts.Source, msg) != nil {
		largest, size := "", int64(-1)
		for name, value := range msg.Headers {
			if n := amqp.Size(amqp091.Publishing{Headers: amqp091.Table{name: value}}); n > size {
				largest, size = name, n
			}
		}
		delete(msg.Headers, largest)
		m.warn("header %q was removed from message %q, whose copy would not fit in a frame.", largest, msg.MessageId)
	}
}

// copyForSource returns a copy from which [restoreOriginal] recovers the delivery, except for its delivery counts.
func copyForSource(d *amqp091.Delivery, runID string) amqp091.Publishing {
	original := amqp091.Table{
		keyRun: runID, keyExchange: d.Exchange, keyRoutingKey: d.RoutingKey, keyUserID: d.UserId,
		keyDeliveryMode: int32(d.DeliveryMode),
	}
	msg := amqp.Copy(d, nil, nil)
	msg.Expiration, msg.Headers = d.Expiration, amqp091.Table{topology.HeaderOriginal: original}
	maps.Copy(msg.Headers, amqp.Table(d.Headers))
	delete(msg.Headers, topology.HeaderDeliveryCount)
	delete(msg.Headers, topology.HeaderAcquiredCount)
	for _, name := range routingHeaders {
		if value, ok := msg.Headers[name]; ok {
			original[name] = value
			delete(msg.Headers, name)
		}
	}
	return msg
}

// routingHeaders are moved into [topology.HeaderOriginal], because they would route a copy to other queues too.
var routingHeaders = []string{topology.HeaderCC, topology.HeaderBCC}

// restoreOriginal undoes [copyForSource], and returns the id of the run that made the copy. It returns "" for other
// deliveries.
func restoreOriginal(d *amqp091.Delivery) (runID string) {
	value, isCopy := d.Headers[topology.HeaderOriginal]
	if !isCopy {
		return ""
	}
	delete(d.Headers, topology.HeaderOriginal)
	original, ok := value.(amqp091.Table)
	if !ok {
		return ""
	}
	text := func(key string) string { return topology.HeaderText(original[key]) }
	d.Exchange, d.RoutingKey, d.UserId = text(keyExchange), text(keyRoutingKey), text(keyUserID)
	if mode, ok := original[keyDeliveryMode].(int32); ok && mode >= 0 && mode < int32(amqp091.Persistent) {
		d.DeliveryMode = uint8(mode)
	}
	for _, name := range routingHeaders {
		if value, ok := original[name]; ok {
			d.Headers[name] = value
		}
	}
	return text(keyRun)
}
