package consumer

import (
	"errors"
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A task is a delivery in progress. A held task waits unacked in this process. A task's copy is its message,
// republished to a hold, dead-letter or parked queue. A task's outcome passes through these methods, and each takes
// over the ownership of the task.
//
//	decide   asks the policy for an action
//	begin    counts the action, and holds the task if the action has a wait
//	perform  hands the task to a worker again, publishes its copy, or settles it
//	settle   tells the broker

// decide continues with an outcome other than Ack.
func (c *Consumer) decide(t *task, o redeliver.Outcome) {
	c.noteUndecodable(o)
	if t.session.hasEnded.Load() {
		c.dropLost(t, errSessionEnded)
		return
	}
	limit := c.cfg.MaxHeld
	if c.scheduler.hasAdaptiveWindow() { // the adaptive window already limits the held tasks
		limit = noLimit
	}
	c.begin(t, c.policy().Decide(c.facts(t), o), limit)
}

// noLimit is a limit on held tasks that is never reached, so that the task does not block a worker.
const noLimit = math.MaxInt

// facts returns what the policy needs to know about a task.
func (c *Consumer) facts(t *task) Facts {
	now := c.clock.Now()
	f := Facts{RetryCount: t.retries(), MessageID: t.Message.ID, UnackedFor: now.Sub(t.Received), Random: c.random()}
	f.Count, f.Handovers = t.Count, t.shownRetries()-f.RetryCount
	if !t.startedAt.IsZero() {
		f.HandlerTime = now.Sub(t.startedAt)
	}
	f.Age, f.AgeKnown = t.Message.Age(now)
	f.TTL = c.policy().expiry.ttl(&t.Message)
	if s, ok := t.session.Session.(RetentionReporter); ok {
		f.Retention = s.Retention(&t.Delivery)
	}
	return f
}

// begin records a retry, deferral or hop (a move to the next hold queue) in the stats, and starts the action's wait. If
// limit tasks are already held, the task blocks a worker.
func (c *Consumer) begin(t *task, a Action, limit int) {
	if a.Fate.waits() {
		c.noteFailure(t, a)
		c.noteWait(t, a)
	}
	c.schedule(t, a, limit)
}

// schedule performs an action after its wait.
func (c *Consumer) schedule(t *task, a Action, limit int) {
	if a.Verb == VerbRenew && a.Target == nil && c.policy().isLastChance(t) {
		// Another renewal would bring the message's successors to the delivery limit.
		a.Verb, a.Hold, a.RetryCount = VerbAgain, 0, c.policy().MaxRetries
	}
	if a.Hold <= 0 {
		c.perform(t, a)
		return
	}
	if holder := t.session.holder; holder != nil {
		holder.Hold(&t.Delivery)
	}
	if retryStore := t.session.retryStore; retryStore != nil {
		if a.Verb == VerbPublish {
			// A pending copy cannot be stored, so the next consumer would have to call the handler again. Store the
			// current retry count and no due time.
			retryStore.Wait(&t.Delivery, t.retries(), time.Time{})
		} else {
			retryStore.Wait(&t.Delivery, a.RetryCount, c.clock.Now().Add(a.Hold+a.RemainingDelay))
		}
	}
	switch c.scheduler.hold(t, a, limit) {
	case holdRevoked:
		c.noteHandedBack(t, ErrRevoked)
		c.nextInLane(t, Action{})
	case holdFull:
		c.noteFull()
	case holdClosed:
		c.requeue(t, redeliver.ErrDraining, a.waitLeft(a.Hold))
	case holdEnded:
		c.scheduler.recordLoss(t, a, a.Hold)
		c.drop(t, errSessionEnded)
	}
}

// perform performs an action whose wait is over. It blocks no longer than a write to the connection.
func (c *Consumer) perform(t *task, a Action) {
	if a.Fate.waits() && a.Verb != VerbAgain {
		c.noteDeparture(t, a)
	}
	switch a.Verb {
	case VerbAgain:
		t.setRetries(a.RetryCount)
		c.enqueue(t)
	case VerbPublish:
		c.publish(t, a)
	case VerbRenew:
		t.setRetries(max(t.retries(), a.RetryCount))
		if a.Target == nil {
			c.scheduler.saveRetry(t, a.RetryCount, a.RemainingDelay)
		}
		c.scheduler.recordLoss(t, a, 0)
		c.renew(t.session)
		c.drop(t, errSessionEnded)
	case VerbRequeue, VerbHandBack:
		if a.IsEarly && a.Target == nil && !c.policy().NeverGivesUp {
			c.scheduler.saveRetry(t, a.RetryCount, a.RemainingDelay)
		}
		c.recordRequeue(t, a)
		c.scheduler.recordRequeue(t, a)
		c.settle(t, a)
	default:
		c.settle(t, a)
	}
}

// errStillHangs is why a message fails without a call of the handler.
var errStillHangs = errors.New("its handler ran into the broker's consumer timeout, and has not returned")

// enqueue passes a task to the workers, after the rest of a wait that another consumer began. A message does not get a
// second worker while an earlier call for it ignores its context.
func (c *Consumer) enqueue(t *task) {
	if !t.Due.IsZero() {
		waitLeft := t.Due.Sub(c.clock.Now())
		t.Due = time.Time{}
		if waitLeft > 0 {
			action := Action{Fate: FateHopped, Verb: VerbAgain, RetryCount: t.retries()}
			c.schedule(t, c.policy().withHold(c.facts(t), action, waitLeft), noLimit)
			return
		}
	}
	if t.hangTimeout > 0 && c.scheduler.stillHangs(t) {
		c.decide(t, redeliver.Retry(errStillHangs))
		return
	}
	if isFull := c.scheduler.push(t); isFull {
		c.noteFull()
	}
}

// settle settles a task with the broker, and reports whether that succeeded.
func (c *Consumer) settle(t *task, a Action) bool {
	verb := a.Verb
	if verb == VerbPublish { // its copy is confirmed
		verb = VerbAck
	}
	if err := t.session.settle(t, verb, a.After); err != nil {
		if a.Verb != VerbPublish { // its copy has the wait and the count
			c.scheduler.recordLoss(t, a, 0)
		}
		c.drop(t, err)
		return false
	}
	c.noteSettled(t, a)
	c.nextInLane(t, a)
	return true
}

// dropLost drops a task whose delivery is lost. The loss is excused unless a hung handler has outlasted the lease.
func (c *Consumer) dropLost(t *task, reason error) {
	if t.session.hasEnded.Load() || c.clock.Now().Sub(t.Received) < c.policy().MaxUnacked {
		c.scheduler.recordLoss(t, Action{}, 0)
	}
	c.drop(t, reason)
}

// nextInLane starts the next message with a settled task's key. A lane queues the messages of one key, if the topic is
// sequenced (ordered by key).
func (c *Consumer) nextInLane(t *task, a Action) {
	if t.lane == nil {
		return
	}
	switch a.Fate {
	case FateDeadLettered, FateParked, FateDiscarded:
		// Mark the key as failed. Skip that if the message was rejected because its key had already failed
		// (ErrSequenceFailed): the application may have reset the key since.
		if !errors.Is(a.Reason, redeliver.ErrSequenceFailed) {
			c.lanes.fail(t)
		}
	}
	if next := c.lanes.leave(t); next != nil {
		c.enqueue(next)
	}
}

// requeue returns an unfinished task to the broker, without raising its delivery count if the broker allows that. If
// the broker can delay a requeue, the rest of the wait happens there, so that the next restart does not requeue the
// message again.
func (c *Consumer) requeue(t *task, reason error, waitLeft time.Duration) {
	if c.policy().Sequenced && !t.session.hasEnded.Load() && !t.isLost() {
		// Leave the message unsettled. Requeued alone, it would come back behind its successors. Closing the session
		// requeues them all, in order.
		return
	}
	if !c.policy().delaysRequeue() {
		waitLeft = 0
	} else if waitLeft > 0 {
		waitLeft = topology.RoundUp(waitLeft, c.policy().DelayStep)
	}
	c.noteDeparture(t, Action{Delay: waitLeft})
	c.scheduler.recordRequeue(t, Action{Verb: VerbHandBack, After: waitLeft})
	if err := t.session.settle(t, VerbHandBack, waitLeft); err != nil {
		c.dropLost(t, err)
		return
	}
	c.noteHandedBack(t, reason)
}

// publish publishes a task's copy. The task waits for the confirm.
func (c *Consumer) publish(t *task, a Action) {
	if t.session.hasEnded.Load() {
		c.dropLost(t, errSessionEnded) // the broker redelivers the message, so a copy would be a duplicate
		return
	}
	if t.isLost() {
		c.dropLost(t, redeliver.ErrLeaseLost)
		return
	}
	now := c.clock.Now()
	if a.RequestedDelay > 0 && a.DueAt.IsZero() {
		a.DueAt = now.Add(a.RequestedDelay)
	}
	if a.Fate.waits() && c.policy().republishes() && c.health.shouldSkipMissing(a.Target.Name, now) {
		c.handleCopyFailure(t, a, ErrNoQueue)
		return
	}
	c.pendingCopies.Add(1)
	c.scheduler.countCopy(1)
	c.unconfirmedCopies.add(t, now)
	c.publisher.Publish(c.copyOf(t, a, now), func(err error) {
		defer c.pendingCopies.Done()
		defer c.scheduler.countCopy(-1)
		c.unconfirmedCopies.remove(t)
		switch {
		case errors.Is(err, redeliver.ErrLeaseLost):
			c.dropLost(t, err)
		case err != nil:
			c.handleCopyFailure(t, a, err)
		default:
			c.settle(t, a)
		}
	})
}

// handleCopyFailure continues with a task whose copy could not be published.
func (c *Consumer) handleCopyFailure(t *task, a Action, err error) {
	c.cancelDeparture(t)
	next := c.policy().DecideUnpublished(c.facts(t), a, err)
	c.noteUnpublished(t, a, next, err)
	c.schedule(t, next, noLimit)
}
