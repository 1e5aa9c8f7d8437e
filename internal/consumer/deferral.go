package consumer

import (
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// On Amazon SQS a released message is received again, and that spends a retry. So a short deferral waits in the
// consumer while there is capacity. [Policy.Decide] handles all other deferrals, and those of [Batches].

const (
	// maxShortDeferral is the longest delay that waits in the consumer, before its jitter.
	maxShortDeferral = time.Minute
	// maxDeferredFor limits the short deferrals of one delivery. A message that is deferred forever thus still uses up
	// its retries, and stops blocking its FIFO group.
	maxDeferredFor = time.Hour
	// maxShortDeferrals leaves most of a session's largest window to other messages.
	maxShortDeferrals = 5000
)

// ErrBusy marks a retry that only asks for a delay. It becomes a deferral if it can wait in the consumer as a short
// deferral. Otherwise it stays a failure, so that the consumer can detect an outage.
var ErrBusy = errors.New("the application is busy")

// deferInConsumer ends a worker's task with a short deferral. If it returns false, it has done nothing.
func (c *Consumer) deferInConsumer(worker int, t *task, o redeliver.Outcome) bool {
	p := c.policy()
	if !p.DeferCounts() || p.NeverGivesUp {
		return false
	}
	isBusy := o.Kind() == redeliver.OutcomeRetry && errors.Is(o.Err(), ErrBusy)
	if o.Kind() != redeliver.OutcomeDefer && !isBusy {
		return false
	}

	a, isShort := p.shortDeferral(c.facts(t), o.Delay())
	if !isShort || !c.scheduler.reserveDeferral(c.cfg.MaxHeld) {
		return false
	}
	defer c.scheduler.endReservation()

	deferral := redeliver.DeferFor(o.Delay())
	c.scheduler.finishTask(worker, &deferral)
	c.begin(t, a, noLimit)
	return true
}

// shortDeferral returns the action that holds a deferred message and then calls its handler again, uncounted.
func (p *Policy) shortDeferral(f Facts, requested time.Duration) (a Action, isShort bool) {
	const noJitter = 0.5
	delay, nominal := requested, requested
	if requested == 0 {
		delay = p.delay(0, f.Random)
		nominal = p.delay(0, noJitter)
	}
	if nominal > maxShortDeferral || f.UnackedFor+delay > maxDeferredFor {
		return a, false
	}

	// give_up_after also limits how long a deferred message blocks its key.
	if p.Sequenced && topology.GivesUp(f.Age-f.HandlerTime, f.AgeKnown, p.GiveUpAfter) {
		return a, false
	}

	a = Action{Fate: FateDeferred, Verb: VerbAgain, Hold: delay, Delay: delay, RetryCount: f.RetryCount}
	return a, p.withinRetention(f, a).Fate.waits()
}

// hasDeferralCapacity reports whether another deferral can wait in the consumer without slowing other messages. The
// parameter reserved counts the deferrals that are about to wait.
func (in *intake) hasDeferralCapacity(reserved, maxHeld int) bool {
	waiting, _ := in.waiting()
	waiting += reserved

	if !in.isAdaptive {
		// The window cannot grow. It must still have capacity for all workers, and for a full receive.
		return waiting < min(maxHeld, in.prefetch-max(in.workers, in.policy.ReceiveBatch))
	}

	// Use about half of the budget, because the prefetch shrinks as the budget runs out.
	_, spare := in.waitingCapacity()
	return waiting < min(spare, maxShortDeferrals)
}
