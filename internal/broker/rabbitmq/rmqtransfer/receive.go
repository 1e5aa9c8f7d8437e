package rmqtransfer

import (
	"context"
	"fmt"
	"time"

	"github.com/rabbitmq/amqp091-go"
)

func (m *mover) wantsMore() bool {
	return m.source.total() < m.scanLimit && (m.o.Limit == 0 || m.chosen < m.o.Limit)
}

func (m *mover) scan(ctx context.Context) error {
	timer := time.NewTimer(idleWait)
	defer timer.Stop()
	var silent time.Time // when the expected deliveries stopped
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
		deliveries, wait := m.source.deliveries, idleWait
		if pause := time.Until(m.next); m.inFlight >= m.o.Prefetch || !hasCapacity {
			deliveries = nil
		} else if pause > 0 {
			deliveries, wait = nil, pause
		}
		timer.Reset(wait)
		select {
		case <-ctx.Done():
			return interrupted(ctx)
		case r := <-m.results:
			if err := m.settle(r); err != nil {
				return err
			}
		case d, ok := <-deliveries:
			silent = time.Time{}
			if err := m.delivered(ctx, d, ok); err != nil {
				return err
			}
		case now := <-timer.C:
			if deliveries == nil || m.inFlight > 0 || m.o.Follow {
				continue
			}
			if silent.IsZero() {
				silent = now
				continue
			}
			switch left, err := m.source.ready(); {
			case err != nil:
				return err
			case left == 0:
				return nil // another consumer took the rest
			case now.Sub(silent) > starvationTimeout:
				return fmt.Errorf("queue %q: %w", m.o.Source, errStarved)
			}
		}
		if err := m.renew(); err != nil {
			return err
		}
		m.reportProgress()
	}
	return nil
}

// nextPrefetch returns the prefetch of the next consumer. The first consumer gets one message, so that no other message
// is touched if the target accepts nothing.
func (m *mover) nextPrefetch() int {
	if m.o.Follow { // another consumer would get what arrives while this one is full or renewed
		return m.o.Prefetch
	}
	return min(1<<min(m.source.consumers, 16), m.prefetch(), m.scanLimit-m.source.total())
}

// renew ends a consumer so that another can follow: because held messages fill half of its prefetch, because it will
// get no more, or because the prefetch should change.
func (m *mover) renew() error {
	s := m.source
	if s.deliveries == nil || s.cancelled || !m.wantsMore() {
		return nil
	}
	grow := s.acked >= s.allotted && s.allotted < min(m.prefetch(), m.scanLimit-s.before)
	stalled := m.inFlight == 0 && s.receivedAll()
	s.ending = s.ending || grow || stalled || s.allotted > m.prefetch() || 2*s.holding >= s.allotted
	if !s.ending || !s.receivedAll() {
		return nil
	}
	if err := s.cancel(); err != nil {
		return err
	}
	m.ackDeferred()
	return nil
}

// delivered takes a delivery, or learns that its consumer has ended.
func (m *mover) delivered(ctx context.Context, d *amqp091.Delivery, ok bool) (err error) {
	s := m.source
	if !ok {
		if !s.cancelled || s.ch.IsClosed() {
			return s.lost()
		}
		s.deliveries = nil
		return nil
	}
	if !m.take(d) {
		return nil
	}
	if m.mayOvertake(d) {
		m.late.prioritized++
	}
	m.unsettled = d
	if m.o.DryRun { // first, because a filter can block, and a kill could drop the message meanwhile
		m.keepUnsettled()
	}
	switch {
	case m.o.Own != nil && !m.o.Own(d):
		m.report.Skipped++
		m.report.Others++
		m.readAnother()
	case m.o.Filter != nil && !m.o.Filter(d):
		m.report.Skipped++
	default:
		err = m.selected(ctx, d)
	}
	m.keepUnsettled()
	return err
}

// readAnother replaces a message that does not count towards the limit.
func (m *mover) readAnother() {
	m.replaced++
	if m.o.Limit > 0 && m.o.Filter == nil && m.o.Limit+m.replaced <= m.report.Found {
		m.scanLimit++
	}
}
