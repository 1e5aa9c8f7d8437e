package consumer

import (
	"fmt"
	"time"
)

// Under Config.KeyLimit, a task whose key has no free slot leaves the line for a worker, and joins its key's queue. The
// window grows for it, so the consumer reads past one key's backlog and reaches the other keys' messages.

const (
	// While the consumer reads past waiting tasks, it requests one more message at a time for every readAheadDivisor of
	// them, up to maxReadAhead. That saves round trips under a long backlog.
	readAheadDivisor = 16
	maxReadAhead     = 64
	// offerFactor is how many instances like this one an offer of a key's tasks is meant to keep busy.
	offerFactor = 4
	// offerInterval is the time between two offers. If the broker can delay a requeue, an offer becomes due after
	// offerDelay: an idle instance on Redis polls, and needs that long to notice it.
	offerInterval, offerDelay = 2 * time.Second, 1500 * time.Millisecond
	// nearlyFull is the part of a limit from which the consumer counts as full. Each call that starts frees a place for
	// a moment.
	nearlyFull = 0.99
)

// keyLimit is the intake's state for Config.KeyLimit.
type keyLimit struct {
	keyQueues
	// hadLastTurn is true if the last task to start came from a key's queue.
	hadLastTurn bool
	// joinedAt is when a task last joined a queue. It is zero once none has for bufferTime.
	joinedAt time.Time
	// away counts the tasks of the last offer, less the redeliveries since.
	away      int
	offeredAt time.Time
}

// queueByKey moves tasks to their keys' queues, until the next ready task and the next inherited task can start. A
// paused consumer moves none, so that it reads no further.
func (in *intake) queueByKey(now time.Time) {
	if in.keys.limit == 0 || in.paused || in.stopping {
		return
	}

	for in.ready.len() > 0 && in.keys.mustWait(in.ready.first()) {
		in.waitForKey(in.ready.pop(), turnKey, now)
	}
	for in.inherited.len() > 0 && in.keys.mustWait(in.inherited.queue.first()) {
		in.waitForKey(in.inherited.pop(), turnKey, now)
	}
}

// waitForKey adds a task to its key's queue. The task starts later with the given turn.
func (in *intake) waitForKey(t *task, next turn, now time.Time) {
	if holder := t.session.holder; holder != nil {
		holder.Hold(&t.Delivery)
	}
	if retryStore := t.session.retryStore; retryStore != nil {
		retryStore.Wait(&t.Delivery, t.retries(), time.Time{}) // the message lets go of its fetch
	}

	t.turn = next
	t.blocksReading = in.isCostlyToHold(t)
	in.keys.joinedAt = now

	// A retry does not wait for the whole backlog, just as the broker delivers it before new messages.
	isRetry := t.wasAttempted || t.isExpedited()
	in.keys.push(t, isRetry || t.blocksReading || t.Message.Priority > 0)
}

// isCostlyToHold reports whether a shutdown or a crash would cost a task one of its last retries or deliveries. The
// window does not grow for such a task.
func (in *intake) isCostlyToHold(t *task) bool {
	hasFewRetries := in.policy.MaxRetries-t.retries() < spareRetries
	return in.countsHandBack && hasFewRetries || in.policy.lostDeliveries(&t.Delivery) > 0
}

// isKeyTurn reports whether a key's queue has the next task. These queues alternate with the other tasks.
func (in *intake) isKeyTurn() bool {
	if len(in.keys.turns) == 0 {
		return false
	}
	return !in.keys.hadLastTurn || in.ready.len()+in.inherited.len() == 0
}

// isReadingPastKeys reports whether the window is open for the messages behind those that wait for their keys.
func (in *intake) isReadingPastKeys() bool {
	return in.keys.count > 0 && in.keys.blocking == 0 && !in.noPrefetch
}

// keyReadAhead returns the capacity beyond the workers with which the consumer reads past waiting tasks.
func (in *intake) keyReadAhead() int {
	if in.keys.joinedAt.IsZero() {
		return in.workers
	}
	return max(in.workers, floorPowerOfTwo(min(in.keys.count/readAheadDivisor, maxReadAhead)))
}

// endKeyArrivals notes that the broker has had no more messages for the keys' queues.
func (in *intake) endKeyArrivals(now time.Time) {
	if now.Sub(in.keys.joinedAt) >= bufferTime {
		in.keys.joinedAt = time.Time{}
	}
}

// takeKeyOffer removes some tasks that wait long for their keys, to be requeued for an instance that has free slots.
// The broker returns the tasks that no other instance takes.
func (in *intake) takeKeyOffer(now time.Time) (offer []*heldTask) {
	k := &in.keys
	if !in.requeuesFreely || k.count == 0 || now.Sub(k.offeredAt) < offerInterval {
		return nil
	}

	budget := sampleOffer
	if in.paused {
		budget = k.count
	} else if k.away > 0 {
		budget = maxInheritedBatch
	}

	isOffered := map[*task]bool{}
	for _, q := range k.longestFirst() {
		n := min(in.offerSize(q, now), budget-len(isOffered))
		for _, t := range q.rest.all()[q.rest.len()-n:] {
			// Only this process may know a higher retry count.
			isOffered[t] = in.policy.RetryCount(&t.Delivery) >= t.retries()
		}
		q.started = 0
	}

	for _, t := range k.take(func(t *task) bool { return isOffered[t] }) {
		x := handBack(t, now)
		if in.policy.delaysRequeue() {
			x.next.After = offerDelay
		}
		offer = append(offer, x)
	}

	k.away = len(offer)
	k.offeredAt = now
	return offer
}

// offerSize returns how many of a key's tasks other instances could start before the next offer.
func (in *intake) offerSize(q *keyQueue, now time.Time) int {
	switch {
	case in.paused:
		return q.rest.len()
	case q.rest.len() == 0 || now.Sub(q.rest.first().queuedAt) < bufferTime:
		return 0
	default:
		return min(offerFactor*max(q.started, in.keys.limit), (q.rest.len()+1)/2)
	}
}

// takeForShutdown removes the waiting tasks that a shutdown treats as prefetched, and so may still handle. It requeues
// the others at once.
func (in *intake) takeForShutdown() []*task {
	isFirst := map[*task]bool{}
	for _, t := range in.keys.all()[:min(in.keys.count, in.prefetch)] {
		isFirst[t] = true
	}
	return in.keys.take(func(t *task) bool { return isFirst[t] || t.blocksReading })
}

// countHungKeys counts the keys with waiting tasks whose slots are all taken by calls that seem to hang.
func (in *intake) countHungKeys(now time.Time) (n int) {
	for key := range in.keys.byKey {
		calls := in.keys.calls.of(key)
		if calls.running >= in.keys.limit && now.Sub(calls.changedAt) > in.stuckLimit() {
			n++
		}
	}
	return n
}

// describeKeysFull says that tasks which wait for their keys fill the consumer, and what to do. It returns "" if they
// do not. It names no key, because probes show health without a token.
func (in *intake) describeKeysFull() string {
	if in.keys.count == 0 || !in.isAdaptive {
		return ""
	}

	waiting, bytes := in.waiting()
	limit, part := in.nearestLimit()
	isMostlyKeys := 2*in.waitingMemory(in.keys.count, in.keys.bytes) > in.waitingMemory(waiting, bytes)+in.shed.bytes
	if part < nearlyFull || !isMostlyKeys {
		return ""
	}
	return fmt.Sprintf("the consumer is full: %d messages wait for the workers of their keys, and the limit is %s; "+
		"new messages are delivered only as these finish; allow more workers for each key, add instances, "+
		"or give the key that the log names its own topic", in.keys.count, limit)
}

// describeKeyStall says why the consumer cannot read past the tasks that wait for their keys, or returns "".
func (in *intake) describeKeyStall() string {
	if text := in.describeKeysFull(); text != "" {
		return text
	}

	idleWorkers := in.workers - in.busy
	if idleWorkers == 0 || in.keys.count == 0 {
		return ""
	}
	if !in.isAdaptive && in.keys.count+in.busy >= in.prefetch {
		return fmt.Sprintf("messages that wait for the workers of their keys fill the prefetch of %d, so other keys "+
			"wait too; raise Prefetch, or leave Prefetch and MaxHeld unset", in.prefetch)
	}
	if in.isAdaptive && in.keys.blocking >= idleWorkers {
		return fmt.Sprintf("the consumer does not read past messages with fewer than %d retries left, because a "+
			"shutdown would cost them one, so other keys wait too; raise max_retries", spareRetries)
	}
	return ""
}
