package consumer

import (
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// scheduler lets several goroutines share an [intake], the state machine that decides which task (a delivery in
// progress) a worker handles next. After each change it wakes a worker, sets its one timer and resizes the session's
// prefetch window, as far as the new state requires.
type scheduler struct {
	clock    Clock
	activity activity
	// onDue continues with a task whose wait is over.
	onDue func(*task, Action)
	// onReview is called twice in each bufferTime, while the window may need a change. It is nil with a test's fake
	// clock, because the test would see the extra timer.
	onReview func()
	// takesTurns is [Options].TakesTurns.
	takesTurns bool

	mu sync.Mutex
	intake
	// workAvailable wakes idle workers. isWaking is true while a worker has been woken and has no task yet. That worker
	// wakes the next worker if there is more to do, so that a burst of short tasks does not wake them all.
	workAvailable sync.Cond
	idleWorkers   int
	isWaking      bool
	// started is true once there are workers. Until then the window stays as it began.
	started bool
	// closed is true once no further task can come.
	closed bool
	// copying counts the tasks of a sequenced topic whose copy awaits its confirm. Workers stay for their successors.
	copying int

	// The settling slice has each worker's last message, from the end of its handler until the worker asks for the next
	// task. A shutdown that times out names these messages.
	settling []redeliver.Stranded

	timerAt   time.Time
	stopTimer func() bool
	// isReviewScheduled is true while a call of onReview is scheduled.
	isReviewScheduled bool
	// callbackMu is held while onDue or onReview is called.
	callbackMu sync.Mutex

	// session is the current session, and wantedWindow is its prefetch window. resizeMu keeps the calls to the
	// transport in order.
	session      *session
	wantedWindow Window
	resizeMu     sync.Mutex
}

// change runs a transition of the intake.
func (q *scheduler) change(transition func(now time.Time)) {
	now := q.clock.Now()
	q.mu.Lock()
	transition(now)
	q.unlock(now)
}

// read calls f under the lock.
func (q *scheduler) read(f func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	f()
}

// unlock ends a transition: it updates the timer and the window, wakes a worker if needed, and releases q.mu.
func (q *scheduler) unlock(now time.Time) {
	q.setTimer(now)
	resize := false
	if q.isResizable && q.started && !q.stopping {
		w := q.window()
		resize, q.wantedWindow = w != q.wantedWindow, w
	}
	q.wakeAndUnlock(now)
	if resize {
		q.resize()
	}
}

// wakeAndUnlock ends a transition that has changed neither the time of the next timer event nor the window.
func (q *scheduler) wakeAndUnlock(now time.Time) {
	q.scheduleReview()
	wake := q.idleWorkers > 0 && !q.isWaking && q.mayStart(now)
	if wake {
		q.isWaking = true
		q.activity.add(1)
	}
	q.mu.Unlock()
	if wake && q.takesTurns {
		q.clock.AfterFunc(0, q.workAvailable.Signal)
	} else if wake {
		q.workAvailable.Signal()
	}
}

// isSteady reports whether tasks can be added and started without a change of the next event or the window.
func (q *scheduler) isSteady() bool {
	return q.startsImmediately() && !q.suspects.singleDelivery
}

func (q *scheduler) mayStart(now time.Time) bool {
	if q.stopping {
		return q.ready.len() > 0
	}
	from, at := q.planNext()
	return from != fromNone && !at.After(now)
}

func (q *scheduler) resize() {
	q.resizeMu.Lock()
	defer q.resizeMu.Unlock()
	q.mu.Lock()
	s, w := q.session, q.wantedWindow
	q.mu.Unlock()
	s.Resize(w)
}

// setTimer moves the timer to the intake's next event. q.mu is held.
func (q *scheduler) setTimer(now time.Time) {
	at := q.held.nextDue()
	if !q.startsImmediately() {
		at = q.nextEvent(now)
	}
	if q.closed {
		at = time.Time{}
	}
	if at.Equal(q.timerAt) {
		return
	}
	if q.stopTimer != nil {
		q.stopTimer()
	}
	q.timerAt, q.stopTimer = at, nil
	if !at.IsZero() {
		q.stopTimer = q.clock.AfterFunc(at.Sub(now), q.onTimer)
	}
}

func (q *scheduler) onTimer() {
	q.callbackMu.Lock()
	defer q.callbackMu.Unlock()
	var due []*heldTask
	now := q.clock.Now()
	q.mu.Lock()
	q.timerAt = time.Time{}
	if !q.closed {
		due = q.held.takeDue(now)
	}
	q.suspects.endExpiredTurn(now)
	q.unlock(now)
	for _, x := range due {
		q.onDue(x.task, x.next)
	}
}

// initialPrefetch returns the prefetch that a new session begins with.
func (q *scheduler) initialPrefetch() (prefetch int) {
	q.read(func() {
		prefetch = q.prefetch
		if q.isResizable {
			prefetch = q.window().Capacity
		}
	})
	return prefetch
}

// setSession makes s the session whose window is resized.
func (q *scheduler) setSession(s *session) {
	q.change(func(time.Time) {
		q.session, q.wantedWindow, q.countsHandBack = s, Window{}, q.policy.countsHandBack(s.Session)
		q.requeuesFreely = q.policy.requeuesFreely(s.Session)
	})
}

// push adds a task that is due for its handler.
func (q *scheduler) push(t *task) { q.change(func(now time.Time) { q.add(t, now) }) }

// pushNew is a faster push for the first deliveries of messages, which need no lookup in the history of failed
// messages.
func (q *scheduler) pushNew(tasks []*task) {
	q.mu.Lock()
	if q.isSteady() {
		for _, t := range tasks {
			t.queuedAt = t.Received
			q.ready.push(t)
		}
		q.wakeAndUnlock(tasks[0].Received)
		return
	}
	now := q.clock.Now()
	for _, t := range tasks {
		q.suspects.classify(t, &q.outage)
		q.add(t, now)
	}
	q.unlock(now)
}

// next waits for a worker's next task. It returns nil at the end of a shutdown.
func (q *scheduler) next(worker int) *task {
	now := q.clock.Now()
	q.mu.Lock()
	q.settling[worker].State = ""
	for {
		switch t := q.start(worker, now); {
		case t != nil && q.isSteady():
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
	now := q.clock.Now()
	q.mu.Lock()
	wasLogged, wasImmediate := q.outage.shouldLog, q.startsImmediately()
	q.settling[worker] = strandedOf(q.running[worker], "connection", now)
	q.finish(worker, o, now)
	isLogged := q.outage.shouldLog
	if wasImmediate && q.isSteady() && (!q.isResizable || q.window() == q.wantedWindow) {
		q.scheduleReview()
		q.mu.Unlock() // the worker itself takes the next task
		return false, false
	}
	q.unlock(now)
	return isLogged && !wasLogged, wasLogged && !isLogged
}

// finishSettled ends a worker's task that is settled, and starts its next task under the same lock, if one is ready.
func (q *scheduler) finishSettled(worker int, o *redeliver.Outcome) (next *task, outageEnded bool) {
	now := q.clock.Now()
	q.mu.Lock()
	wasLogged, wasImmediate := q.outage.shouldLog, q.startsImmediately()
	q.finish(worker, o, now)
	next, outageEnded = q.start(worker, now), wasLogged && !q.outage.shouldLog
	if wasImmediate && q.isSteady() && (!q.isResizable || q.window() == q.wantedWindow) {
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
func (q *scheduler) hold(t *task, a Action, limit int) (result holdResult) {
	q.change(func(now time.Time) {
		switch {
		case q.closed && q.endsWait(t, a, now):
			q.ready.push(t)
		case q.closed:
			result = holdClosed
		case t.session.hasEnded.Load():
			// hasEnded is set before the session's tasks are removed, so this check keeps a task from being added after
			// that.
			result = holdEnded
		case t.session.journal != nil && t.isLost():
			// Likewise, a delivery is marked as lost before the revoked tasks are removed.
			result = holdRevoked
		default:
			blocking := q.held.len()-q.held.blocking >= limit
			q.held.add(&heldTask{task: t, next: a, due: now.Add(a.Hold), blocksWorker: blocking})
			result = holdAccepted
			if blocking || q.isFull() {
				result = holdFull
			}
		}
	})
	return result
}

// countCopy adds to the copies that are awaited, if the topic is sequenced.
func (q *scheduler) countCopy(delta int) {
	if q.lanes == nil {
		return
	}
	isDone := false
	q.read(func() {
		q.copying += delta
		isDone = q.closed && q.copying == 0
	})
	if isDone {
		q.workAvailable.Broadcast()
	}
}

// close stops the timer of the held tasks, and lets the workers return once they have nothing to finish. It waits for a
// running call of onDue or onReview.
func (q *scheduler) close() {
	q.change(func(now time.Time) {
		q.closed = true
		q.endWaits(now)
	})
	q.workAvailable.Broadcast()
	q.callbackMu.Lock()
	defer q.callbackMu.Unlock()
}

// remove takes out a session's held tasks, and its tasks that wait for a worker. A task that waits for a worker stays
// if the function keep returns true for it.
func (q *scheduler) remove(s *session, keep func(*task, time.Time) bool) (queued []*task, waiting []*heldTask) {
	q.change(func(now time.Time) {
		queued = q.take(func(t *task) bool { return t.session == s && (keep == nil || !keep(t, now)) })
		waiting = q.held.take(func(t *task) bool { return t.session == s })
		q.suspects.endExpiredTurn(now)
	})
	return queued, waiting
}
