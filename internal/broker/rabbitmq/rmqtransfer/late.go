package rmqtransfer

import (
	"context"
	"fmt"
	"math"
	"slices"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// lateArrivals tracks late messages, which arrived after the run (one move, scan or purge) started. Nothing marks them
// as late. A run reads as many messages as the queue had, so it gets a late message only if that message has a
// priority, or if another client takes older messages.
type lateArrivals struct {
	// count counts the deliveries, and lowestCount those with the lowest rank.
	count, lowestCount int
	lowestRank         uint8
	// scanned has the deliveries in their order, if the run records messages for a purge.
	scanned []scannedMessage
}

type scannedMessage struct {
	rank uint8
	// selectedBefore is how many messages the run had selected before this one.
	selectedBefore int
}

// maxArrivalRounds limits how often a run reads on to reach the end of a queue that keeps growing.
const maxArrivalRounds = 10

// isMixed reports whether the deliveries differ in rank, which is the evidence that the queue reorders them.
func (l *lateArrivals) isMixed() bool { return l.lowestCount < l.count }

func (l *lateArrivals) record(rank uint8) {
	if l.count == 0 || rank < l.lowestRank {
		l.lowestRank, l.lowestCount = rank, 0
	}
	if l.count++; rank == l.lowestRank {
		l.lowestCount++
	}
}

func (m *mover) recordRank(d *amqp091.Delivery) {
	rank := m.guard.rank(d)
	m.lateArrivals.record(rank)
	if m.opts.Records {
		m.lateArrivals.scanned = append(m.lateArrivals.scanned, scannedMessage{rank, m.report.Moved})
	}
}

// hasRanks reports whether the source may have more than one level.
func (g *guard) hasRanks() bool {
	switch {
	case g.sourceSettings.Queue.Type == "":
		return true
	case g.isQuorumSource():
		return g.hasQuorumHigh
	default:
		return g.maxPriority > 0
	}
}

// rank is the level at which the source holds a message. Messages of one level keep their order.
func (g *guard) rank(d *amqp091.Delivery) uint8 {
	const normal, highest = 4, 31 // on a quorum queue
	switch {
	case g == nil:
		return 0
	case g.sourceSettings.Queue.Type == "":
		return d.Priority
	case !g.isQuorumSource():
		return min(d.Priority, g.maxPriority)
	case g.hasQuorumLevels && !hasPriority(d):
		return normal
	case g.hasQuorumLevels:
		return min(d.Priority, highest)
	case g.hasQuorumHigh && d.Priority > normal:
		return 1
	default:
		return 0
	}
}

// priorities says how a source ranks messages.
type priorities struct {
	// maxPriority is that of a classic queue.
	maxPriority uint8
	// A quorum queue has a level for high priorities from RabbitMQ 4.0, and one for each priority from 4.3.
	hasQuorumHigh, hasQuorumLevels bool
}

func prioritiesOf(source rmqtopology.Deliveries, version string) priorities {
	n, _ := topology.HeaderInteger(source.Setting(rmqtopology.ArgMaxPriority))
	return priorities{
		maxPriority:   uint8(max(0, min(n, math.MaxUint8))), //nolint:gosec // clamped
		hasQuorumHigh: rmqtopology.AtLeast(version, "4"), hasQuorumLevels: rmqtopology.AtLeast(version, "4.3"),
	}
}

func hasPriority(d *amqp091.Delivery) bool {
	return d.Priority > 0 || amqp.EmptyOf(d)&amqp.EmptyPriority != 0
}

// checkArrivals ends a complete scan. It reports the messages that may have been overtaken.
func (m *mover) checkArrivals(ctx context.Context) error {
	if m.opts.Records {
		return m.checkRecorded(ctx)
	}

	hasReachedLimit := m.opts.Limit > 0 && m.selectedCount >= m.opts.Limit
	if !m.lateArrivals.isMixed() || hasReachedLimit {
		return nil
	}

	arrivalCount, err := m.countArrivals(ctx)
	if err != nil || arrivalCount <= 0 {
		return err
	}

	m.report.Missed = min(arrivalCount, m.lateArrivals.count-m.lateArrivals.lowestCount)
	m.report.Advice = fmt.Sprintf("up to %s not scanned, because messages with a higher priority may have arrived "+
		"and been taken instead; run again", formatMessageCount(m.report.Missed, "was", "were"))
	return nil
}

// checkRecorded ends the scan that records messages for a purge. It finds the messages that may be late.
func (m *mover) checkRecorded(ctx context.Context) error {
	if m.report.Found == 0 {
		return nil
	}

	arrivalCount, err := m.countArrivals(ctx)
	if err != nil {
		return err
	}

	hasChanged := arrivalCount > 0 || m.source.totalReceived() < m.scanLimit
	if m.report.Consumers > 0 && hasChanged && m.report.Moved > 0 {
		if !m.guard.acceptLoss {
			return fmt.Errorf("the purge stopped, because messages have arrived or left meanwhile, and another consumer "+
				"hides which ones are new: try again, stop that consumer, or %s", transfer.AcceptTheLoss)
		}
		m.warn("the purge may include messages that arrived after it started.")
		return nil
	}
	if arrivalCount <= 0 || !m.guard.hasRanks() {
		return nil
	}

	scannedCount := len(m.lateArrivals.scanned)
	if arrivalCount, err = m.readToEnd(ctx, arrivalCount); err != nil {
		return err
	}
	m.reportLate(scannedCount, arrivalCount)
	return nil
}

// readToEnd reads the rest of a queue that has grown, only to learn its ranks: a scan that saw one rank may have left
// older messages of a lower rank behind. It returns the final number of arrivals.
func (m *mover) readToEnd(ctx context.Context, arrivalCount int) (int, error) {
	opts := m.opts
	skipped := m.report.Skipped
	defer func() {
		m.opts = opts
		m.report.Skipped = skipped
	}()
	m.opts.Own = nil
	m.opts.Filter = func(*amqp091.Delivery) bool { return false }
	m.opts.Progress = nil

	readCount := 0
	for round := 0; round < maxArrivalRounds && readCount < arrivalCount; round++ {
		m.scanLimit += arrivalCount - readCount
		readCount = arrivalCount
		if err := m.renewConsumer(); err != nil {
			return 0, err
		}
		if err := m.scan(ctx); err != nil {
			return 0, err
		}

		count, err := m.countArrivals(ctx)
		if err != nil {
			return 0, err
		}
		arrivalCount = max(arrivalCount, count)
	}
	return arrivalCount, nil
}

// reportLate reports which of the first scannedCount deliveries may be late. The messages of one rank keep their order,
// so the arrivals are among the last arrivalCount deliveries of each rank.
func (m *mover) reportLate(scannedCount, arrivalCount int) {
	laterOfRank := map[uint8]int{}
	selectedAfter := m.report.Moved
	suspectCount := 0

	for i, message := range slices.Backward(m.lateArrivals.scanned) {
		isSelected := message.selectedBefore < selectedAfter
		isSuspect := i < scannedCount && laterOfRank[message.rank] < arrivalCount
		selectedAfter = message.selectedBefore
		laterOfRank[message.rank]++

		if isSuspect {
			suspectCount++
		}
		if isSuspect && isSelected {
			m.report.MayBeLate = append(m.report.MayBeLate, message.selectedBefore)
		}
	}

	if suspectCount > 0 {
		m.report.Missed = suspectCount
		m.report.Advice = fmt.Sprintf("up to %s left out, because others have arrived during the scan, and priorities "+
			"hide which ones are new; to see what is left, run inspect", formatMessageCount(suspectCount, "was", "were"))
	}
}

// countArrivals returns how many more messages are ready than the run accounts for.
func (m *mover) countArrivals(ctx context.Context) (int, error) {
	if err := m.settleDownTo(ctx, 0); err != nil {
		return 0, err
	}

	ready, err := m.source.countReady()
	if m.limitTracker != nil {
		ready -= m.limitTracker.copiedCount
	}
	return ready - (m.report.Found - m.source.totalReceived()), err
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
