package rmqtransfer

import (
	"context"
	"errors"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

// finish ends a run (one move, scan or purge). It waits for the copies in flight, which are messages that were
// republished but not yet confirmed. It then acks the originals of confirmed copies, requeues every other message, and
// closes the connections.
func (m *mover) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	s := m.source
	m.isClosing = true
	err := m.endConsumer()
	m.settleAll(ctx)
	m.endWatch()
	m.settleAll(ctx)
	err = errors.Join(err, m.receiveRequeued(ctx))
	m.ackTogether()
	if !s.ch.IsClosed() && !m.guard.requeuesByClosing() {
		err = errors.Join(err, s.requeueHeld(m.guard != nil && m.guard.isHold))
	}
	if m.guard != nil {
		m.guard.reportOverflow(m)
	}
	m.report.Left = s.close(ctx)
	if m.guard.requeuesByClosing() && len(s.heldTags) > 0 && m.report.Left >= 0 {
		m.awaitRequeueAfterClose(ctx, m.report.Left+len(s.heldTags))
	}
	return errors.Join(err, m.publisher.Close(ctx))
}

// endConsumer cancels the current consumer, and keeps its remaining deliveries.
func (m *mover) endConsumer() (err error) {
	s := m.source
	if s.deliveries != nil && !s.isCancelled && !s.ch.IsClosed() {
		m.receiveOutstanding()
		err = s.cancel()
	}
	if s.deliveries != nil && !s.ch.IsClosed() {
		for d := range s.deliveries {
			m.keepUnread(d)
		}
	}
	return err
}

// awaitRequeueAfterClose waits until want messages are ready again, because the next run would miss the others.
func (m *mover) awaitRequeueAfterClose(ctx context.Context, want int) {
	if s, err := openSource(ctx, m.opts); err == nil {
		_ = s.awaitReady(want, lastExpiringRequeueTimeout) // some may have expired
		_ = s.conn.Close(ctx)
	}
}

// settleAll waits for the copies in flight, and fails them when ctx ends.
func (m *mover) settleAll(ctx context.Context) {
	for done := ctx.Done(); m.inFlight > 0; {
		select {
		case r := <-m.results:
			_ = m.settle(r) // the run is ending anyway
		case <-done:
			done = nil
			_ = m.publisher.Close(ctx) // this fails the remaining copies
		}
	}
}

// receiveOutstanding receives the deliveries in flight before their consumer is cancelled. Otherwise the broker would
// requeue them in any order, and drop messages that are at its delivery limit.
func (m *mover) receiveOutstanding() {
	s := m.source
	s.isDraining = true
	maxWait := idleWait
	if m.limitTracker != nil && !m.guard.isHold { // in a hold queue, the expected messages may have expired
		maxWait = requeueTimeout
	}
	timer := time.NewTimer(maxWait)
	defer timer.Stop()
	for s.reading == Subscribe && !s.receivedAll() {
		select {
		case d, ok := <-s.deliveries:
			if !ok {
				return
			}
			m.keepUnread(d)
			// Requeued retries must all arrive to keep their order. New messages could trickle in for minutes.
			if m.guard != nil && m.guard.isHold && d.Redelivered {
				timer.Reset(maxWait)
			}
		case <-timer.C: // the queue has no more messages
			return
		}
	}
}

// keepUnread handles a delivery that arrived while the run was ending. The message stays in the source.
func (m *mover) keepUnread(d *amqp091.Delivery) {
	if m.recordDelivery(d) {
		m.keepInSource(d)
	}
}
