package rmqtransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// settled is a delivery that can be acked. moved is false if its copy went back to the source.
type settled struct {
	tag   uint64
	moved bool
	id    string
}

func moved(d *amqp091.Delivery) settled { return settled{d.DeliveryTag, true, idOf(d)} }

// result is what became of a copy.
type result struct {
	of *amqp091.Delivery
	// kept is the copy, if it went back to the source.
	kept *amqp091.Publishing
	err  error
}

// keepUnsettled leaves the current delivery in the source, unless it was published or acked.
func (m *mover) keepUnsettled() {
	if d := m.unsettled; d != nil {
		m.unsettled = nil
		m.keep(d)
	}
}

// selected moves, deletes or counts a message that the selection wants.
func (m *mover) selected(ctx context.Context, d *amqp091.Delivery) error {
	edited, refused := m.o.Edited(d)
	if refused != nil {
		m.failed(idOf(d), refused)
		m.readAnother()
		return nil
	}
	m.chosen++
	refused = m.refused
	if refused == nil && m.o.Check != nil {
		refused = m.o.Check(d)
	}
	switch {
	case refused != nil:
		m.failed(idOf(d), refused)
	case m.o.DryRun:
		m.report.Moved++
		m.capacity.messages--
	case m.o.Discard:
		m.unsettled = nil
		m.discard(d)
	default:
		if err := m.awaitCapacity(ctx); err != nil {
			return err
		}
		m.publish(d, edited)
	}
	return nil
}

func (m *mover) publish(d, edited *amqp091.Delivery) {
	msg, key := amqp.Copy(edited, nil, nil), m.o.RoutingKey
	if m.o.Route != nil {
		key = m.o.Route(d)
	}
	if m.o.Edit != nil {
		m.o.Edit(d, &msg)
	}
	if !m.capacity.take(msg, m.o.Bytes) {
		return
	}
	if m.o.Rate > 0 {
		m.next = time.Now().Add(m.pace.Reserve().Delay())
	}
	m.inFlight++
	m.unsettled = nil
	m.publisher.Publish(m.o.Exchange, key, msg, func(err error) { m.results <- result{of: d, err: err} })
}

// settle acts on the result of a copy. It returns an error if the next copies would fail too.
func (m *mover) settle(r result) error {
	m.inFlight--
	if r.kept != nil {
		return m.settleKept(r)
	}
	if r.err == nil {
		m.failuresInARow = 0
		if m.growth != nil {
			return m.settleGrowing(r.of)
		}
		m.ack(moved(r.of))
		return nil
	}
	m.failed(idOf(r.of), r.err)
	m.failuresInARow++
	m.keep(r.of)
	switch {
	case errors.Is(r.err, amqp.ErrNoExchange), errors.Is(r.err, amqp.ErrForbidden), errors.Is(r.err, amqp.ErrNotConnected):
		return m.targetError(r.err)
	case errors.Is(r.err, amqp.ErrUnroutable) && m.o.Route == nil:
		return m.targetError(r.err)
	case m.failuresInARow >= maxFailuresInARow:
		return fmt.Errorf("%d messages failed in a row: %w", m.failuresInARow, m.targetError(r.err))
	default:
		return nil
	}
}

// ack acks a message whose copy was confirmed. It defers the ack if the broker would answer with an unwanted delivery.
func (m *mover) ack(d settled) {
	if m.closing || !m.source.mayAck(d.tag, m.scanLimit) {
		m.deferred = append(m.deferred, d)
		return
	}
	m.count(d, m.source.ack(d.tag) == nil)
}

// count adds a message to the report after its ack was sent, or could not be.
func (m *mover) count(d settled, acked bool) {
	switch {
	case !d.moved:
	case acked:
		m.report.Count(d.id, transfer.Done)
	default:
		m.report.Count(d.id, transfer.Unconfirmed)
	}
}

// ackDeferred sends the acks that had to wait for their consumer's end.
func (m *mover) ackDeferred() {
	deferred := m.deferred
	m.deferred = nil
	for _, d := range deferred {
		m.ack(d)
	}
}

// idOf returns the id that a handler would see.
func idOf(d *amqp091.Delivery) string {
	return cmp.Or(d.MessageId, topology.HeaderText(d.Headers[topology.HeaderMessageID]))
}
