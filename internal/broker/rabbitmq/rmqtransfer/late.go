package rmqtransfer

import (
	"context"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// lateArrivals tracks late messages, which arrived after the run (one move, scan or purge) started. Nothing marks them
// as late. A run reads as many messages as the queue had, so it gets a late message only if that message has a
// priority, or if another client takes older messages.
type lateArrivals struct {
	// priorityDeliveries counts the deliveries that may have overtaken others.
	priorityDeliveries int
	// pendingDeletes are the selected messages of a purge that may be late. They stay unacked, and count as skipped, until
	// the queue's count shows that nothing has arrived.
	pendingDeletes []*amqp091.Delivery
}

// mayOvertake reports whether the source may have delivered a message ahead of older ones.
func (m *mover) mayOvertake(d *amqp091.Delivery) bool {
	g := m.guard
	return g != nil && d.Priority > 0 &&
		(!g.hasLiveSettings || g.sourceSettings.Setting(rmqtopology.ArgMaxPriority) != nil ||
			g.isQuorumSource() && rmqtopology.AtLeast(g.version, "4"))
}

// discard deletes a selected message, or postpones that if it may be late.
func (m *mover) discard(d *amqp091.Delivery) {
	if m.guard == nil || m.guard.acceptLoss || m.opts.Counted || m.report.Consumers == 0 && !m.mayOvertake(d) {
		m.ack(ackForMove(d))
		return
	}
	if !m.needsCopy(d) {
		d.Body = nil // a requeue does not need it
	}
	m.lateArrivals.pendingDeletes = append(m.lateArrivals.pendingDeletes, d)
	m.source.hold(d.DeliveryTag)
	m.report.Skipped++
}

// checkArrivals ends a complete scan. It carries out the pending deletes, or reports the messages that may have been
// overtaken.
func (m *mover) checkArrivals(ctx context.Context) error {
	pendingCount := len(m.lateArrivals.pendingDeletes)
	if pendingCount == 0 &&
		(m.lateArrivals.priorityDeliveries == 0 || m.opts.Limit > 0 && m.selectedCount >= m.opts.Limit) {
		return nil
	}
	if err := m.settleDownTo(ctx, 0); err != nil {
		return err
	}
	arrivalCount, err := m.countArrivals()
	switch {
	case err != nil:
		return err
	case pendingCount > 0 && (arrivalCount > 0 || m.source.totalReceived() < m.scanLimit):
		return fmt.Errorf("%s kept, because others have arrived or left during the purge, and a priority or another "+
			"consumer hides which ones are new: run the command again, confirm the purge at its prompt (without --yes), "+
			"or pass --accept-loss", formatMessageCount(pendingCount, "was", "were"))
	case arrivalCount > 0:
		m.report.Missed = min(arrivalCount, m.lateArrivals.priorityDeliveries)
		m.report.Advice = fmt.Sprintf("up to %s not scanned, because messages with a higher priority may have arrived "+
			"and been taken instead; run again", formatMessageCount(m.report.Missed, "was", "were"))
	}
	for _, d := range m.takePendingDeletes() {
		m.report.Skipped--
		m.deferredAcks = append(m.deferredAcks, ackForMove(d))
	}
	return nil
}

// countArrivals returns how many more messages are ready than the run accounts for.
func (m *mover) countArrivals() (int, error) {
	ready, err := m.source.countReady()
	if m.limitTracker != nil {
		ready -= m.limitTracker.copiedCount
	}
	return ready - (m.report.Found - m.source.totalReceived()), err
}

// keepPendingDeletes leaves messages in the source if their deletion is still pending.
func (m *mover) keepPendingDeletes(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	defer cancel()
	for _, d := range m.takePendingDeletes() {
		for m.inFlight >= m.opts.Prefetch && ctx.Err() == nil {
			_ = m.settleDownTo(ctx, m.opts.Prefetch-1) // the run is ending anyway
		}
		if ctx.Err() == nil {
			m.keepInSource(d)
		} else {
			m.holdForRequeue(d)
		}
	}
}

// takePendingDeletes removes and returns the messages whose deletion is pending. The caller must settle them.
func (m *mover) takePendingDeletes() []*amqp091.Delivery {
	deliveries := m.lateArrivals.pendingDeletes
	m.lateArrivals.pendingDeletes = nil
	m.source.removeHeld(deliveries)
	return deliveries
}

// settleDownTo waits until at most n republished messages await their confirm.
func (m *mover) settleDownTo(ctx context.Context, n int) error {
	for m.inFlight > n {
		select {
		case <-ctx.Done():
			return interruptedError(ctx)
		case r := <-m.results:
			if err := m.settle(r); err != nil {
				return err
			}
		}
	}
	return nil
}
