package rmqtransfer

import (
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// lowLimitPrefetch is the largest prefetch on a queue with a low delivery limit.
const lowLimitPrefetch = 64

// noLimit is the delivery limit of a source that is not known to have a low one.
const noLimit = math.MaxInt64

// deliveryLimitTracker is the state of a run whose source may drop a message after a few requeues. A message that has
// used half of the limit is not requeued: it is copied to the back of the queue, and acked when the copy is confirmed.
// Every requeued message therefore survives, also if the process is killed.
type deliveryLimitTracker struct {
	limit int64
	// unseen is set if a policy may have lowered the limit.
	unseen *unseenLimit
	// nackIsDelivery says that a nack counts as a delivery, as it does before RabbitMQ 4.3.
	nackIsDelivery bool
	// canCopy is false with noLimit, or if copying is impossible and the user has accepted the loss.
	canCopy bool
	// hasKeptHalfUsed says that a message is requeued although it has used half of the limit.
	hasKeptHalfUsed bool
	// hasRequeuedUsed says that a message is requeued that has used any part of the limit.
	hasRequeuedUsed bool
	// deliveriesBelowLimit counts the deliveries since the last one that was at the limit.
	deliveriesBelowLimit int
	// copiedCount counts the messages copied to the back of the queue, and droppedCount the messages that a requeue drops.
	copiedCount, droppedCount int
}

func deliveryCount(d *amqp091.Delivery) int64 {
	n, _ := topology.HeaderInteger(d.Headers[topology.HeaderDeliveryCount])
	return max(0, n)
}

// dropsOnRequeue reports whether the queue drops a message when it is requeued, or may well do so.
func (l *deliveryLimitTracker) dropsOnRequeue(d *amqp091.Delivery) bool {
	if l.unseen.wearOf(d) == rmqtopology.WornOut {
		return true
	}
	return deliveryCount(d) > l.limit || l.nackIsDelivery && deliveryCount(d) == l.limit
}

// prefetch is the most messages that may be in flight. If the process is killed, the broker requeues them, and drops
// any that are at the delivery limit. So the prefetch falls to 1 at such a message, and grows with each message below
// the limit.
func (m *mover) prefetch() int {
	limit := m.visit.Share(m.opts.Prefetch)
	if m.watch != nil {
		limit = min(limit, watchPrefetch)
	}
	if l := m.limitTracker; l != nil && l.limitsPrefetch() {
		limit = min(limit, lowLimitPrefetch, 1+l.deliveriesBelowLimit)
	}
	return limit
}

func (l *deliveryLimitTracker) limitsPrefetch() bool {
	return l.canCopy || l.unseen != nil && l.unseen.hasMetWornOut
}

// recordDelivery counts a delivery, and restores the original's route and properties if the delivery is a copy. If this
// run made that copy, it leaves the copy unacked, extends the scan by one message and returns false. The run receives
// its own copy if the copy has a high priority, or if another consumer takes the messages ahead of it.
func (m *mover) recordDelivery(d *amqp091.Delivery) bool {
	m.source.countDelivery(d)
	runID := amqp.RestoreOriginal(d)
	if m.limitTracker == nil {
		return true
	}
	m.limitTracker.deliveriesBelowLimit++
	if deliveryCount(d) >= m.limitTracker.limit {
		m.limitTracker.deliveriesBelowLimit = 0
	}
	if u := m.limitTracker.unseen; u.wearOf(d) == rmqtopology.WornOut {
		u.hasMetWornOut = true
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
	l := m.limitTracker
	if l == nil {
		return false
	}

	isHalfUsed := l.canCopy && deliveryCount(d) >= l.limit/2
	return isHalfUsed || l.unseen.needsCopy(d)
}

// keepInSource leaves a message in the source.
func (m *mover) keepInSource(d *amqp091.Delivery) {
	if !m.needsCopy(d) {
		m.holdForRequeue(d)
		return
	}
	msg := amqp.CopyToBack(d, m.source.runID)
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
	if m.limitTracker != nil {
		m.limitTracker.countRequeue(d)
	}
	m.source.hold(d.DeliveryTag)
}

func (l *deliveryLimitTracker) countRequeue(d *amqp091.Delivery) {
	if deliveryCount(d) > 0 {
		l.hasRequeuedUsed = true
	}
	if l.nackIsDelivery && deliveryCount(d) >= l.limit/2 {
		l.hasKeptHalfUsed = true
	}
	if !l.dropsOnRequeue(d) {
		return
	}

	l.droppedCount++
	if l.unseen.wearOf(d) == rmqtopology.WornOut {
		l.unseen.hasKeptWornOut = true
	}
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
