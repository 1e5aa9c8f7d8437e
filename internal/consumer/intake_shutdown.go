package consumer

import (
	"slices"
	"time"
)

// stop begins a shutdown. Tasks that would lose a retry by a requeue are still handled, if they can end in time.
func (in *intake) stop(now time.Time, finishIn, cancelIn time.Duration) {
	in.stopping, in.stoppedAt, in.finishBy, in.cancelAt = true, now, now.Add(finishIn), now.Add(cancelIn)
	if in.hasBoostLeft() {
		in.finishBy = in.cancelAt
	}

	waiting := slices.Concat(in.inherited.queue.all(), in.takeForShutdown(), in.postponed.tasks(), in.suspects.waiting)
	for _, t := range waiting {
		in.ready.push(t)
	}
	in.inherited = inheritedTasks{}
	in.postponed = heldTasks{}
	in.suspects.waiting = nil
	in.outage.state = noOutage
}

// runsInShutdown reports whether a shutdown handles a task instead of requeuing it.
func (in *intake) runsInShutdown(t *task, now time.Time) bool {
	if t.wasDeclined || t.waitsForKey {
		return false
	}
	if in.isLastDelivery(t) || in.runsBeforeHandover(t, now) {
		return true
	}
	expectedTime := max(0, in.handlerTime-in.batchWait)
	if in.policy.Polls() && t.Received.After(in.stoppedAt) {
		// A poll that was still open received the message during the shutdown, and so kept it from the other instances.
		// Handle it if it can start soon and finish before the handlers are cancelled.
		isStalled := in.busy >= in.workers && now.Sub(in.lastProgress) >= bufferTime
		return !isStalled && now.Add(expectedTime).Before(in.cancelAt) &&
			!in.paused && in.rateLimit.next.Sub(now) < bufferTime && !in.suspects.isolates(t)
	}
	inTime := in.hasMeasured && now.Add(2*expectedTime).Before(in.finishBy)
	return inTime && in.countsHandBack && t.retries() < in.policy.MaxRetries &&
		!in.paused && in.rateLimit.rate == 0 && !in.suspects.isolates(t)
}

// isLastDelivery reports whether the broker would dead-letter or drop a task's message after a requeue.
func (in *intake) isLastDelivery(t *task) bool {
	return t.IsWornOut || t.retries() >= in.lastRetryCount
}

// popForShutdown removes and returns a ready task that may still run during a shutdown, or nil. A last delivery runs
// even beyond its key's limit.
func (in *intake) popForShutdown(now time.Time) *task {
	mayStart := func(t *task) bool { return in.runsInShutdown(t, now) && (!in.keys.isFull(t) || in.isLastDelivery(t)) }
	if !in.ready.promote(mayStart) {
		return nil
	}
	t := in.ready.pop()
	if in.policy.isLastChance(t) {
		t.setRetries(in.policy.MaxRetries)
	}
	return t
}
