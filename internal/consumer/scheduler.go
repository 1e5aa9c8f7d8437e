package consumer

import (
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// scheduler drives an [intake] from several goroutines. After each change it wakes a worker, sets its one timer and
// resizes the session's window, as far as the new state requires.
type scheduler struct {
	clock    Clock
	activity activity
	// due continues with a task whose wait is over.
	due func(*task, Action)
	// onReview is called twice in each bufferTime, while the window may need a change. It is nil on a clock that a test
	// moves, because such a test would see the timer.
	onReview func()

	mu sync.Mutex
	intake
	// work wakes idle workers. waking is true while one has been woken and has no task yet. It wakes the next one if
	// there is more to do, so that a burst of short tasks does not wake them all.
	work   sync.Cond
	idle   int
	waking bool
	// started is true once there are workers. Until then the window stays as it began.
	started bool
	// closed is true once no further task can come.
	closed bool

	// settling has each worker's last message, from the end of its handler until the worker asks for the next.
	settling []redeliver.Stranded

	timerAt   time.Time
	stopTimer func() bool
	// reviewing is true while a call of onReview is scheduled.
	reviewing bool
	// firing is held while due or onReview is called.
	firing sync.Mutex

	// session is the current one, and wanted its window. resizing keeps the calls to the transport in order.
	session  *session
	wanted   Window
	resizing sync.Mutex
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

// unlock ends a transition.
func (q *scheduler) unlock(now time.Time) {
	q.setTimer(now)
	resize := false
	if q.resizable && q.started && !q.stopping {
		w := q.window()
		resize, q.wanted = w != q.wanted, w
	}
	q.wakeAndUnlock(now)
	if resize {
		q.resize()
	}
}

// wakeAndUnlock ends a transition that has changed neither the next event nor the window.
func (q *scheduler) wakeAndUnlock(now time.Time) {
	q.scheduleReview()
	wake := q.idle > 0 && !q.waking && q.mayStart(now)
	if wake {
		q.waking = true
		q.activity.add(1)
	}
	q.mu.Unlock()
	if wake {
		q.work.Signal()
	}
}

// isSteady reports whether tasks can be added and started without a change of the next event or the window.
func (q *scheduler) isSteady() bool {
	return q.isPlain() && !q.suspects.narrow
}

func (q *scheduler) mayStart(now time.Time) bool {
	if q.stopping {
		return q.ready.len() > 0
	}
	from, at := q.plan()
	return from != fromNone && !at.After(now)
}

func (q *scheduler) resize() {
	q.resizing.Lock()
	defer q.resizing.Unlock()
	q.mu.Lock()
	s, w := q.session, q.wanted
	q.mu.Unlock()
	s.Resize(w)
}

// setTimer moves the timer to the intake's next event. q.mu is held.
func (q *scheduler) setTimer(now time.Time) {
	at := q.held.next()
	if !q.isPlain() {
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
		q.stopTimer = q.clock.AfterFunc(at.Sub(now), q.fire)
	}
}

func (q *scheduler) fire() {
	q.firing.Lock()
	defer q.firing.Unlock()
	var due []*held
	now := q.clock.Now()
	q.mu.Lock()
	q.timerAt = time.Time{}
	if !q.closed {
		due = q.held.takeDue(now)
	}
	q.suspects.release(now)
	q.unlock(now)
	for _, x := range due {
		q.due(x.task, x.next)
	}
}

// firstPrefetch returns the prefetch that a new session begins with.
func (q *scheduler) firstPrefetch() (prefetch int) {
	q.read(func() {
		prefetch = q.prefetch
		if q.resizable {
			prefetch = q.window().Places
		}
	})
	return prefetch
}

// follow makes s the session whose window is resized.
func (q *scheduler) follow(s *session) {
	q.change(func(time.Time) {
		q.session, q.wanted, q.countsHandBack = s, Window{}, q.policy.countsHandBack(s.Session)
		q.requeuesFreely = q.policy.requeuesFreely(s.Session)
	})
}

// push adds a task that is due for its handler.
func (q *scheduler) push(t *task) { q.change(func(now time.Time) { q.add(t, now) }) }

// pushNew is [intake.recognize] and push for the first delivery of a message.
func (q *scheduler) pushNew(t *task) {
	q.mu.Lock()
	if q.isSteady() {
		t.queued = t.Received
		q.ready.push(t)
		q.wakeAndUnlock(t.Received)
		return
	}
	now := q.clock.Now()
	q.suspects.judge(t, &q.outage)
	q.add(t, now)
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
		case t != nil || q.closed:
			q.unlock(now)
			return t
		}
		q.setTimer(now)
		q.idle++
		q.activity.add(-1)
		q.work.Wait()
		q.idle--
		q.waking, now = false, q.clock.Now()
	}
}

// done ends a worker's task. It reports whether the beginning or the end of an outage is to be logged.
func (q *scheduler) done(worker int, o *redeliver.Outcome) (began, ended bool) {
	now := q.clock.Now()
	q.mu.Lock()
	was, wasPlain := q.outage.logged, q.isPlain()
	q.settling[worker] = strandedOf(q.running[worker], "connection", now)
	q.finish(worker, o, now)
	is := q.outage.logged
	if wasPlain && q.isSteady() && (!q.resizable || q.window() == q.wanted) {
		q.scheduleReview()
		q.mu.Unlock() // the worker itself takes the next task
		return false, false
	}
	q.unlock(now)
	return is && !was, was && !is
}

// holdResult is the result of [scheduler.hold].
type holdResult uint8

const (
	holdTaken holdResult = iota
	// holdFull: the task waits, although the limit of waiting messages is reached.
	holdFull
	// holdClosed: a shutdown has begun.
	holdClosed
	// holdEnded: the task's session has ended.
	holdEnded
	// holdRevoked: the task's delivery is lost.
	holdRevoked
)

// hold keeps a task until its action is due. Beyond limit tasks, it takes the place of a worker.
func (q *scheduler) hold(t *task, a Action, limit int) (result holdResult) {
	q.change(func(now time.Time) {
		switch {
		case q.closed:
			result = holdClosed
		case t.session.dead.Load(): // it is set before the session's tasks are removed, so none slips in after that
			result = holdEnded
		case t.session.journal != nil && t.lost(): // the same for a revoked one
			result = holdRevoked
		default:
			blocking := q.held.len()-q.held.blocking >= limit
			q.held.add(&held{task: t, next: a, due: now.Add(a.Hold), blocking: blocking})
			result = holdTaken
			if blocking || q.isFull() {
				result = holdFull
			}
		}
	})
	return result
}

// close ends the waits, and lets the workers return once they have nothing to finish.
func (q *scheduler) close() {
	q.change(func(time.Time) { q.closed = true })
	q.work.Broadcast()
	q.firing.Lock()
	defer q.firing.Unlock()
}

// remove takes out a session's held tasks, and those that wait for a worker unless keep says otherwise.
func (q *scheduler) remove(s *session, keep func(*task, time.Time) bool) (queued []*task, waiting []*held) {
	q.change(func(now time.Time) {
		queued = q.take(func(t *task) bool { return t.session == s && (keep == nil || !keep(t, now)) })
		waiting = q.held.take(func(t *task) bool { return t.session == s })
		q.suspects.release(now)
	})
	return queued, waiting
}
