package rmqtransfer

import (
	"context"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// arrivals is what a run knows about messages that arrived after its start. They carry no mark. A run reads as many
// messages as the queue had, so it gets a late message only if it has a priority, or if another client takes some.
type arrivals struct {
	// prioritized counts the deliveries that may have overtaken others.
	prioritized int
	// suspects are the selected messages of a purge that may be late. They are held, and count as skipped, until the
	// queue's count shows that nothing has arrived.
	suspects []*amqp091.Delivery
}

// mayOvertake reports whether the source may have delivered a message ahead of older ones.
func (m *mover) mayOvertake(d *amqp091.Delivery) bool {
	g := m.guard
	return g != nil && d.Priority > 0 && (!g.live || g.deliveries.Setting(rmqtopology.ArgMaxPriority) != nil ||
		g.quorum() && rmqtopology.AtLeast(g.version, "4"))
}

// discard deletes a selected message, or postpones that if it may be late.
func (m *mover) discard(d *amqp091.Delivery) {
	if m.guard == nil || m.guard.acceptLoss || m.o.Counted || m.report.Consumers == 0 && !m.mayOvertake(d) {
		m.ack(moved(d))
		return
	}
	if !m.needsCopy(d) {
		d.Body = nil // a requeue does not need it
	}
	m.late.suspects = append(m.late.suspects, d)
	m.source.hold(d.DeliveryTag)
	m.report.Skipped++
}

// checkArrivals ends a complete scan. It deletes the suspects, or reports the messages that may have been overtaken.
func (m *mover) checkArrivals(ctx context.Context) error {
	suspects := len(m.late.suspects)
	if suspects == 0 && (m.late.prioritized == 0 || m.o.Limit > 0 && m.chosen >= m.o.Limit) {
		return nil
	}
	if err := m.settleDownTo(ctx, 0); err != nil {
		return err
	}
	arrived, err := m.countArrivals()
	switch {
	case err != nil:
		return err
	case suspects > 0 && (arrived > 0 || m.source.total() < m.scanLimit):
		return fmt.Errorf("%s kept, because others have arrived or left during the purge, and a priority or another "+
			"consumer hides which ones are new: run the command again, confirm the purge at its prompt (without --yes), "+
			"or pass --accept-loss", messages(suspects, "was", "were"))
	case arrived > 0:
		m.report.Missed = min(arrived, m.late.prioritized)
		m.report.Advice = fmt.Sprintf("up to %s not scanned, because messages with a higher priority may have arrived "+
			"and been taken instead; run again", messages(m.report.Missed, "was", "were"))
	}
	for _, d := range m.takeSuspects() {
		m.report.Skipped--
		m.deferred = append(m.deferred, moved(d))
	}
	return nil
}

// countArrivals returns how many more messages are ready than the run accounts for.
func (m *mover) countArrivals() (int, error) {
	ready, err := m.source.ready()
	if m.low != nil {
		ready -= m.low.copied
	}
	return ready - (m.report.Found - m.source.total()), err
}

// keepSuspects leaves the suspects that were not deleted in the source.
func (m *mover) keepSuspects(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	for _, d := range m.takeSuspects() {
		for m.inFlight >= m.o.Prefetch && ctx.Err() == nil {
			_ = m.settleDownTo(ctx, m.o.Prefetch-1) // the run is ending anyway
		}
		if ctx.Err() == nil {
			m.keep(d)
		} else {
			m.requeue(d)
		}
	}
}

// takeSuspects returns the suspects, which are then no longer held.
func (m *mover) takeSuspects() []*amqp091.Delivery {
	suspects := m.late.suspects
	m.late.suspects = nil
	m.source.release(suspects)
	return suspects
}

// settleDownTo waits until at most n copies are in flight.
func (m *mover) settleDownTo(ctx context.Context, n int) error {
	for m.inFlight > n {
		select {
		case <-ctx.Done():
			return interrupted(ctx)
		case r := <-m.results:
			if err := m.settle(r); err != nil {
				return err
			}
		}
	}
	return nil
}
