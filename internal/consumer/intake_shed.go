package consumer

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A waiting retry keeps its message while memory is plentiful. That saves Kafka a fetch, and lets an operator's dead
// letter record the error. Beyond that, the consumer sheds the message, and the broker delivers it again.

// isScarce reports whether the waiting messages have passed the given percentage of what they may keep.
func (in *intake) isScarce(percent int) bool {
	const keptMessages = redeliver.DefaultMaxWaiting / 2
	n, bytes := in.waiting()
	return n >= keptMessages*percent/100 || in.waitingMemory(n, bytes) >= in.allowance.keptBytes()/100*percent
}

// mayShed reports whether a task's retries could wait without its message.
func (in *intake) mayShed(t *task) bool {
	p := in.policy
	if !in.isAdaptive || p.Sequenced || p.NeverGivesUp || t.session.shedder == nil {
		return false
	}
	return t.session.retryStore != nil || p.inPlaceVerb(FateRetried) == VerbRequeue
}

// hold adds a task that waits for a delay.
func (in *intake) hold(x *heldTask) {
	if !in.mayShed(x.task) || !in.isScarce(100) || !in.shedHeld(x) {
		in.held.add(x)
		return
	}

	// Shed an older task too, so that the kept messages make way for a growing number of retries.
	if in.held.len() > 0 && in.shedHeld(in.held.last()) {
		in.held.removeLast()
	}
}

// keepsSharedMemory reports whether held tasks keep messages that they would shed for another topic.
func (in *intake) keepsSharedMemory() bool {
	return in.allowance.isShared && in.held.len() > 0 && in.mayShed(in.held.last().task)
}

// shedForOthers sheds held tasks while other topics make memory scarce.
func (in *intake) shedForOthers() {
	if in.keepsSharedMemory() && in.isScarce(100) {
		in.held.takeHeld(in.shedHeld)
	}
}

// shedHeld lets a held task wait without its message, if a requeue can take the place of its next action.
func (in *intake) shedHeld(x *heldTask) bool {
	isNearLimit := in.countsHandBack && x.Count+maxLossCost >= in.policy.NativeLimit

	next := x.next
	switch {
	case next.Verb == VerbRequeue:
	case next.Verb == VerbAgain && x.session.retryStore != nil:
		next.Verb = VerbRequeue
	case x.isResumed && !isNearLimit:
		next.Verb = VerbHandBack // the broker has already counted the retry
	default:
		return false
	}
	if !in.release(x.task, x.due.Add(in.outage.maxDelay())) {
		return false
	}

	in.shed.add(newShedRetry(&heldTask{task: x.task, next: next, due: x.due}, shedForDelay))
	return true
}

// release asks the session to let go of a task's message, whose wait ends at the given time. It reports whether the
// session did.
func (in *intake) release(t *task, end time.Time) bool {
	latestEnd := end.Add(maxOverdue)

	// A shed retry does not know its TTL.
	if deadline, _ := in.policy.ttlDeadline(t); !deadline.IsZero() && deadline.Before(latestEnd) {
		return false
	}
	return t.session.shedder.Shed(&t.Delivery, latestEnd)
}

// addInOutage takes a retry that an outage postpones. If there is no room for its message, it is shed. That needs a
// requeue without a count. Otherwise the retry runs on schedule, and [intake.takeDue] postpones the next one. A last
// attempt always waits.
func (in *intake) addInOutage(t *task, now time.Time) {
	hasProbes := in.postponed.len() >= in.workers
	lacksRoom := hasProbes && t.retries() > 0 && in.mayShed(t) && in.isScarce(150)

	switch {
	case !lacksRoom:
		in.postpone(t)
	case !in.countsHandBack:
		in.shedPostponed(t, now)
	case in.isLastRetry(t):
		in.postpone(t)
	default:
		in.ready.push(t)
	}
}

// shedPostponed postpones a retry, without its message if the session allows that.
func (in *intake) shedPostponed(t *task, now time.Time) {
	end := in.postponementEnd(t)
	if !end.After(now) {
		in.ready.push(t)
		return
	}

	if retryStore := t.session.retryStore; retryStore != nil {
		retryStore.Wait(&t.Delivery, t.retries(), time.Time{})
	}
	// Only this process may know a higher retry count.
	isCountKept := t.session.retryStore != nil || in.policy.RetryCount(&t.Delivery) >= t.retries()
	if !isCountKept || !in.release(t, end) {
		in.postpone(t)
		return
	}

	if timeout := t.Received.Add(in.policy.MaxUnacked); timeout.Before(end) {
		in.shed.add(newShedRetry(handBack(t, timeout), shedUntilReturn))
	} else {
		in.shed.add(newShedRetry(handBack(t, end), shedPostponed))
	}
}

// ShedBytes is the size of the bodies that waiting retries have left to the broker.
func (s *Shards) ShedBytes() (n int) {
	for _, engine := range s.engines {
		n += engine.scheduler.load().shedBytes
	}
	return n
}
