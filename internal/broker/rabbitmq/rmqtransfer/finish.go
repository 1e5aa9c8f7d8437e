package rmqtransfer

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

// finish waits for the copies in flight, requeues every other message, and closes the connections.
func (m *mover) finish(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, finishTimeout)
	defer cancel()
	s := m.source
	m.closing = true
	var err error
	if s.deliveries != nil && !s.cancelled && !s.ch.IsClosed() {
		m.catchUp()
		err = s.cancel()
	}
	if s.deliveries != nil && !s.ch.IsClosed() {
		for d := range s.deliveries {
			m.keepUnread(d)
		}
	}
	m.settleAll(ctx)
	m.endWatch()
	m.settleAll(ctx)
	slices.SortFunc(m.deferred, func(a, b settled) int { return cmp.Compare(a.tag, b.tag) })
	tags := make([]uint64, len(m.deferred))
	for i, d := range m.deferred {
		tags[i] = d.tag
	}
	acked := s.ackLast(tags)
	for i, d := range m.deferred {
		m.count(d, i < acked)
	}
	if !s.ch.IsClosed() {
		err = errors.Join(err, s.requeueHeld())
	}
	if m.guard != nil {
		m.guard.reportOverflow(m)
	}
	m.report.Left = s.close(ctx)
	return errors.Join(err, m.publisher.Close(ctx))
}

// settleAll waits for the copies in flight, and fails them when ctx ends.
func (m *mover) settleAll(ctx context.Context) {
	for expired := ctx.Done(); m.inFlight > 0; {
		select {
		case r := <-m.results:
			_ = m.settle(r) // the run is ending anyway
		case <-expired:
			expired = nil
			_ = m.publisher.Close(ctx) // this fails the remaining copies
		}
	}
}

// catchUp receives the deliveries in flight before their consumer is cancelled. The broker would requeue them in no
// order, and drop those at its delivery limit.
func (m *mover) catchUp() {
	s := m.source
	s.ending = true
	maxWait := idleWait
	if m.low != nil {
		maxWait = requeueTimeout
	}
	timer := time.NewTimer(maxWait)
	defer timer.Stop()
	for !s.receivedAll() {
		select {
		case d, ok := <-s.deliveries:
			if !ok {
				return
			}
			m.keepUnread(d)
		case <-timer.C: // the queue has no more
			return
		}
	}
}

// keepUnread handles a delivery that arrived while the run was ending. The message stays in the source.
func (m *mover) keepUnread(d *amqp091.Delivery) {
	if m.take(d) {
		m.keep(d)
	}
}
