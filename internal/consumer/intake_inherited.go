package consumer

import "time"

// On RabbitMQ, a consumer that stops requeues its waiting retries, and the queue delivers them before any new message.
// The next consumer inherits them: it cannot tell them from retries that are due, so it runs each of them once. But it
// reads past such a wave of redeliveries, and lets the messages behind it go first. Kafka has such waves too, if a
// commit cannot hold all due times.

const (
	// A wave begins when the redeliveries that are new to this process number more than waveLength. Any other delivery
	// halves that number. It is at most maxWaveLength, so that a few such deliveries end a wave.
	waveLength    = 16
	maxWaveLength = 4 * waveLength
	// While other tasks wait for a worker, inherited tasks get one worker in inheritedShare.
	inheritedShare = 4
	// spareRetries is how many retries an inherited task must have left, if the next handover would cost it one.
	spareRetries = 3
	// maxInheritedBatch bounds the inherited tasks that are requeued at once, and those that keep their messages while
	// memory is scarce.
	maxInheritedBatch = 256
	// sampleOffer is how many inherited tasks are requeued to find out whether another instance takes any.
	sampleOffer = 2
	// inheritedWait is how long the broker must keep the message of an inherited task, for that to be shed.
	inheritedWait = time.Hour
	// refillPause is the time in which requeued messages are expected to return.
	refillPause = 20 * time.Millisecond
)

// wave detects a long run of redeliveries.
type wave struct {
	length int
	// arrivedAt is the wave's latest delivery that the consumer reads past. It is zero unless a wave is arriving.
	arrivedAt time.Time
}

func (w *wave) isArriving() bool { return !w.arrivedAt.IsZero() }

// extend notes a redelivery, and reports whether it is part of a wave.
func (w *wave) extend() bool {
	w.length = min(w.length+1, maxWaveLength)
	return w.length > waveLength
}

// interrupt notes n deliveries that are no part of a wave.
func (w *wave) interrupt(n int) {
	w.length >>= n
	if w.length <= waveLength {
		w.arrivedAt = time.Time{}
	}
}

// endIfQuiet ends the arrival if the broker has had nothing more to deliver.
func (w *wave) endIfQuiet(now time.Time) {
	if now.Sub(w.arrivedAt) >= bufferTime {
		w.arrivedAt = time.Time{}
	}
}

// inheritedTasks are the tasks of a wave that wait for a worker with their messages. [shedRetries] has the others.
type inheritedTasks struct {
	queue fifo
	// bytes is the size of their bodies.
	bytes int

	// running counts the workers that have an inherited task. hadLastTurn is true if one was the last to start.
	running     int
	hadLastTurn bool

	// away counts the tasks that were requeued since the last offer, and have not returned.
	away int
	// refilledAt is when shed tasks were last requeued to get their messages.
	refilledAt time.Time
}

func (h *inheritedTasks) len() int { return h.queue.len() }

func (h *inheritedTasks) push(t *task) {
	h.queue.push(t)
	h.bytes += len(t.Message.Body)
}

func (h *inheritedTasks) pop() *task {
	t := h.queue.pop()
	h.bytes -= len(t.Message.Body)
	return t
}

// take removes the tasks that match.
func (h *inheritedTasks) take(match func(*task) bool) []*task {
	taken := h.queue.take(match)
	for _, t := range taken {
		h.bytes -= len(t.Message.Body)
	}
	return taken
}

// inheritedCount counts the inherited tasks that wait, with or without their messages.
func (in *intake) inheritedCount() int { return in.inherited.len() + in.shed.inheritedLen() }

// isReadingAhead reports whether the window is open for the messages behind a wave.
func (in *intake) isReadingAhead() bool { return in.wave.isArriving() || in.inheritedCount() > 0 }

// followsWaves reports whether retries may wait in a consumer and come back as a wave, which the window can grow for.
func (in *intake) followsWaves() bool {
	p := in.policy
	return in.isAdaptive && !in.noBuffer && p.DelayStep == 0 && !p.Sequenced && !p.NeverGivesUp
}

// noteWave decides whether a new delivery is inherited. absence is its record, or the zero value.
func (in *intake) noteWave(t *task, a absence, now time.Time) {
	if !in.followsWaves() {
		return
	}

	isInWave := false
	switch {
	case a.isInherited && a.cause == leftByRequeue:
		in.inherited.away--
		t.isInherited = true
	case a.cause == leftByLoss:
		isInWave = in.wave.extend()
		t.isInherited = a.isInherited
	case t.Message.Redelivered && !t.wasAttempted:
		isInWave = in.wave.extend()
		t.isInherited = isInWave
	default:
		in.wave.interrupt(1)
	}

	if isInWave && (t.isResumed || in.mayReadPast(t)) {
		in.wave.arrivedAt = now
	}
}

// mayReadPast reports whether other messages may overtake an inherited task.
func (in *intake) mayReadPast(t *task) bool {
	switch {
	case in.paused, t.isExpedited():
		return false
	case in.batchWait > 0:
		return false // a batch of failing retries would fail the new messages in it
	case t.Message.Priority > 0:
		return false // the messages behind it may have a lower one
	case in.policy.lostDeliveries(&t.Delivery) > 0:
		return false // the next crash would count against all that was read
	case in.readsAheadFreely():
		return true
	}

	// The task cannot leave without a count. So an idle instance cannot take it, and it must run before the consumer
	// timeout.
	isQuick := in.hasMeasured && in.handlerTime < bufferTime
	work := time.Duration(in.inherited.len()) * in.handlerTime / time.Duration(in.workers)
	return isQuick && work < in.policy.MaxUnacked/inheritedShare && !in.risksLastRetries(t)
}

// readsAheadFreely reports whether an inherited task costs nothing while it waits: a requeue is not counted, and no
// idle instance misses the task. On Kafka, no other instance could take it.
func (in *intake) readsAheadFreely() bool { return in.requeuesFreely || in.policy.Partitioned }

// risksLastRetries reports whether the next handover would cost an inherited task one of its last retries. A last
// attempt has none to lose.
func (in *intake) risksLastRetries(t *task) bool {
	left := in.policy.MaxRetries - t.retries()
	return t.isInherited && in.countsHandBack && left > 0 && left < spareRetries
}

// addInherited takes an inherited task. If there is no room for its message, it is shed. That needs a requeue without a
// count.
func (in *intake) addInherited(t *task) {
	lacksRoom := in.inherited.len() >= in.inheritedBatch() && in.isScarce(100)
	mayShed := in.readsAheadFreely() && in.mayShed(t)
	if lacksRoom && mayShed && in.release(t, t.Received.Add(min(in.policy.MaxUnacked, inheritedWait))) {
		in.shed.add(newShedRetry(handBack(t, t.queuedAt), shedInherited))
		return
	}
	in.inherited.push(t)
}

// handBack returns a wait that ends with a requeue which is no retry.
func handBack(t *task, due time.Time) *heldTask {
	return &heldTask{task: t, due: due, next: Action{Fate: FateHopped, Verb: VerbHandBack, RetryCount: t.retries()}}
}

// inheritedBatch returns how many inherited tasks keep their messages even if memory is scarce.
func (in *intake) inheritedBatch() int {
	fitting := in.allowance.keptBytes() / 4 / (taskBytes + in.boost.arrivalSize)
	return max(in.workers, min(fitting, maxInheritedBatch))
}

// isInheritedTurn reports whether an inherited task starts before the first ready task.
func (in *intake) isInheritedTurn() bool {
	h := &in.inherited
	if h.len() == 0 || in.ready.len() == 0 {
		return h.len() > 0
	}

	isBelowShare := h.running < max(1, in.workers/inheritedShare)
	return isBelowShare && !h.hadLastTurn && in.ready.first().Message.Priority == 0
}

// nextRefill returns when shed inherited tasks are next requeued to get their messages, or zero.
func (in *intake) nextRefill() time.Time {
	if in.shed.inheritedLen() == 0 || in.inherited.len() > in.inheritedBatch()/2 {
		return time.Time{}
	}
	if in.outage.state == inOutage {
		return in.inherited.refilledAt.Add(maxReturnPause) // most of them return only to be postponed
	}
	return in.inherited.refilledAt.Add(refillPause)
}

// takeRefill removes the shed inherited tasks that the workers need next.
func (in *intake) takeRefill(now time.Time) []*shedRetry {
	if at := in.nextRefill(); at.IsZero() || at.After(now) {
		return nil
	}

	refill := in.shed.popInherited(in.inheritedBatch() - in.inherited.len())
	in.inherited.away += len(refill)
	in.inherited.refilledAt = now
	return refill
}

// mayOffer reports whether another instance could take inherited tasks.
func (in *intake) mayOffer() bool { return in.requeuesFreely && in.inheritedCount() > 0 }

// takeOffer removes some inherited tasks, to be requeued for an instance that has idle workers. The broker returns the
// tasks that no other instance takes.
func (in *intake) takeOffer(now time.Time) endedWaits {
	if !in.mayOffer() {
		return endedWaits{}
	}

	n := sampleOffer
	if in.paused {
		n = in.inheritedCount()
	} else if in.inherited.away > 0 {
		// Offer enough for two instances like this one, until the next review.
		rounds := max(1, int(reviewInterval/max(in.handlerTime, time.Millisecond)))
		n = min(2*in.workers*rounds, max(2*in.workers, in.inheritedBatch()))
	}

	offer := endedWaits{shed: in.shed.popInherited(n)}
	keep := in.inherited.len() - (n - offer.len())
	isOffered := func(*task) bool {
		keep--
		return keep < 0
	}
	for _, t := range in.inherited.take(isOffered) {
		offer.whole = append(offer.whole, handBack(t, now))
	}

	in.inherited.away = offer.len()
	return offer
}
