package consumer

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// push adds a task that is due for its handler. It reports whether others may overtake it in a full consumer.
func (q *scheduler) push(t *task) (isFull bool) {
	now := q.lock()
	defer q.unlock(now)

	yielding := func() int { return q.in.postponed.len() + q.in.inherited.len() + q.in.shed.len() }
	before := yielding()
	q.in.add(t, now)

	isFull = yielding() > before && q.in.isFull()
	q.in.outage.wasFull = q.in.outage.wasFull || isFull
	return isFull
}

// pushDeclined adds a task again that its handler did not attempt.
func (q *scheduler) pushDeclined(t *task) {
	now := q.lock()
	defer q.unlock(now)
	t.wasDeclined = q.in.stopping
	q.in.add(t, now)
}

// pushNew is a faster push for the first deliveries of messages, which need no lookup in the history of failed
// messages.
func (q *scheduler) pushNew(tasks []*task) {
	now := q.lock()

	hasBoostEnded := false
	for _, t := range tasks {
		hasBoostEnded = q.in.noteArrival(t) || hasBoostEnded
	}

	wasSteady := q.isSteady()
	q.in.wave.interrupt(len(tasks))

	if wasSteady && !hasBoostEnded {
		q.in.updateSample(now)
		for _, t := range tasks {
			t.queuedAt = t.Received
			q.in.ready.push(t)
		}
		q.wakeAndUnlock(tasks[0].Received)
		return
	}

	for _, t := range tasks {
		q.in.suspects.classify(t, &q.in.outage)
		q.in.add(t, now)
	}
	q.unlock(now)
}

// next waits for a worker's next task. It returns nil at the end of a shutdown.
func (q *scheduler) next(worker int) *task {
	now := q.lock()
	q.settling[worker].State = ""
	for {
		wasSteady := q.isSteady()
		switch t := q.in.start(worker, now); {
		case t != nil && wasSteady:
			q.wakeAndUnlock(now)
			return t
		case t != nil || q.closed && q.copying == 0:
			q.unlock(now)
			return t
		}
		q.setTimer(now)
		q.idleWorkers++
		q.activity.add(-1)
		q.workAvailable.Wait()
		q.idleWorkers--
		q.isWaking, now = false, q.clock.Now()
	}
}

// finishTask ends a worker's task. It reports whether the beginning or the end of an outage is to be logged.
func (q *scheduler) finishTask(worker int, o *redeliver.Outcome) (outageBegan, outageEnded bool) {
	now := q.lock()
	wasLogged, wasImmediate := q.in.outage.shouldLog, q.in.startsImmediately()
	q.settling[worker] = strandedOf(q.in.running[worker], "connection", now)
	q.in.finish(worker, o, now)
	q.in.adaptBoost(now, q.backlog)
	isLogged := q.in.outage.shouldLog
	if wasImmediate && q.isSteady() && (!q.in.isResizable || q.in.window() == q.wantedWindow) {
		q.scheduleReview()
		q.mu.Unlock() // the worker itself takes the next task
		return false, false
	}
	q.unlock(now)
	return isLogged && !wasLogged, wasLogged && !isLogged
}

// finishSettled ends a worker's task that is settled, and starts its next task under the same lock, if one is ready.
func (q *scheduler) finishSettled(worker int, o *redeliver.Outcome) (next *task, outageEnded bool) {
	now := q.lock()
	wasLogged, wasImmediate := q.in.outage.shouldLog, q.in.startsImmediately()
	q.in.finish(worker, o, now)
	q.in.adaptBoost(now, q.backlog)
	next, outageEnded = q.in.start(worker, now), wasLogged && !q.in.outage.shouldLog
	if wasImmediate && q.isSteady() && (!q.in.isResizable || q.in.window() == q.wantedWindow) {
		q.wakeAndUnlock(now)
	} else {
		q.unlock(now)
	}
	return next, outageEnded
}

// holdResult is the result of [scheduler.hold].
type holdResult uint8

const (
	holdAccepted holdResult = iota
	// holdFull: the task waits, although the limit of waiting messages is reached.
	holdFull
	// holdClosed: a shutdown has begun.
	holdClosed
	// holdEnded: the task's session has ended.
	holdEnded
	// holdRevoked: the task's delivery is lost.
	holdRevoked
)

// hold keeps a task until its action is due. If limit tasks are already held, the task counts as a busy worker.
func (q *scheduler) hold(t *task, a Action, limit int) holdResult {
	now := q.lock()
	defer q.unlock(now)
	switch {
	case q.closed && q.in.endsWait(t, a, now):
		q.in.ready.push(t)
		return holdAccepted
	case q.closed:
		return holdClosed
	case t.session.hasEnded.Load():
		// hasEnded is set before the session's tasks are removed, so this check keeps a task from being added after that.
		return holdEnded
	case t.session.retryStore != nil && t.isLost():
		// Likewise, a delivery is marked as lost before the revoked tasks are removed.
		return holdRevoked
	}
	blocking := q.in.held.len()-q.in.held.blocking >= limit
	q.in.hold(&heldTask{task: t, next: a, due: now.Add(a.Hold), blocksWorker: blocking})
	if blocking || q.in.isFull() {
		q.in.outage.wasFull = true
		return holdFull
	}
	return holdAccepted
}

// reserveDeferral reserves capacity for a short deferral, if there is any. Call endReservation once the task is held.
func (q *scheduler) reserveDeferral(maxHeld int) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.in.hasDeferralCapacity(q.reservedDeferrals, maxHeld) {
		return false
	}
	q.reservedDeferrals++
	return true
}

func (q *scheduler) endReservation() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.reservedDeferrals--
}

// countCopy adds to the copies that are awaited, if the topic is sequenced.
func (q *scheduler) countCopy(delta int) {
	if q.in.lanes == nil {
		return
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.copying += delta; q.closed && q.copying == 0 {
		q.workAvailable.Broadcast()
	}
}

// remove takes out the matching tasks that are held or wait for a worker. If keepsFinishing is true, the tasks stay
// that a shutdown still handles.
func (q *scheduler) remove(match func(*task) bool, keepsFinishing bool) (queued []*task, held endedWaits) {
	now := q.lock()
	defer q.unlock(now)
	queued = q.in.take(func(t *task) bool { return match(t) && (!keepsFinishing || !q.in.runsInShutdown(t, now)) })
	q.in.suspects.endExpiredTurn(now)
	return queued, endedWaits{whole: q.in.held.take(match), shed: q.in.shed.take(match)}
}

// removeRetries takes out the matching tasks that are held or postponed with their messages.
func (q *scheduler) removeRetries(match func(*task) bool) []*heldTask {
	defer q.unlock(q.lock())
	return append(q.in.held.take(match), q.in.postponed.take(match)...)
}

// removeLate takes out the matching tasks that wait for a worker, and expedites the retries that are nearly late.
func (q *scheduler) removeLate(isLate func(*task) bool) []*task {
	now := q.lock()
	defer q.unlock(now)
	late := q.in.take(isLate)
	q.in.expediteRetries(now.Add(-q.in.policy.MaxUnacked * 3 / 4))
	return late
}

// endLateWaits requeues the matching shed retries, which an outage or busy workers have kept for too long.
func (q *scheduler) endLateWaits(isLate func(*task) bool) {
	q.callbackMu.Lock()
	defer q.callbackMu.Unlock()

	var late endedWaits
	now := q.lock()
	if !q.closed && (q.in.outage.state == inOutage || q.in.shed.inheritedLen() > 0) {
		late.shed = q.in.shed.take(isLate)
	}
	for _, r := range late.shed {
		q.in.prepareReturn(r)
	}
	q.unlock(now)

	for x := range late.all {
		q.onDue(x.task, x.next)
	}
}

// endWaitsOf passes the matching tasks that no worker has to onEnd. Like the end of a wait, it does not overlap a
// shutdown: it returns false if one has begun.
func (q *scheduler) endWaitsOf(match func(*task) bool, onEnd func(*heldTask)) bool {
	q.callbackMu.Lock()
	defer q.callbackMu.Unlock()
	var taken endedWaits
	now := q.lock()
	isOpen := !q.in.stopping && !q.closed
	if isOpen {
		taken = q.in.takeRetries(match)
	}
	q.unlock(now)
	for x := range taken.all {
		onEnd(x)
	}
	return isOpen
}

// recall is [intake.recall].
func (q *scheduler) recall(t *task) (saved historyRecord, isIsolated bool) {
	now := q.lock()
	defer q.unlock(now)
	saved = q.in.recall(t, now)
	return saved, q.in.suspects.isolates(t)
}

// saveRetry keeps the retry count and the rest of the wait of a task that the consumer timeout forces back to the
// broker.
func (q *scheduler) saveRetry(t *task, retries int, waitLeft time.Duration) {
	now := q.lock()
	defer q.unlock(now)
	q.in.history.saveRetry(t, retries, now.Add(waitLeft))
}

// recordLoss records a task whose delivery is lost. The action next, which may be zero, was to follow after holdLeft.
func (q *scheduler) recordLoss(t *task, next Action, holdLeft time.Duration) {
	now := q.lock()
	defer q.mu.Unlock()
	q.in.recordLoss(t, next, now.Add(holdLeft), now)
}

// recordRequeue records a task that is about to be requeued, if its next delivery needs that.
func (q *scheduler) recordRequeue(t *task, next Action) {
	endsWait := next.Fate == FateHopped && next.Verb == VerbHandBack
	if t.excused == 0 && !t.isInherited && !endsWait {
		return
	}

	now := q.lock()
	defer q.mu.Unlock()
	q.in.recordRequeue(t, next, now)
}

// removeLost takes out the waiting tasks of a session that has ended. It records them and the running ones, whose
// messages can return before their handlers do.
func (q *scheduler) removeLost(s *session) (queued []*task, held endedWaits) {
	queued, held = q.remove(s.owns, false)

	now := q.lock()
	defer q.mu.Unlock()
	for _, t := range slices.Concat(queued, q.in.running) {
		if t != nil && s.owns(t) {
			q.in.recordLoss(t, Action{}, now, now)
		}
	}
	for x := range held.all {
		q.in.recordLoss(x.task, x.next, x.due, now)
	}
	return queued, held
}

func (q *scheduler) recordHangs(hangs []hungCall) {
	defer q.unlock(q.lock())
	for _, h := range hangs {
		q.in.recordHang(h)
	}
}
