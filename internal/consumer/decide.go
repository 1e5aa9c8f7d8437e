package consumer

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Facts are what is known about a delivery when its handler has returned.
type Facts struct {
	// RetryCount is how often the message was retried, clamped.
	RetryCount int
	// Count is that of the [Delivery].
	Count int64
	// MessageID is the message's id, which says the shard of a hold queue.
	MessageID string
	// Held is how long ago the message was delivered, time in the client's buffer included.
	Held time.Duration
	// Age is how old the message is, where AgeKnown.
	Age      time.Duration
	AgeKnown bool
	// Retention is the queue's live retention, which replaces the manifest's; 0 if the session knows of none.
	Retention time.Duration
	// Random, in [0, 1), places a tier's delay within the jitter.
	Random float64
}

// Action is what is to be done with a delivery: wait for Hold, then Verb.
type Action struct {
	// Fate is what becomes of the message, for counters, logs and events.
	Fate Fate
	// Verb is how it is settled after the wait.
	Verb Verb
	// Hold is how long it is held in this process before that. It fits under the broker's consumer timeout.
	Hold time.Duration
	// Delay is how long it takes from now until the message comes back, wherever it waits; 0 where it does not.
	Delay time.Duration
	// After is how long the broker waits with the message that Verb gives back.
	After time.Duration
	// Early says that Hold is shorter than the wait ought to be, because the consumer timeout is near: the message is
	// handed back.
	Early bool
	// Rest is the part of the wait that is left then. It continues if the message returns to this process.
	Rest time.Duration
	// RetryCount is the count with which the message comes back.
	RetryCount int
	// Target is where VerbPublish publishes to: a hold queue, the dead-letter queue or the parked queue.
	Target *topology.ManifestTarget
	// Asked is the delay that was asked for and not yet waited when the copy was decided on; 0 where the policy decided.
	Asked time.Duration
	// Until is when a delay that was asked for is over; the engine sets it when it publishes the copy first.
	Until time.Time
	// Hops says that the wait is longer than Target's, so that the copy carries the time before which no handler gets it.
	Hops bool
	// Tries is how often its copy was not taken.
	Tries int
	// Reason is why; nil where the handler gave none.
	Reason error
	// Cause says which rule led to a final fate.
	Cause Cause
}

// waitLeft returns how long the broker should keep a message whose hold is cut short with this much of it left.
func (a Action) waitLeft(hold time.Duration) time.Duration {
	if a.Verb == VerbPublish {
		return 0
	}
	return hold + a.Rest
}

// Fate is what becomes of a message.
type Fate uint8

// The fates.
const (
	FateAcked Fate = iota + 1
	FateRetried
	FateDeferred
	FateDeadLettered
	FateParked
	FateDiscarded
	// FateHopped: it goes on waiting in another hold queue; no handler saw it.
	FateHopped
)

// String names the fate for a log.
func (f Fate) String() string {
	return [...]string{"none", "acked", "retried", "deferred", "dead-lettered", "parked", "discarded", "hopped"}[f]
}

// waits says that the message comes back.
func (f Fate) waits() bool { return f == FateRetried || f == FateDeferred || f == FateHopped }

// Cause says why a message is retried no more.
type Cause string

// The causes.
const (
	CauseRejected   Cause = "rejected"
	CausePermanent  Cause = "permanent error"
	CauseExhausted  Cause = "retries exhausted"
	CauseTooOld     Cause = "older than give_up_after"
	CauseUnreadable Cause = "unreadable"
	// CauseRetention: the broker would delete the message while it waits.
	CauseRetention Cause = "would outlive the queue's retention"
	// CauseDeliveryLimit: the message was delivered time and again without an outcome.
	CauseDeliveryLimit Cause = "delivery limit reached"
)

// Decide says what becomes of a message whose handler returned o. It is the
// design's settle table:
//
//	Ack                 acknowledged
//	Retry, budget left  in_place: held for the tier's delay (or the one asked for), then given back so that the broker
//	                    counts it; where it counts nothing, and in a sequenced topic, handed to a handler here with the
//	                    count + 1. If the wait does not fit under the consumer timeout, the message is requeued
//	                    early, and a sequenced topic's session is renewed, so that all its messages are delivered anew.
//	                    broker_delayed: given back at once, and the broker delays it.
//	                    republish: copied to the tier's hold queue with the count + 1.
//	                    hybrid: as in_place below hold_from, as republish from there on
//	                    dead_letter_loop: copied by the work queue's dead-letter route, and the hold queue sends it back.
//	                    If the broker can delay a requeued message, it is requeued at once with the delay; a deferred one
//	                    as Capabilities.Defers says. If the wait would outlast the queue's retention, it is given up
//	Retry, budget       given up: the queue's dead-letter exchange carries it; published where the manifest says so;
//	spent, too old or   discarded where there is no dead-letter queue
//	a permanent error
//	Reject              given up
//	Defer               in_place, dead_letter_loop: held for the first tier's delay (or the one asked for), then handed to a handler here.
//	                    broker_delayed: given back, uncounted. republish, hybrid: as a retry of the first tier, the count
//	                    unchanged. In a sequenced topic: as Retry
//	Park                published to the parked queue where the manifest says so, else given up
func (p *Policy) Decide(f Facts, o redeliver.Outcome) Action {
	if p.NeverGivesUp && o.Kind() != redeliver.OutcomeAck {
		a := Action{Fate: FateRetried, Verb: VerbAgain, RetryCount: f.RetryCount + 1, Reason: o.Err()}
		count := f.RetryCount
		if errors.Is(o.Err(), errOtherTopic) { // it is for another consumer, if there is one
			count = max(count, othersTier)
			if p.Requeues {
				a.Verb = VerbHandBack
			}
		}
		delay := p.delay(count, f.Random)
		if p.delaysRequeue() {
			return p.requeueWithDelay(f, a, delay)
		}
		return p.hold(f, a, delay)
	}
	switch o.Kind() {
	case redeliver.OutcomeAck:
		return Action{Fate: FateAcked, Verb: VerbAck}
	case redeliver.OutcomeReject:
		return p.final(CauseRejected, o.Err())
	case redeliver.OutcomePark:
		if p.Parked != nil { // in a sequenced topic too: the key's lane is kept until the copy is confirmed, or waits to be published again
			return Action{Fate: FateParked, Verb: VerbPublish, Target: p.Parked, Reason: o.Err(), Cause: CauseUnreadable}
		}
		return p.final(CauseUnreadable, o.Err())
	case redeliver.OutcomeDefer:
		switch {
		case p.Sequenced:
			o = redeliver.RetryAfter(o.Delay(), redeliver.ErrSequencedDefer)
		case p.DeferCounts() && f.RetryCount >= p.MaxRetries: // its next delivery would be one too many
			return p.final(CauseExhausted, redeliver.ErrDeferCounts)
		default:
			return p.retained(f, p.wait(f, o, Action{Fate: FateDeferred, RetryCount: f.RetryCount}, 0))
		}
	case redeliver.OutcomeNone:
		o = redeliver.Retry(redeliver.ErrNoOutcome)
	}
	switch err := o.Err(); {
	case errors.Is(err, redeliver.ErrPermanent):
		return p.final(CausePermanent, err)
	case f.RetryCount >= p.MaxRetries:
		return p.final(CauseExhausted, err)
	case topology.GivesUp(f.Age, f.AgeKnown, p.GiveUpAfter):
		return p.final(CauseTooOld, err)
	default:
		return p.retained(f, p.wait(f, o, Action{Fate: FateRetried, RetryCount: f.RetryCount + 1, Reason: err}, f.RetryCount))
	}
}

// retained gives a message up that the broker would delete while it waits. A plan sees to it that the schedule fits into
// the retention, and knows neither backlogs nor the delays that handlers ask for.
func (p *Policy) retained(f Facts, a Action) Action {
	retention := cmp.Or(f.Retention, p.Retention)
	if retention > 0 && f.AgeKnown && a.Fate.waits() && f.Age > topology.WaitsUntil(retention)-a.Delay {
		return p.final(CauseRetention, a.Reason)
	}
	return a
}

// CrashLoop dead-letters a message that is past the delivery limit, without calling its handler. ok is false for others.
func (p *Policy) CrashLoop(deliveries int64) (a Action, ok bool) {
	if p.DeliveryLimit == 0 || deliveries <= p.DeliveryLimit {
		return a, false
	}
	return p.final(CauseDeliveryLimit, fmt.Errorf("the message was delivered %d times without a final outcome; "+
		"check whether it crashes the consumer", deliveries)), true
}

// Hop says what becomes of a message that comes out of a hold queue and has
// still to wait: it waits on, and no handler sees it.
func (p *Policy) Hop(f Facts, remaining time.Duration) Action {
	a := Action{Fate: FateHopped, RetryCount: f.RetryCount}
	if remaining < p.HoldFrom && remaining <= p.remainingHold(f) {
		a.Verb, a.Hold, a.Delay = VerbAgain, remaining, remaining
		return a
	}
	return p.asked(f, remaining, a)
}

// ErrNoRejectCopy says that a copy cannot be published by the route that a reject takes.
var ErrNoRejectCopy = errors.New("the copy cannot be published by the dead-letter route")

// mostTries is how many copies are sent in vain before a redrive policy carries a message.
const mostTries = 50

// DecideUnpublished says what becomes of a message whose copy was not taken.
//
//   - A copy for a hold queue: the message waits its delay in place, and then goes to a handler.
//   - A retry of dead_letter_loop that cannot or may not be published is rejected into the loop if the queue
//     dead-letters at least once. Otherwise it waits in place, because a reject without a route is dropped.
//   - A dead letter that is copied in place of a reject waits if its route is missing or refuses it, until a copy is
//     confirmed. Otherwise it is rejected.
//   - A dead letter that can never be published is rejected, if the queue has a dead-letter exchange.
//   - A copy for the dead-letter or the parked queue: where the strategy republishes and the queue has a dead-letter
//     exchange, the message is rejected, once, and the broker carries it, unless the broker would drop it for the same
//     reason. Else it waits the delay of its tier and is published again: giving it up would lose it. In a queue with a
//     retention that ends after mostTries copies, or when no time is left, and the broker dead-letters the message: it
//     would be deleted in the end.
//
// A message that waits to be published again goes back to the broker when the
// consumer timeout is near.
func (p *Policy) DecideUnpublished(f Facts, a Action, why error) Action {
	never := errors.Is(why, ErrUnpublishable)
	// After one such answer, only a confirmed copy shows that the route works again.
	wouldDrop := p.DropsDeadLetters && (a.Tries > 0 || errors.Is(why, ErrNoQueue) || errors.Is(why, redeliver.ErrRefused))
	switch {
	case p.Rejects != nil && a.Target == p.Rejects && a.Fate == FateRetried && (never || errors.Is(why, ErrNoRejectCopy)):
		if a.Verb, a.Target, a.Hold = VerbDeadLetter, nil, 0; p.DropsDeadLetters {
			return p.inPlace(f, a, p.Delays[0])
		}
		return a
	case p.NativeDeadLetter && !a.Fate.waits() && (never || !wouldDrop && (p.republishes() || p.copiesReject(a))):
		return p.reject(a.Cause, a.Reason)
	case p.NativeDeadLetter && a.Fate == FateParked && p.republishes():
		return p.final(a.Cause, a.Reason)
	case !a.Fate.waits():
		a.Tries++
		delay := p.delay(f.RetryCount, f.Random)
		if p.DeliveryLimit > 0 { // only this copy can save the message, so it does not wait out a long tier
			delay = min(delay, time.Second<<min(a.Tries-1, 5))
		}
		if p.Retention > 0 && p.NativeDeadLetter && (a.Tries >= mostTries || delay > p.remainingHold(f)) {
			return p.reject(a.Cause, a.Reason)
		}
		return p.hold(f, a, delay)
	case !never && !errors.Is(why, ErrNoQueue) && a.Asked > p.remainingHold(f): // only a copy can wait that long
		return p.hold(f, a, a.Delay)
	default:
		a.Target, a.Hops = nil, false
		return p.inPlace(f, a, max(a.Delay, a.Asked))
	}
}

// remainingHold is how much longer a delivery can be held.
func (p *Policy) remainingHold(f Facts) time.Duration { return max(0, p.MaxUnacked-f.Held) }

// wait says where and how long a message waits: for the delay that o asks for,
// or for that of the tier for count. A delay beyond the broker's longest one is shortened.
func (p *Policy) wait(f Facts, o redeliver.Outcome, a Action, count int) Action {
	remaining := p.remainingHold(f)
	asked := min(o.Delay(), maxNotBefore)
	if len(p.Holds) == 0 && (p.DelayStep > 0 || p.Journals) {
		asked = min(asked, p.MaxUnacked)
	}
	if p.Sequenced && p.NativeLimit > 0 && f.Count > p.NativeLimit/2 { // long waits spend its successors' deliveries
		asked = min(asked, p.delay(count, f.Random))
	}
	inBroker := p.delaysRequeue() && (a.Fate != FateDeferred || p.Defers != topology.DefersInConsumer)
	switch {
	case asked > 0 && len(p.Holds) > 0 && (asked >= p.HoldFrom || asked > remaining):
		return p.asked(f, asked, a)
	case p.Strategy == topology.DeadLetterLoop && a.Fate == FateRetried && asked-p.Delays[0] <= remaining:
		// The hold queue's delay follows the wait here.
		a.Verb, a.Target, a.Hold, a.Delay = VerbPublish, p.Rejects, max(0, asked-p.Delays[0]), max(asked, p.Delays[0])
		return a
	case asked > 0 && inBroker:
		return p.requeueWithDelay(f, a, asked)
	case asked > 0 && asked <= remaining && p.Strategy == topology.BrokerDelayed && a.Fate == FateRetried:
		// The broker's own delay follows on the wait here: together they are no shorter than what was asked for.
		own := p.brokerDelay(f.RetryCount + 1)
		a.Verb, a.Hold, a.Delay = VerbRequeue, max(0, asked-own), max(asked, own)
		return a
	case asked > 0:
		a.Asked = asked
		return p.inPlace(f, a, asked)
	case p.Strategy == topology.BrokerDelayed:
		a.Verb, a.Delay = VerbRequeue, p.brokerDelay(f.RetryCount+1)
		if a.Fate == FateDeferred {
			a.Verb, a.Delay = VerbHandBack, p.brokerDelay(f.RetryCount)
		}
		return a
	}
	delay := p.delay(count, f.Random)
	if inBroker {
		return p.requeueWithDelay(f, a, delay)
	}
	if shard, ok := p.holdShard(count, f.MessageID, delay > remaining); ok {
		a.Verb, a.Target, a.Delay = VerbPublish, shard.target, shard.delay
		return a
	}
	return p.inPlace(f, a, delay)
}

// delaysRequeue says that a message waits in the broker. One of a sequenced topic waits here: meanwhile the broker would
// deliver and count its successors, only for them to be requeued each time.
func (p *Policy) delaysRequeue() bool { return p.DelayStep > 0 && !p.Sequenced }

// requeueWithDelay requeues a message that the broker delivers again after a delay: in whole steps, and never less than
// was asked for unless there is no time left for more.
func (p *Policy) requeueWithDelay(f Facts, a Action, delay time.Duration) Action {
	a.Verb = VerbRequeue
	if a.Fate == FateDeferred && p.Defers == topology.DefersByHandBack {
		a.Verb = VerbHandBack
	}
	a.After = min(topology.RoundUp(delay, p.DelayStep), p.remainingHold(f).Truncate(p.DelayStep))
	a.Delay = a.After
	a.Early, a.Rest = a.After < delay, max(0, delay-a.After)
	return a
}

// asked sends a message to the hold queue in which it waits next for a delay
// that was asked for.
func (p *Policy) asked(f Facts, delay time.Duration, a Action) Action {
	shard, last, ok := p.hop(delay)
	if !ok {
		return p.inPlace(f, a, delay)
	}
	a.Verb, a.Target, a.Delay, a.Asked, a.Hops = VerbPublish, shard.target, shard.delay, delay, !last
	return a
}

// inPlace holds a message in this process, and gives it back, or hands it out
// again, after that.
func (p *Policy) inPlace(f Facts, a Action, delay time.Duration) Action {
	a.Verb = p.inPlaceVerb(a.Fate)
	return p.hold(f, a, delay)
}

// inPlaceVerb is what follows on a wait in this process.
func (p *Policy) inPlaceVerb(f Fate) Verb {
	if f == FateRetried && p.Counts != topology.CountsNothing && !p.Sequenced && p.Strategy != topology.Republish {
		return VerbRequeue
	}
	return VerbAgain
}

// hold puts a wait before a, as long as the consumer timeout allows.
func (p *Policy) hold(f Facts, a Action, delay time.Duration) Action {
	a.Hold, a.Delay = delay, delay
	if remaining := p.remainingHold(f); delay > remaining {
		a.Hold, a.Delay, a.Early, a.Rest = remaining, remaining, true, delay-remaining
		switch {
		case p.Sequenced: // by itself, it would come back behind its successors
			a.Verb = VerbRenew
		case a.Verb != VerbRequeue: // a retry that the broker counts goes back anyway, only earlier
			a.Verb = VerbHandBack
		}
	}
	return a
}

// final gives the message up.
func (p *Policy) final(cause Cause, err error) Action {
	a := p.reject(cause, err)
	switch {
	case p.DeadLetter == nil:
	case p.PublishFinal:
		a.Verb, a.Target = VerbPublish, p.DeadLetter
	case p.Rejects != nil:
		a.Verb, a.Target = VerbPublish, p.Rejects
	}
	return a
}

// reject gives the message up without publishing anything.
func (p *Policy) reject(cause Cause, err error) Action {
	switch {
	case p.DeadLetter == nil && p.DiscardByAck:
		return Action{Fate: FateDiscarded, Verb: VerbAck, Reason: err, Cause: cause}
	case p.DeadLetter == nil:
		return Action{Fate: FateDiscarded, Verb: VerbDeadLetter, Reason: err, Cause: cause}
	default:
		return Action{Fate: FateDeadLettered, Verb: VerbDeadLetter, Reason: err, Cause: cause}
	}
}
