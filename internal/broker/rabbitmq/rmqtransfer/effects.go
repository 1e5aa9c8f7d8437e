package rmqtransfer

import (
	"errors"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// completeReport adds the losses, side effects and missed messages of a finished run (one move, scan or purge) to its
// report. The parameter err is why the run ended.
func (g *guard) completeReport(m *mover, err error) error {
	r := &m.report
	g.reportDrops(m)
	g.reportRequeues(m)
	if g.uncheckedSettings != "" && r.Moved > 0 && !m.opts.DryRun {
		m.warn("%s were not checked, so a TTL or length limit may drop messages unnoticed. The redeliver command checks "+
			"them if it can use the management API.", g.uncheckedSettings)
	}
	switch {
	case r.Moved == 0 || !m.opts.hasTarget() || !rmqtopology.AtLeast(g.version, "4"):
	case g.hasAMQP10Message:
		m.warn("some messages were published over AMQP 1.0. %s.", rmqtopology.AMQP10Loss)
	case g.hasAMQP10Clients:
		m.warn("the vhost has clients of AMQP 1.0. %s.", rmqtopology.AMQP10Loss)
	}
	if r.Unacked != nil && *r.Unacked > 0 && !m.opts.hasTarget() && m.opts.Filter != nil {
		m.warn("%s unacked by another client and not scanned.", formatMessageCount(int(*r.Unacked), "was", "were"))
	}
	switch unscannedCount := max(0, r.Found-r.Scanned()); {
	case errors.Is(err, errTargetDrops), errors.Is(err, errTargetStalled):
		fix := "start a consumer or remove the limit, and run again"
		if errors.Is(err, errTargetStalled) {
			fix = "run again when they keep up, or accept the loss"
		}
		if err = fmt.Errorf("%w; %s", m.watch.stopError(err), fix); unscannedCount > 0 {
			r.Missed = unscannedCount
			r.Advice = fmt.Sprintf("%s not scanned: %v", formatMessageCount(unscannedCount, "was", "were"), err)
			return nil
		}
	case errors.Is(err, ErrFull):
		r.Missed = unscannedCount
		r.Advice = fmt.Sprintf("%s not scanned: queue %q is full, and with %s = %d it would drop its "+
			"oldest messages; run again when it has capacity",
			formatMessageCount(unscannedCount, "was", "were"), m.opts.Target, rmqtopology.ArgMaxLength, m.opts.Capacity)
		return nil
	case g.isHold && r.Consumers == 0: // the unscanned messages have expired
		if m.opts.Limit == 0 && err == nil {
			r.Found -= unscannedCount
		}
	case err == nil && unscannedCount > 0 && (m.opts.Limit == 0 || m.selectedCount < m.opts.Limit):
		r.Missed = unscannedCount
		r.Advice = fmt.Sprintf("%s not scanned, because another consumer, replay or inspect was "+
			"reading the queue, or because of a TTL; run again", formatMessageCount(unscannedCount, "was", "were"))
	}
	return err
}

// reportDrops counts the messages that were requeued over the source's delivery limit.
func (g *guard) reportDrops(m *mover) {
	r, droppedCount := &m.report, 0
	switch {
	case g.hasLiveSettings && m.limitTracker != nil:
		droppedCount = m.limitTracker.droppedCount
	case g.hasLiveSettings, r.Left < 0, r.Consumers > 0:
	case m.limitTracker != nil && m.limitTracker.droppedCount > 0,
		g.acceptLoss && (m.limitTracker == nil || !m.limitTracker.canCopy):
		// An unknown policy may have changed the delivery limit, so infer the drops from the queue's depth.
		droppedCount = m.source.expectedReady - r.Left
	case !g.isHold && m.limitTracker != nil && m.limitTracker.hasRequeuedUsed && m.source.expectedReady > r.Left:
		m.warn("%s missing from queue %q after the requeue. The cause is another reader, a TTL, or a policy's delivery "+
			"limit, which redeliver audit shows.",
			formatMessageCount(m.source.expectedReady-r.Left, "is", "are"), g.source.Name)
	}
	switch {
	case droppedCount <= 0:
	case g.sourceSettings.DeadLetters():
		m.warn("%s over the delivery limit of queue %q, and went to its dead-letter exchange.",
			formatMessageCount(droppedCount, "was", "were"), g.source.Name)
	default:
		r.Lost += droppedCount
		m.warn("%s lost: queue %q drops a message that is requeued over its delivery limit.",
			formatMessageCount(droppedCount, "was", "were"), g.source.Name)
	}
}

// countedQueue is a queue that gets every moved message, and its depth before the run.
type countedQueue struct {
	name         string
	initialCount int
}

// reportOverflow counts the messages that targets dropped at their limits. The broker reports no drops, so they are
// inferred from each queue's depth before and after the run.
func (g *guard) reportOverflow(m *mover) {
	if m.report.Moved == 0 {
		return
	}
	for _, q := range g.countedQueues {
		finalState, err := m.source.findQueue(q.name)
		switch lostCount := q.initialCount + m.report.Moved - finalState.Messages; {
		case lostCount <= 0:
		case err != nil || finalState.Consumers > 0:
			m.warn("queue %q may have dropped messages at its TTL or length limit.", q.name)
		default:
			m.report.Lost += lostCount
			m.warn("%s lost: queue %q drops messages at its TTL or length limit.",
				formatMessageCount(lostCount, "was", "were"), q.name)
		}
	}
}

// reportRequeues describes what a scan did to the messages that stay in a quorum queue.
func (g *guard) reportRequeues(m *mover) {
	r := m.report
	patchFailures := m.exemptCount - r.Others
	requeuedCount := r.Skipped + patchFailures
	if m.opts.DryRun {
		requeuedCount += r.Moved
	}
	limit, hasLimit := g.sourceSettings.Limit(g.version)
	if m.limitTracker != nil && m.limitTracker.copiedCount > 0 {
		requeuedCount -= m.limitTracker.copiedCount
		exceeded := fmt.Sprint("its delivery limit of ", limit)
		if !hasLimit || limit != m.limitTracker.limit {
			exceeded = "a policy's delivery limit"
		}
		m.warn("%s copied to the back of the queue, because requeues could exceed %s. "+
			"A copy starts with a new delivery count and TTL.",
			formatMessageCount(m.limitTracker.copiedCount, "was", "were"), exceeded)
	}
	if !g.isQuorumSource() || requeuedCount <= 0 || g.requeuesByClosing() && !hasLimit {
		return
	}
	if !rmqtopology.AtLeast(g.version, "4.3") {
		text := "the queue has no delivery limit"
		switch {
		case !g.hasLiveSettings && hasLimit:
			text = fmt.Sprintf("the manifest's delivery limit is %d, but the live queue was not checked", limit)
		case !g.hasLiveSettings:
			text = "the queue's delivery limit was not checked"
		case hasLimit:
			text = fmt.Sprintf("the queue's delivery limit is %d", limit)
		}
		m.warn("RabbitMQ %s counts a scan as a delivery: %s used one; %s.",
			g.version, formatMessageCount(requeuedCount, "has", "have each"), text)
	}
	switch {
	case r.Scanned() >= r.Found, g.isHold:
	// The order matters to a sequenced topic, and after a dry run, which the user expects the next run to repeat.
	case !m.opts.DryRun && !g.mayHoldSequence():
	case !rmqtopology.AtLeast(g.version, "4") && !hasLimit:
		m.warn("RabbitMQ %s requeues to the back of a quorum queue that has no delivery limit: these messages are now "+
			"last.", g.version)
	default:
		m.warn("The order may have changed, because only part of the quorum queue was scanned: " +
			"RabbitMQ puts these messages behind any that were requeued earlier.")
	}
}

// mayHoldSequence reports whether the source is known to take the messages of a sequenced topic.
func (g *guard) mayHoldSequence() bool {
	isSequenced := func(m topology.Manifest) bool { return m.Sequence != nil }
	sharesSource := func(m topology.Manifest) bool {
		return isSequenced(m) && slices.Contains(m.QueueNames(), g.source.Name)
	}

	discovery := g.manifest.Discovery
	return isSequenced(g.manifest) || discovery != nil && slices.ContainsFunc(discovery.Topics, sharesSource)
}

func (m *mover) warn(format string, args ...any) {
	m.report.Warnings = append(m.report.Warnings, fmt.Sprintf(format, args...))
}

// formatMessageCount returns a count with the verb that agrees with it, such as "2 messages were".
func formatMessageCount(n int, singularVerb, pluralVerb string) string {
	if n == 1 {
		return "1 message " + singularVerb
	}
	return fmt.Sprintf("%d messages %s", n, pluralVerb)
}
