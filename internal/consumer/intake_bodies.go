package consumer

import (
	"container/heap"
	"time"
)

const (
	// keptBodyBytes is the size of the waiting bodies from which further retries wait without theirs.
	keptBodyBytes = MaxWaitingBytes / 2
	// postponedBodyBytes is the size from which an outage postpones no further delivery.
	postponedBodyBytes = MaxWaitingBytes * 3 / 4
)

// mayDropBody reports whether a task's retries can wait without its body, because the broker delivers it again.
func (in *intake) mayDropBody(t *task) bool {
	p := in.policy
	isRedelivered := p.inPlaceVerb(FateRetried) == VerbRequeue && t.session.leaser == nil
	// An operator may dead-letter the retry. Without a body, only a reject can do that.
	rejectsSafely := p.DeadLetter == nil || p.NativeDeadLetter && !p.DropsDeadLetters
	return in.isAdaptive && isRedelivered && rejectsSafely
}

// lacksRoomToPostpone reports whether a retry runs on schedule in an outage, because its body would help to fill the
// consumer. If it fails, it waits without the body, and [intake.takeDue] postpones it. A last attempt always waits.
func (in *intake) lacksRoomToPostpone(t *task) bool {
	isScarce := in.held.bytes+in.postponed.bytes >= postponedBodyBytes
	return isScarce && t.retries() > 0 && !in.isLastRetry(t) && in.mayDropBody(t)
}

// dropBodyIfScarce lets a retry wait without its body if memory is scarce.
func (in *intake) dropBodyIfScarce(t *task, next Action) {
	isScarce := in.held.bytes+in.postponed.bytes >= keptBodyBytes
	if !isScarce || next.Verb != VerbRequeue || !in.mayDropBody(t) {
		return
	}

	t.key() // it is computed from the body, and cached
	t.droppedBytes = len(t.Message.Body)
	t.Message.Body = nil
}

// lacksBody reports whether the message can only be requeued or rejected.
func (t *task) lacksBody() bool { return t.droppedBytes > 0 }

// DroppedBytes is the size of the bodies that waiting retries have left to the broker.
func (s *Shards) DroppedBytes() (n int) {
	for _, engine := range s.engines {
		n += engine.scheduler.load().droppedBytes
	}
	return n
}

// takeDue removes the held tasks that are due. An outage postpones a retry that has no body before its requeue, because
// its next delivery would wait with the body.
func (in *intake) takeDue(now time.Time) (due []*heldTask) {
	for _, x := range in.held.takeDue(now) {
		// A last attempt waits after its delivery, where it can serve as a probe.
		isLast := x.next.RetryCount >= in.policy.MaxRetries
		mayPostpone := x.lacksBody() && in.outage.active && !x.next.IsEarly && !isLast
		if mayPostpone && !x.isPostponed {
			x.isPostponed = true
			x.due = in.postponedUntil(x, now)
			in.held.add(x)
			continue
		}

		if x.isPostponed && x.failure != nil {
			x.failure.isExpedited = true // its next delivery is not postponed again
		}
		due = append(due, x)
	}
	return due
}

// postponedUntil returns the end of a held retry's postponement, which must not reach the consumer timeout.
func (in *intake) postponedUntil(x *heldTask, now time.Time) time.Time {
	attemptsLeft := max(1, in.policy.MaxRetries+1-x.next.RetryCount)
	remainingHold := x.Received.Add(in.policy.MaxUnacked).Sub(now)
	return now.Add(min(in.outage.maxDelay()/time.Duration(attemptsLeft), remainingHold))
}

// endPostponements makes the retries due that [intake.takeDue] has postponed.
func (h *heldTasks) endPostponements(now time.Time) {
	if h.postponed == 0 {
		return
	}

	for _, x := range h.heap {
		if x.isPostponed {
			x.due = now
		}
	}
	heap.Init(&h.heap)
}
