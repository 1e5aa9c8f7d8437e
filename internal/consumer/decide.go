package consumer

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Facts describe a delivery after its handler has returned.
type Facts struct {
	// RetryCount is how often the message was retried, clamped to the policy's MaxRetries.
	RetryCount int
	// Count is how often the broker says the message was delivered before. See [Delivery].Count.
	Count int64
	// Handovers is how far earlier sessions of a sequenced topic have advanced the schedule beyond RetryCount.
	Handovers int
	// MessageID selects the shard of a hold queue.
	MessageID string
	// UnackedFor is how long ago the message was delivered, time in the client's buffer included.
	UnackedFor time.Duration
	// Age is the message's age. It is valid only if AgeKnown is true.
	Age      time.Duration
	AgeKnown bool
	// HandlerTime is how long the attempt took. It does not count towards give_up_after, because the handler was told
	// beforehand whether the attempt is the last.
	HandlerTime time.Duration
	// Retention is the queue's live retention, which replaces the manifest's; 0 if the session knows of none.
	Retention time.Duration
	// TTL is how long after its arrival RabbitMQ deletes the message, and does not dead-letter it; 0 is never.
	TTL time.Duration
	// Random, in [0, 1), selects the jitter for a tier's delay. A tier is one step of the retry schedule.
	Random float64
}

// Action says how to settle a delivery: wait for Hold, then perform Verb.
type Action struct {
	// Fate is what becomes of the message, for counters, logs and events.
	Fate Fate
	// Verb is how it is settled after the wait.
	Verb Verb
	// Hold is how long it is held in this process before that. It fits under the broker's consumer timeout.
	Hold time.Duration
	// Delay is the total time until the message returns, wherever it waits. It is 0 if the message does not return.
	Delay time.Duration
	// After is how long the broker delays a message that Verb requeues.
	After time.Duration
	// IsEarly is true if Hold was shortened because the consumer timeout is near. The message is then requeued.
	IsEarly bool
	// RemainingDelay is the wait that remains after an early requeue. It continues if the message returns to this process.
	RemainingDelay time.Duration
	// RetryCount is the count with which the message comes back.
	RetryCount int
	// Target is the queue to which VerbPublish publishes a copy of the message, before it acks the original: a hold
	// queue, the dead-letter queue or the parked queue.
	Target *topology.ManifestTarget
	// RequestedDelay is the part of the handler's requested delay that remained when this action was chosen. It is 0 if
	// the policy chose the delay.
	RequestedDelay time.Duration
	// DueAt is when the requested delay ends. The engine sets it at the first attempt to publish the copy.
	DueAt time.Time
	// Hops is true if the wait exceeds Target's delay. The copy then carries its due time in a header, and passes
	// through further hold queues until that time.
	Hops bool
	// PublishFailures counts the failed attempts to publish the copy.
	PublishFailures int
	// Reason is the handler's error, or nil.
	Reason error
	// Cause says which rule led to a final fate.
	Cause Cause
}

// waitLeft returns how long the broker should delay a message that is requeued early. The parameter hold is the part of
// a.Hold that has not elapsed.
func (a Action) waitLeft(hold time.Duration) time.Duration {
	if a.Verb == VerbPublish {
		return 0
	}
	return hold + a.RemainingDelay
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
	// FateHopped: the message continues its wait in another hold queue, without a handler call.
	FateHopped
)

// String names the fate for a log.
func (f Fate) String() string {
	return [...]string{"none", "acked", "retried", "deferred", "dead-lettered", "parked", "discarded", "hopped"}[f]
}

// waits reports whether the message returns after a delay.
func (f Fate) waits() bool { return f == FateRetried || f == FateDeferred || f == FateHopped }

// Cause says why a message failed permanently.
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
	// CauseDeliveryLimit: the message was delivered too often without an outcome.
	CauseDeliveryLimit Cause = "delivery limit reached"
	// CauseOperator: an operator ended the message's retries.
	CauseOperator Cause = "dead-lettered by an operator"
)

// Decide returns the action for a message whose handler returned o.
//
// Ack acknowledges the message.
//
// Retry depends on the strategy, while retries are left:
//   - in_place holds the message for the tier's delay or the requested delay, and then requeues it so that the broker
//     counts the retry. If the broker does not count, or the topic is sequenced, this process calls the handler again
//     with the count + 1. If the wait would exceed the consumer timeout, the message is requeued early. A sequenced
//     topic then renews its session, so that all its messages are redelivered.
//   - broker_delayed requeues the message at once, and the broker delays it.
//   - republish copies the message to the tier's hold queue with the count + 1.
//   - hybrid is in_place for delays below hold_from, and republish otherwise.
//   - dead_letter_loop publishes a copy by the work queue's dead-letter route, and the hold queue sends it back.
//
// Defer is a Retry in a sequenced topic. Otherwise it leaves the count unchanged:
//   - in_place and dead_letter_loop hold the message for the first tier's delay or the requested delay, and then call
//     the handler again.
//   - broker_delayed requeues the message, uncounted.
//   - republish and hybrid treat it as a retry of the first tier.
//
// If the broker accepts a delay with a requeue, a retry is requeued at once with its delay. Capabilities.Defers decides
// for a deferred message.
//
// A message fails permanently after Reject or a permanent error, if it is too old or has no retries left, or if its
// wait would outlast the queue's retention. It is then rejected to the queue's dead-letter exchange, or published if
// the manifest says so. Without a dead-letter queue it is discarded.
//
// Park publishes the message to the parked queue if the manifest says so. Otherwise the message fails permanently.
func (p *Policy) Decide(f Facts, o redeliver.Outcome) Action {
	if p.NeverGivesUp && o.Kind() != redeliver.OutcomeAck {
		a := Action{Fate: FateRetried, Verb: VerbAgain, RetryCount: f.RetryCount + 1, Reason: o.Err()}
		count := f.RetryCount
		if errors.Is(o.Err(), errOtherTopic) {
			// The dead letter belongs to another topic that shares the queue. Leave it to that topic's consumer, if
			// there is one: wait longer, and requeue it if that is safe.
			count = max(count, otherTopicTier)
			if p.CanRequeue {
				a.Verb = VerbHandBack
			}
		}
		delay := p.delay(count, f.Random)
		if p.delaysRequeue() {
			return p.requeueWithDelay(f, a, delay)
		}
		return p.withHold(f, a, delay)
	}
	switch o.Kind() {
	case redeliver.OutcomeAck:
		return Action{Fate: FateAcked, Verb: VerbAck}
	case redeliver.OutcomeReject:
		return p.finalAction(CauseRejected, o.Err())
	case redeliver.OutcomePark:
		if p.Parked != nil {
			// On a sequenced topic, the key stays blocked until the copy is confirmed, even between attempts to publish
			// it.
			return Action{Fate: FateParked, Verb: VerbPublish, Target: p.Parked, Reason: o.Err(), Cause: CauseUnreadable}
		}
		return p.finalAction(CauseUnreadable, o.Err())
	case redeliver.OutcomeDefer:
		switch {
		case p.Sequenced:
			o = redeliver.RetryAfter(o.Delay(), redeliver.ErrSequencedDefer)
		case p.DeferCounts() && f.RetryCount >= p.MaxRetries:
			// The broker counts a deferral as a retry, and no retry is left.
			return p.finalAction(CauseExhausted, redeliver.ErrDeferCounts)
		default:
			return p.withinRetention(f, p.wait(f, o, Action{Fate: FateDeferred, RetryCount: f.RetryCount}, 0))
		}
	case redeliver.OutcomeNone:
		o = redeliver.Retry(redeliver.ErrNoOutcome)
	}
	switch err := o.Err(); {
	case errors.Is(err, redeliver.ErrPermanent):
		return p.finalAction(CausePermanent, err)
	case f.RetryCount >= p.MaxRetries:
		return p.finalAction(CauseExhausted, err)
	case topology.GivesUp(f.Age-f.HandlerTime, f.AgeKnown, p.GiveUpAfter):
		return p.finalAction(CauseTooOld, err)
	default:
		retry := Action{Fate: FateRetried, RetryCount: f.RetryCount + 1, Reason: err}
		return p.withinRetention(f, p.wait(f, o, retry, f.RetryCount+f.Handovers))
	}
}

// isLastAttempt reports whether [Policy.Decide] will refuse to retry an attempt that starts at the given time.
func (p *Policy) isLastAttempt(m *redeliver.Message, start time.Time) bool {
	if m.RetryCount >= p.MaxRetries || p.GiveUpAfter == 0 {
		return m.RetryCount >= p.MaxRetries
	}
	age, known := m.Age(start)
	return topology.GivesUp(age, known, p.GiveUpAfter)
}

// withinRetention returns a, or a final action if the broker would delete the message during the wait. The Terraform
// plan checks that the schedule fits into the retention, but it cannot know backlogs or requested delays.
func (p *Policy) withinRetention(f Facts, a Action) Action {
	retention := cmp.Or(f.Retention, p.Retention)
	if retention > 0 && f.AgeKnown && a.Fate.waits() && f.Age > topology.MaxWaitAge(retention)-a.Delay {
		return p.finalAction(CauseRetention, a.Reason)
	}
	return p.withinTTL(f, a)
}

// CrashLoop dead-letters a message that is past the delivery limit, without calling its handler. ok is false if the
// message is within the limit.
func (p *Policy) CrashLoop(deliveries int64) (a Action, ok bool) {
	if p.DeliveryLimit == 0 || deliveries <= p.DeliveryLimit {
		return a, false
	}
	return p.finalAction(CauseDeliveryLimit, fmt.Errorf("the message was delivered %d times without a final outcome; "+
		"check whether it crashes the consumer", deliveries)), true
}

// Hop returns the action for a message that left a hold queue before its due time. The message continues to wait,
// without a handler call.
func (p *Policy) Hop(f Facts, remaining time.Duration) Action {
	a := Action{Fate: FateHopped, RetryCount: f.RetryCount}
	if remaining < p.HoldFrom && remaining <= p.remainingHold(f) {
		a.Verb, a.Hold, a.Delay = VerbAgain, remaining, remaining
		return a
	}
	return p.viaHoldQueue(f, remaining, a)
}

// ErrNoRejectCopy says that a copy cannot be published by the route that a reject takes.
var ErrNoRejectCopy = errors.New("the copy cannot be published by the dead-letter route")

// ErrMayNotPark says that the consumer may not publish to the parked queue of a topic that has a dead-letter queue.
var ErrMayNotPark = errors.New("the consumer may not publish to the parked queue")

// maxCopyTries is how many attempts to publish a copy may fail before the message is left to the redrive policy.
const maxCopyTries = 50

// DecideUnpublished returns the next action for a message whose copy could not be published.
//
//   - If the copy was for a hold queue, the message waits its delay in place, and then goes to a handler.
//   - A message that the consumer may not park fails permanently, as it does without a parked queue.
//   - A retry of dead_letter_loop that cannot or may not be published is rejected into the loop if the queue
//     dead-letters at least once. Otherwise it waits in place, because a reject without a route is dropped.
//   - If the copy replaces a reject, and its route is missing or refuses it, the message waits until a copy is
//     confirmed. After any other error it is rejected.
//   - A dead letter that can never be published is rejected, if the queue has a dead-letter exchange. So is one that
//     the consumer may not publish, or that an alarm blocks.
//   - Any other dead or parked message is rejected once if the strategy republishes and the queue has a dead-letter
//     exchange. This does not apply if the dead-letter route seems broken, so that the broker could drop the message.
//   - In the remaining cases a reject would lose the message, so it waits its tier's delay and is published again. A
//     queue with a retention would eventually delete it. Such a queue is left to dead-letter the message after
//     maxCopyTries attempts, or when the message cannot stay unacked for another delay.
//
// A message that waits to be published again is requeued when the consumer timeout is near.
func (p *Policy) DecideUnpublished(f Facts, a Action, publishErr error) Action {
	isUnpublishable := errors.Is(publishErr, ErrUnpublishable)
	// wouldDrop is true if the broker might drop a rejected message. Once the dead-letter route was missing or has
	// refused a copy, assume that it is broken until a copy is confirmed.
	wouldDrop := p.DropsDeadLetters &&
		(a.PublishFailures > 0 || errors.Is(publishErr, ErrNoQueue) || errors.Is(publishErr, redeliver.ErrRefused))
	// A copy that records the error is worth waiting for, unless it is forbidden or blocked.
	isCopyOptional := p.copiesReject(a) && (!p.PublishFinal || errors.Is(publishErr, ErrNoRejectCopy))
	switch {
	case errors.Is(publishErr, ErrMayNotPark):
		return p.finalAction(a.Cause, a.Reason)
	case p.RejectTarget != nil && a.Target == p.RejectTarget && a.Fate == FateRetried &&
		(isUnpublishable || errors.Is(publishErr, ErrNoRejectCopy)):
		a.Verb, a.Target, a.Hold = VerbDeadLetter, nil, 0
		if p.DropsDeadLetters {
			return p.inPlace(f, a, p.Delays[0])
		}
		return a
	case p.NativeDeadLetter && !a.Fate.waits() &&
		(isUnpublishable || !wouldDrop && (p.republishes() || isCopyOptional)):
		return p.reject(a.Cause, a.Reason)
	case p.NativeDeadLetter && a.Fate == FateParked && p.republishes():
		return p.finalAction(a.Cause, a.Reason)
	case !a.Fate.waits():
		a.PublishFailures++
		delay := p.delay(f.RetryCount, f.Random)
		lacksRoute := wouldDrop && errors.Is(publishErr, ErrNoQueue)
		if p.DeliveryLimit > 0 || lacksRoute {
			// The broker cannot dead-letter the message, so only this copy can save it. Try again after 1 to 32
			// seconds, even if the tier's delay is longer.
			backoff := sleep.Backoff{Initial: time.Second, Max: 32 * time.Second}
			delay = min(delay, backoff.At(a.PublishFailures-1))
		}
		if p.Retention > 0 && p.NativeDeadLetter && (a.PublishFailures >= maxCopyTries || delay > p.remainingHold(f)) {
			return p.reject(a.Cause, a.Reason)
		}
		return p.withHold(f, a, delay)
	case !isUnpublishable && !errors.Is(publishErr, ErrNoQueue) && a.RequestedDelay > p.remainingHold(f):
		// The requested delay is too long to wait in this process, so publish the copy again after a.Delay.
		return p.withHold(f, a, a.Delay)
	default:
		a.Target, a.Hops = nil, false
		return p.withinTTL(f, p.inPlace(f, a, max(a.Delay, a.RequestedDelay)))
	}
}

// remainingHold is how much longer a delivery can stay unacked before the consumer timeout is near.
func (p *Policy) remainingHold(f Facts) time.Duration { return max(0, p.MaxUnacked-f.UnackedFor) }

// wait decides where and how long a message waits. It uses the delay that the outcome o requests. Otherwise it uses the
// scheduled delay for the retry count in the parameter count. A delay above the broker's maximum is shortened.
func (p *Policy) wait(f Facts, o redeliver.Outcome, a Action, count int) Action {
	remaining := p.remainingHold(f)
	requestedDelay := min(o.Delay(), maxRequestedDelay)
	if len(p.HoldTiers) == 0 && (p.DelayStep > 0 || p.StoresRetryState) {
		requestedDelay = min(requestedDelay, p.MaxUnacked)
	}
	if p.Sequenced && p.NativeLimit > 0 && f.Count > p.NativeLimit/2 {
		// Half of the delivery limit is used, so cap the wait at the tier's delay. A long wait makes the consumer
		// resubscribe, which also raises the delivery counts of the messages behind this message.
		requestedDelay = min(requestedDelay, p.delay(count, f.Random))
	}
	waitsInBroker := p.delaysRequeue() && (a.Fate != FateDeferred || p.Defers != topology.DefersInConsumer)
	switch {
	case requestedDelay > 0 && len(p.HoldTiers) > 0 && (requestedDelay >= p.HoldFrom || requestedDelay > remaining):
		return p.viaHoldQueue(f, requestedDelay, a)
	case p.Strategy == topology.DeadLetterLoop && a.Fate == FateRetried && requestedDelay-p.Delays[0] <= remaining:
		// The hold queue always adds its fixed delay, so wait in this process only for the rest of the requested delay.
		a.Verb, a.Target = VerbPublish, p.RejectTarget
		a.Hold, a.Delay = max(0, requestedDelay-p.Delays[0]), max(requestedDelay, p.Delays[0])
		return a
	case requestedDelay > 0 && waitsInBroker:
		return p.requeueWithDelay(f, a, requestedDelay)
	case requestedDelay > 0 && requestedDelay <= remaining &&
		p.Strategy == topology.BrokerDelayed && a.Fate == FateRetried:
		// The broker adds its own delay after the hold. The sum is at least the requested delay.
		brokerDelay := p.brokerDelay(f.RetryCount + 1)
		a.Verb, a.Hold, a.Delay = VerbRequeue, max(0, requestedDelay-brokerDelay), max(requestedDelay, brokerDelay)
		return a
	case requestedDelay > 0:
		a.RequestedDelay = requestedDelay
		return p.inPlace(f, a, requestedDelay)
	case p.Strategy == topology.BrokerDelayed:
		a.Verb, a.Delay = VerbRequeue, p.brokerDelay(f.RetryCount+1)
		if a.Fate == FateDeferred {
			a.Verb, a.Delay = VerbHandBack, p.brokerDelay(f.RetryCount)
		}
		return a
	}
	delay := p.delay(count, f.Random)
	if waitsInBroker {
		return p.requeueWithDelay(f, a, delay)
	}
	if shard, ok := p.holdShard(count, f.MessageID, delay > remaining); ok {
		a.Verb, a.Target, a.Delay = VerbPublish, shard.target, shard.delay
		return a
	}
	return p.inPlace(f, a, delay)
}

// delaysRequeue reports whether a retry waits in the broker. In a sequenced topic it waits in the consumer. The broker
// would otherwise deliver and count its successors, which the consumer would have to requeue each time.
func (p *Policy) delaysRequeue() bool { return p.DelayStep > 0 && !p.Sequenced }

// requeueWithDelay requeues a message for the broker to redeliver after a delay. The delay is rounded up to a multiple
// of DelayStep, and shortened only if it exceeds the remaining hold time.
func (p *Policy) requeueWithDelay(f Facts, a Action, delay time.Duration) Action {
	a.Verb = VerbRequeue
	if a.Fate == FateDeferred && p.Defers == topology.DefersByRequeue {
		a.Verb = VerbHandBack
	}
	a.After = min(topology.RoundUp(delay, p.DelayStep), p.remainingHold(f).Truncate(p.DelayStep))
	a.Delay = a.After
	a.IsEarly, a.RemainingDelay = a.After < delay, max(0, delay-a.After)
	return a
}

// viaHoldQueue sends a message to the next hold queue for a delay that the handler requested.
func (p *Policy) viaHoldQueue(f Facts, delay time.Duration, a Action) Action {
	shard, isLastHop, ok := p.nextHop(delay)
	if !ok {
		return p.inPlace(f, a, delay)
	}
	a.Verb, a.Target, a.Delay, a.RequestedDelay, a.Hops = VerbPublish, shard.target, shard.delay, delay, !isLastHop
	return a
}

// inPlace holds a message in this process, and then requeues it or calls the handler again.
func (p *Policy) inPlace(f Facts, a Action, delay time.Duration) Action {
	a.Verb = p.inPlaceVerb(a.Fate)
	return p.withHold(f, a, delay)
}

// inPlaceVerb returns the verb that follows a wait in this process.
func (p *Policy) inPlaceVerb(f Fate) Verb {
	isCounted := p.Counts != topology.CountsNothing && !p.failsToCount
	if f == FateRetried && isCounted && !p.Sequenced && p.Strategy != topology.Republish {
		return VerbRequeue
	}
	return VerbAgain
}

// withHold adds a wait to the action, and shortens the wait if it would reach the consumer timeout.
func (p *Policy) withHold(f Facts, a Action, delay time.Duration) Action {
	a.Hold, a.Delay = delay, delay
	if remaining := p.remainingHold(f); delay > remaining {
		a.Hold, a.Delay, a.IsEarly, a.RemainingDelay = remaining, remaining, true, delay-remaining
		switch {
		case p.Sequenced:
			// Renew the whole session. If it were requeued alone, the message would come back behind its successors.
			a.Verb = VerbRenew
		case a.Verb != VerbRequeue:
			// Requeue the message uncounted. VerbRequeue is kept, because that retry was going to be requeued and
			// counted anyway.
			a.Verb = VerbHandBack
		}
	}
	return a
}

// finalAction returns the action for a message that has failed permanently.
func (p *Policy) finalAction(cause Cause, err error) Action {
	a := p.reject(cause, err)
	switch {
	case p.DeadLetter == nil:
	case p.PublishFinal:
		a.Verb, a.Target = VerbPublish, p.DeadLetter
	case p.RejectTarget != nil:
		a.Verb, a.Target = VerbPublish, p.RejectTarget
	}
	return a
}

// reject dead-letters or discards a message without publishing a copy.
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
