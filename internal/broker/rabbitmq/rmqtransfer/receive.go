package rmqtransfer

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

func (m *mover) wantsMore() bool {
	return m.source.totalReceived() < m.scanLimit && (m.opts.Limit == 0 || m.selectedCount < m.opts.Limit)
}

// scan consumes the source queue until the run (one move, scan or purge) has read enough messages. Skipped messages
// stay unacked and use up a consumer's prefetch, so scan uses a series of consumers, one at a time.
func (m *mover) scan(ctx context.Context) error {
	timer := time.NewTimer(idleWait)
	defer timer.Stop()
	var idleSince time.Time // when the expected deliveries stopped
	seemsEmpty := false
	for m.wantsMore() {
		hasCapacity, err := m.hasCapacity()
		if err != nil {
			return err
		}
		if !hasCapacity && m.inFlight == 0 {
			return ErrFull
		}
		if m.source.deliveries == nil {
			if err := m.source.consume(m.nextPrefetch()); err != nil {
				return err
			}
		}
		if err := m.source.poll(); err != nil {
			return err
		}
		deliveries, wait := m.source.deliveries, idleWait
		if pause := time.Until(m.nextPublishAt); m.isWindowFull() || !hasCapacity {
			deliveries = nil
		} else if pause > 0 {
			deliveries, wait = nil, pause
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return interruptedError(ctx)
		case r := <-m.results:
			if err := m.settle(r); err != nil {
				return err
			}
		case d, ok := <-deliveries:
			idleSince = time.Time{}
			seemsEmpty = false
			if err := m.handleDelivery(ctx, d, ok); err != nil {
				return err
			}
		case now := <-timer.C:
			if m.isBlocked() {
				m.reportProgress()
			}
			if deliveries == nil || m.inFlight > 0 || m.opts.Follow {
				continue
			}
			if idleSince.IsZero() {
				idleSince = now
				continue
			}
			switch readyCount, err := m.source.countReady(); {
			case err != nil:
				return err
			case readyCount == 0 && !seemsEmpty:
				seemsEmpty = true // a large delivery may have arrived just ahead of the count, so wait once more
			case readyCount == 0:
				return nil // another consumer took the rest
			case now.Sub(idleSince) > starvationTimeout:
				return fmt.Errorf("queue %q: %w", m.opts.Source, errStarved)
			}
		}
		if err := m.endBatch(ctx); err != nil {
			return err
		}
		if err := m.renewConsumer(); err != nil {
			return err
		}
		m.reportProgress()
	}
	return nil
}

// nextPrefetch returns the prefetch of the next consumer. The first consumer gets one message, so that no other message
// is touched if the target accepts nothing. The prefetch then doubles with each consumer.
func (m *mover) nextPrefetch() int {
	// With Options.Follow, the run must get every message ahead of other consumers, so use the full prefetch at once.
	// Other consumers would get the messages that arrive while this consumer is full or being replaced.
	if m.opts.Follow {
		return m.opts.Prefetch
	}
	return min(1<<min(m.source.consumerCount, 16), m.prefetch(), m.scanLimit-m.source.totalReceived())
}

// renewConsumer cancels the consumer so that scan starts a new consumer. It does so if messages that stay unacked fill
// half of the prefetch, if the consumer will get no more deliveries, or if the prefetch should change.
func (m *mover) renewConsumer() error {
	s := m.source
	if s.deliveries == nil || s.isCancelled || !m.wantsMore() {
		return nil
	}
	shouldGrow := s.ackedCount >= s.prefetch && s.prefetch < min(m.prefetch(), m.scanLimit-s.earlierCount)
	isStalled := m.inFlight == 0 && s.receivedAll()
	s.isDraining = s.isDraining || shouldGrow || isStalled || s.prefetch > m.prefetch() || 2*s.heldCount >= s.prefetch
	if !s.isDraining || !s.receivedAll() {
		return nil
	}
	if err := s.cancel(); err != nil {
		return err
	}
	m.ackDeferred()
	return nil
}

// handleDelivery handles a value from the deliveries channel. ok is false if the channel was closed.
func (m *mover) handleDelivery(ctx context.Context, d *amqp091.Delivery, ok bool) (err error) {
	s := m.source
	if !ok {
		if !s.isCancelled || s.ch.IsClosed() {
			return s.consumerLostError()
		}
		s.deliveries = nil
		return nil
	}
	if !m.recordDelivery(d) {
		return nil
	}
	m.recordRank(d)
	m.currentDelivery = d
	// A dry run keeps every message, and republishes a message to the back of the source if it is near its delivery
	// limit. Start that before calling the filter. The filter can block, and if the process is killed meanwhile, the
	// requeue drops a message that is at its delivery limit.
	if m.opts.DryRun {
		m.keepCurrentDelivery()
	}
	switch {
	case m.opts.Own != nil && !m.opts.Own(d):
		m.report.Skipped++
		m.report.Others++
		m.exemptFromLimit()
	case m.opts.Filter != nil && !m.opts.Filter(d):
		m.report.Skipped++
	default:
		err = m.handleSelected(ctx, d)
	}
	m.keepCurrentDelivery()
	return cmp.Or(err, m.checkHoldLimit(), m.checkUnseenLimit())
}

// exemptFromLimit records that a message does not count towards Options.Limit, so the run may read another instead.
func (m *mover) exemptFromLimit() {
	m.exemptCount++
	if m.opts.Limit > 0 && m.opts.Filter == nil && m.opts.Limit+m.exemptCount <= m.report.Found {
		m.scanLimit++
	}
}
