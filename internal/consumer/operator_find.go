package consumer

import (
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/idtrail"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// openJournal returns the journal of the engine's queue, or nil if no operator could read it.
func (c *Consumer) openJournal(o Options) *retrying.Journal {
	if c.cfg.ActionToken == nil || o.Dead {
		return nil
	}
	return retrying.JournalOf(c.identify())
}

// recordOutcome remembers what an action does with a task.
func (c *Consumer) recordOutcome(t *task, a *Action) {
	if c.scheduler.journal() == nil {
		return
	}

	// An ack uses the start of its call, because reading the clock would slow down a fast consumer.
	e := retrying.Entry{Attempt: t.shownRetries() + 1, Time: t.startedAt}
	if t.startedAt.IsZero() || a.Cause == CauseOperator {
		e.Attempt = 0
		e.Time = c.clock.Now()
	}

	switch a.Fate {
	case FateAcked:
		e.Fate = retrying.Acked
	case FateRetried:
		e.Fate = retrying.Retried
	case FateDeferred:
		e.Fate = retrying.Deferred
	case FateDeadLettered:
		e.Fate = retrying.DeadLettered
	case FateParked:
		e.Fate = retrying.Parked
	case FateDiscarded:
		e.Fate = retrying.Discarded
	default: // a hop continues a wait that is recorded
		return
	}

	if a.Fate.waits() {
		e.DueAt = a.dueAfter(c.clock.Now().Add(a.Hold))
	}
	if a.Fate != FateAcked && a.Fate != FateDeferred {
		e.Error = maskedText(failureError(*a))
	}
	c.record(t, &e)
}

// recordReturn remembers that a task goes back to the broker unfinished.
func (c *Consumer) recordReturn(t *task, reason error) {
	if c.scheduler.journal() == nil {
		return
	}

	e := retrying.Entry{Fate: retrying.Requeued, Time: c.clock.Now()}
	if errors.Is(reason, redeliver.ErrDraining) && !c.draining.Load() {
		e.Error = "an operator has paused the consumer"
	} else if reason != nil {
		e.Error = maskedText(reason)
	}
	c.record(t, &e)
}

func (c *Consumer) record(t *task, e *retrying.Entry) {
	e.Names = c.namesOf(t)
	if len(e.ID)+len(e.Published)+len(e.Receipt) > 0 { // no search could find it otherwise
		c.scheduler.journal().Record(e)
	}
}

// maskedText masks before it shortens, because a cut could leave part of a credential.
func maskedText(err error) string { return truncateText(connerr.Redact(err.Error()), maxReasonLength) }

// namesOf returns the ids of a task's message. The engine must have a journal.
func (c *Consumer) namesOf(t *task) retrying.Names {
	names := retrying.Names{ID: t.Message.ID}
	if len(t.Message.Headers) > 0 {
		names.Published = publishedID(t)
		names.Previous = topology.HeaderText(topology.WithCarriedHeaders(t.Message.Headers)[idtrail.Header])
	} else if t.IsShed && t.failure != nil {
		names.Published = t.failure.publishedID
	}

	if names.ID == "" {
		if namer, ok := t.session.Session.(CopyNamer); ok {
			c.scheduler.journal().NameReceipts(namer)
			names.Receipt = t.Receipt
		}
	}
	return names
}

// Locate implements [retrying.Inspector].
func (c *Consumer) Locate(ids []string) (messages []retrying.Message) {
	journal := c.scheduler.journal()
	if journal == nil {
		return nil
	}

	isWanted := func(names retrying.Names) bool {
		return len(messages) < retrying.MaxOutcomes && journal.Matches(names, ids)
	}
	visit := func(t *task, place retrying.Place, at time.Time) {
		if isWanted(c.namesOf(t)) {
			messages = append(messages, c.describeTask(t, place, at))
		}
	}

	// The order is that in which a message moves, so that it cannot slip through.
	if c.lanes != nil {
		c.lanes.eachWaiting(func(t *task) { visit(t, retrying.BehindKey, time.Time{}) })
	}
	c.scheduler.eachDelivery(visit)

	departures, _ := c.failures.waiting(c.clock.Now())
	for i := range departures {
		d := &departures[i]
		names := retrying.Names{ID: d.id, Published: d.publishedID}
		if d.id == "" {
			names.Receipt = d.receipt
		}
		if isWanted(names) {
			messages = append(messages, c.describeDeparture(d))
		}
	}

	redact(messages)
	return messages
}

// describeTask describes a task that need not have failed. The time is when its call began, or when it is due.
func (c *Consumer) describeTask(t *task, place retrying.Place, at time.Time) retrying.Message {
	f := &failure{id: keptText(loggedID(t)), publishedID: keptText(publishedID(t)), attempts: t.shownRetries()}
	if t.failure != nil {
		f = t.failure
	}

	if place != retrying.Running {
		return c.describe(f, place, at)
	}

	m := c.describe(f, place, time.Time{})
	m.StartedAt = at
	return m
}

// eachWaiting calls visit, under the lock, for each task that waits behind another.
func (l *lanes) eachWaiting(visit func(*task)) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, keyLane := range l.lanes {
		for _, t := range keyLane.waiting {
			visit(t)
		}
	}
}
