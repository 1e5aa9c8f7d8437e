package rmqtransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// pendingAck is a delivery that can be acked. The field isMoved is false if the message was republished to the back of
// the source queue.
type pendingAck struct {
	tag     uint64
	isMoved bool
	id      string
}

func ackForMove(d *amqp091.Delivery) pendingAck { return pendingAck{d.DeliveryTag, true, idOf(d)} }

// copyResult is the result of publishing a copy of a delivery.
type copyResult struct {
	original *amqp091.Delivery
	// sourceCopy is the copy, if it was published to the back of the source queue instead of the target.
	sourceCopy *amqp091.Publishing
	err        error
}

// keepCurrentDelivery leaves the current delivery in the source, unless it was published or acked.
func (m *mover) keepCurrentDelivery() {
	if d := m.currentDelivery; d != nil {
		m.currentDelivery = nil
		m.keepInSource(d)
	}
}

// handleSelected moves, deletes or counts a message that the selection wants.
func (m *mover) handleSelected(ctx context.Context, d *amqp091.Delivery) error {
	patchedDelivery, refusal := m.opts.ApplyPatch(d)
	if refusal != nil {
		m.recordFailure(idOf(d), refusal)
		m.exemptFromLimit()
		return nil
	}
	m.selectedCount++
	if m.guard != nil && rmqtopology.IsFromAMQP10(d.Type, d.Headers) {
		m.guard.hasAMQP10Message = true
	}
	refusal = m.targetErr
	if refusal == nil && m.opts.Check != nil {
		refusal = m.opts.Check(d)
	}
	switch {
	case refusal != nil:
		m.recordFailure(idOf(d), refusal)
	case m.opts.DryRun:
		m.report.Moved++
		m.capacity.messageBudget--
	case m.opts.Discard:
		m.currentDelivery = nil
		m.ack(ackForMove(d))
	default:
		if err := m.awaitCapacity(ctx); err != nil {
			return err
		}
		m.publish(d, patchedDelivery)
	}
	return nil
}

func (m *mover) publish(d, patchedDelivery *amqp091.Delivery) {
	msg, key := amqp.Copy(patchedDelivery, nil, nil), m.opts.RoutingKey
	if m.opts.Route != nil {
		key = m.opts.Route(d)
	}
	if m.opts.Edit != nil {
		m.opts.Edit(d, &msg)
	}
	if !m.capacity.reserve(msg, m.opts.Bytes) {
		return
	}
	if m.opts.Rate > 0 {
		m.nextPublishAt = time.Now().Add(m.limiter.Reserve().Delay())
	}
	m.inFlight++
	m.currentDelivery = nil
	m.publisher.Publish(m.opts.Exchange, key, msg, func(err error) { m.results <- copyResult{original: d, err: err} })
}

// settle acts on the result of a copy. It returns an error if the next copies would fail too.
func (m *mover) settle(r copyResult) error {
	m.inFlight--
	if r.sourceCopy != nil {
		return m.settleSourceCopy(r)
	}
	if r.err == nil {
		m.failuresInARow = 0
		if m.watch != nil {
			return m.settleWatchedCopy(r.original)
		}
		m.ack(ackForMove(r.original))
		return nil
	}
	m.recordFailure(idOf(r.original), r.err)
	m.failuresInARow++
	m.keepInSource(r.original)
	switch {
	case errors.Is(r.err, amqp.ErrNoExchange), errors.Is(r.err, amqp.ErrForbidden), errors.Is(r.err, amqp.ErrNotConnected):
		return m.targetError(r.err)
	case errors.Is(r.err, amqp.ErrUnroutable) && m.opts.Route == nil:
		return m.targetError(r.err)
	case m.failuresInARow >= maxFailuresInARow:
		return fmt.Errorf("%d messages failed in a row: %w", m.failuresInARow, m.targetError(r.err))
	default:
		return nil
	}
}

// ack acks a message whose copy was confirmed. Each ack frees a prefetch slot, which the broker fills with another
// message. So the ack is deferred if the consumer should get no more messages, or until the end of its batch.
func (m *mover) ack(d pendingAck) {
	if m.isClosing || m.copiesInBatches() || !m.source.mayAck(d.tag, m.scanLimit) {
		m.deferredAcks = append(m.deferredAcks, d)
		return
	}
	m.countResult(d, m.source.ack(d.tag) == nil)
}

// countResult adds a message to the report after its ack was sent, or could not be.
func (m *mover) countResult(d pendingAck, isAcked bool) {
	switch {
	case !d.isMoved:
	case isAcked:
		m.report.Count(d.id, transfer.Done)
	default:
		m.report.Count(d.id, transfer.Unconfirmed)
	}
}

// ackDeferred sends the acks that had to wait for their consumer's end.
func (m *mover) ackDeferred() {
	acks := m.deferredAcks
	m.deferredAcks = nil
	for _, d := range acks {
		m.ack(d)
	}
}

// ackTogether sends all deferred acks, in as few frames as it can. No copy may be in flight.
func (m *mover) ackTogether() {
	acks := m.deferredAcks
	m.deferredAcks = nil

	slices.SortFunc(acks, func(a, b pendingAck) int { return cmp.Compare(a.tag, b.tag) })
	tags := make([]uint64, len(acks))
	for i, d := range acks {
		tags[i] = d.tag
	}

	ackedCount := m.source.ackAll(tags)
	for i, d := range acks {
		m.countResult(d, i < ackedCount)
	}
}

// idOf returns the message id property or, if that is empty, the message id header.
func idOf(d *amqp091.Delivery) string {
	return cmp.Or(d.MessageId, topology.HeaderText(d.Headers[topology.HeaderMessageID]))
}
