package rmqtransfer

import (
	"errors"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// conclude adds a finished run's losses, side effects and missed messages to its report. err is why the run ended.
func (g *guard) conclude(m *mover, err error) error {
	r := &m.report
	g.reportDrops(m)
	g.reportRequeues(m)
	if g.unseen != "" && r.Moved > 0 && !m.o.DryRun {
		m.warn("%s were not checked, so a TTL or length limit may drop messages unnoticed. The redeliver command checks "+
			"them if it can use the management API.", g.unseen)
	}
	if r.Unacked != nil && *r.Unacked > 0 && !m.o.hasTarget() && m.o.Filter != nil {
		m.warn("%s unacked by another client and not scanned.", messages(int(*r.Unacked), "was", "were"))
	}
	switch unreached := max(0, r.Found-r.Scanned()); {
	case errors.Is(err, errDrops), errors.Is(err, errStuck):
		fix := "start a consumer or remove the limit, and run again"
		if errors.Is(err, errStuck) {
			fix = "run again when they keep up, or accept the loss"
		}
		if err = fmt.Errorf("%w; %s", m.growth.stopped(err), fix); unreached > 0 {
			r.Missed, r.Advice = unreached, fmt.Sprintf("%s not scanned: %v", messages(unreached, "was", "were"), err)
			return nil
		}
	case errors.Is(err, ErrFull):
		r.Missed, r.Advice = unreached, fmt.Sprintf("%s not scanned: queue %q is full, and with %s = %d it would drop its "+
			"oldest messages; run again when it has capacity",
			messages(unreached, "was", "were"), m.o.Target, rmqtopology.ArgMaxLength, m.o.Capacity)
		return nil
	case err == nil && unreached > 0 && (m.o.Limit == 0 || m.chosen < m.o.Limit):
		r.Missed, r.Advice = unreached, fmt.Sprintf("%s not scanned, because another consumer, replay or inspect was "+
			"reading the queue, or because of a TTL; run again", messages(unreached, "was", "were"))
	}
	return err
}

// reportDrops counts the messages that were requeued over the source's delivery limit.
func (g *guard) reportDrops(m *mover) {
	r, dropped := &m.report, 0
	switch {
	case g.live && m.low != nil:
		dropped = m.low.dropped
	case g.live, r.Left < 0, r.Consumers > 0:
	case m.low != nil && m.low.dropped > 0, g.acceptLoss && (m.low == nil || !m.low.copies):
		dropped = m.source.expected - r.Left // a policy may have changed the limit, so only the count tells
	}
	switch {
	case dropped <= 0:
	case g.deliveries.DeadLetters():
		m.warn("%s over the delivery limit of queue %q, and went to its dead-letter exchange.",
			messages(dropped, "was", "were"), g.source.Name)
	default:
		r.Lost += dropped
		m.warn("%s lost: queue %q drops a message that is requeued over its delivery limit.",
			messages(dropped, "was", "were"), g.source.Name)
	}
}

// countedQueue is a queue that gets every copy, and its count before the run.
type countedQueue struct {
	name    string
	atStart int
}

// reportOverflow counts the messages that targets dropped at their limits. Only a count can show that.
func (g *guard) reportOverflow(m *mover) {
	if m.report.Moved == 0 {
		return
	}
	for _, q := range g.counted {
		atEnd, err := m.source.find(q.name)
		switch lost := q.atStart + m.report.Moved - atEnd.Messages; {
		case lost <= 0:
		case err != nil || atEnd.Consumers > 0:
			m.warn("queue %q may have dropped messages at its TTL or length limit.", q.name)
		default:
			m.report.Lost += lost
			m.warn("%s lost: queue %q drops messages at its TTL or length limit.", messages(lost, "was", "were"), q.name)
		}
	}
}

// reportRequeues describes what a scan did to the messages that stay in a quorum queue.
func (g *guard) reportRequeues(m *mover) {
	r := m.report
	unpatched := m.replaced - r.Others
	requeued := r.Skipped + unpatched
	if m.o.DryRun {
		requeued += r.Moved
	}
	limit, limited := g.deliveries.Limit(g.version)
	if m.low != nil && m.low.copied > 0 {
		requeued -= m.low.copied
		m.warn("%s copied to the back of the queue, because requeues could exceed its delivery limit of %d. "+
			"A copy starts with a new delivery count and TTL.", messages(m.low.copied, "was", "were"), limit)
	}
	if !g.quorum() || requeued <= 0 {
		return
	}
	if !rmqtopology.AtLeast(g.version, "4.3") {
		text := "the queue has no delivery limit"
		switch {
		case !g.live && limited:
			text = fmt.Sprintf("the manifest's delivery limit is %d, but the live queue was not checked", limit)
		case !g.live:
			text = "the queue's delivery limit was not checked"
		case limited:
			text = fmt.Sprintf("the queue's delivery limit is %d", limit)
		}
		m.warn("RabbitMQ %s counts a scan as a delivery: %s used one; %s.",
			g.version, messages(requeued, "has", "have each"), text)
	}
	switch {
	case r.Scanned() >= r.Found:
	case !rmqtopology.AtLeast(g.version, "4") && !limited:
		m.warn("RabbitMQ %s requeues to the back of a quorum queue that has no delivery limit: these messages are now "+
			"last.", g.version)
	default:
		m.warn("The order may have changed, because only part of the quorum queue was scanned: " +
			"RabbitMQ puts these messages behind any that were requeued earlier.")
	}
}

func (m *mover) warn(format string, args ...any) {
	m.report.Warnings = append(m.report.Warnings, fmt.Sprintf(format, args...))
}

// messages is a count with the verb that agrees with it.
func messages(n int, one, many string) string {
	if n == 1 {
		return "1 message " + one
	}
	return fmt.Sprintf("%d messages %s", n, many)
}
