package consumer

import (
	"cmp"
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// scheduler lets several goroutines share an [intake], the state machine that decides which task (a delivery in
// progress) a worker handles next. After each change it wakes a worker, sets its one timer and resizes the session's
// prefetch window, as far as the new state requires. Only the files scheduler*.go touch its fields.
type scheduler struct {
	clock    Clock
	activity activity
	// onDue continues with a task whose wait is over.
	onDue func(*task, Action)
	// onSurplus requeues a task that exceeds the window. It is nil with a test's fake clock, because the test would see
	// the timer of [scheduler.review].
	onSurplus func(*task)
	// onKeyBacklog follows each review while tasks wait for their keys.
	onKeyBacklog func()
	// takesTurns is [Options].TakesTurns.
	takesTurns bool
	// sharedPolicy is the intake's policy, for readers without the lock.
	sharedPolicy atomic.Pointer[Policy]
	// outcomes is nil without an action token.
	outcomes *retrying.Journal

	mu sync.Mutex
	in intake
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
	// reservedDeferrals counts the short deferrals that have capacity, and are not held yet.
	reservedDeferrals int

	// The settling slice has each worker's last message, from the end of its handler until the worker asks for the next
	// task. A shutdown that times out names these messages.
	settling []redeliver.Stranded

	timerAt   time.Time
	stopTimer func() bool
	// isReviewScheduled is true while a review is scheduled.
	isReviewScheduled bool
	// callbackMu is held while a timer or an operator has tasks that it took from the intake.
	callbackMu sync.Mutex

	// session is the current session, and wantedWindow is its prefetch window. resizeMu keeps the calls to the
	// transport in order.
	session      *session
	wantedWindow Window
	resizeMu     sync.Mutex
	// backlog is the session, if it knows its backlog.
	backlog BacklogReporter
	claim   claim
}

// reviewInterval is the time between two calls of [scheduler.review].
const reviewInterval = bufferTime / 2

var errSurplus = errors.New("every worker is busy, so another consumer may take the message")

func (c *Consumer) newScheduler(o Options, p *Policy) *scheduler {
	workers, isDefault := c.cfg.Workers, c.hasDefaultWindow
	resizable := !p.FixedWindow && !o.Dead && (!p.Sequenced || isDefault && p.StopKeepsOrder && !p.Partitioned)
	settling := make([]redeliver.Stranded, workers)
	q := &scheduler{clock: c.clock, activity: c.activity, onDue: c.perform, settling: settling, in: intake{
		workers: workers, prefetch: c.cfg.Prefetch, running: make([]*task, workers), batchWait: c.cfg.Batch.Wait,
		isResizable: resizable, isAdaptive: resizable && isDefault, lanes: c.lanes,
		noPrefetch: c.cfg.NoPrefetch, noBuffer: c.cfg.NoPrefetch || p.Strategy == topology.BrokerDelayed,
		outage:    outage{Outage: c.cfg.Outage, workers: workers, failedKeys: map[uint64]struct{}{}},
		suspects:  suspects{singleDelivery: resizable},
		rateLimit: pacer{rate: c.cfg.RateLimit},
	}}
	q.in.keys.keyQueues = keyQueues{
		limit: c.cfg.KeyLimit.Workers, calls: cmp.Or(o.keyCalls, newKeyCalls()), byKey: map[string]*keyQueue{},
	}
	q.usePolicy(p)
	q.onKeyBacklog = c.noteKeyStall
	q.outcomes = c.openJournal(o)
	if o.Clock == nil || o.TakesTurns {
		q.onSurplus = func(t *task) { c.requeue(t, errSurplus, 0) }
	}
	q.workAvailable.L, q.takesTurns = &q.mu, o.TakesTurns
	return q
}

// lock begins a transition of the intake, and returns its time. A method that only reads locks q.mu itself.
func (q *scheduler) lock() time.Time {
	now := q.clock.Now()
	q.mu.Lock()
	return now
}

// unlock ends a transition: it updates the timer and the window, wakes a worker if needed, and releases q.mu.
func (q *scheduler) unlock(now time.Time) {
	q.in.queueByKey(now)
	q.setTimer(now)
	resize := false
	if q.in.isResizable && q.started && !q.in.stopping {
		q.in.allowance = q.claim.allowance()
		w := q.in.window()
		q.claim.use(q.in.usage(w))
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
	return q.in.startsImmediately() && !q.in.suspects.singleDelivery && !q.in.isReadingAhead() && q.in.keys.limit == 0
}

func (q *scheduler) mayStart(now time.Time) bool {
	if q.in.stopping {
		return q.in.ready.len() > 0
	}
	next, at := q.in.planNext()
	return next != turnNone && !at.After(now)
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
	at := q.in.nextDue()
	if !q.in.startsImmediately() {
		at = q.in.nextEvent(now)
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
	var due endedWaits
	now := q.lock()
	q.timerAt = time.Time{}
	if !q.closed {
		due = q.in.takeDue(now)
	}
	q.in.suspects.endExpiredTurn(now)
	q.in.endExpiredYield(now)
	q.unlock(now)
	for x := range due.all {
		q.onDue(x.task, x.next)
	}
}

// initialPrefetch returns the prefetch that a new session begins with.
func (q *scheduler) initialPrefetch() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.in.isResizable {
		w := q.in.window()
		return w.Capacity - w.Boost
	}
	return q.in.prefetch
}

// setSession makes s the session whose window is resized. Its queue is assumed to match the manifest.
func (q *scheduler) setSession(s *session) {
	defer q.unlock(q.lock())
	q.in.absences.connectedAt = s.startedAt

	p := q.in.policy.asDeclared()
	q.usePolicy(p)
	q.session, q.wantedWindow = s, Window{}
	q.in.countsHandBack, q.in.requeuesFreely = p.countsHandBack(s.Session), p.requeuesFreely(s.Session)

	q.backlog, _ = s.Session.(BacklogReporter)
	hasReviews := q.onSurplus != nil
	isDefault := q.in.isAdaptive && !q.in.noBuffer && !p.Sequenced
	hasManyWorkers := q.in.workers > redeliver.DefaultWorkers
	q.in.boost = boost{isAllowed: q.backlog != nil && hasReviews && isDefault && hasManyWorkers}
	q.in.suspects.yieldUntil = time.Time{}
}

// currentPolicy takes no lock.
func (q *scheduler) currentPolicy() *Policy { return q.sharedPolicy.Load() }

// usePolicy is the only writer of the policy. q.mu is held.
func (q *scheduler) usePolicy(p *Policy) {
	q.in.setPolicy(p)
	q.sharedPolicy.Store(p)
}

// replacePolicy replaces the policy if it is old, or if old is nil. It reports whether it did.
func (q *scheduler) replacePolicy(old, p *Policy) bool {
	defer q.unlock(q.lock())
	if old != nil && old != q.in.policy {
		return false
	}
	q.usePolicy(p)
	return true
}

// markStarted notes that there are workers. The budget may be nil.
func (q *scheduler) markStarted(b *budget) {
	defer q.unlock(q.lock())
	q.started = true
	if b != nil && q.in.isAdaptive {
		q.claim.join(b)
	}
}

func (q *scheduler) setPaused(paused bool) {
	defer q.unlock(q.lock())
	q.in.paused = paused
}

// updateWindow resizes the window after a task has begun to wait in its lane. It reports whether the consumer is full.
func (q *scheduler) updateWindow() (isFull bool) {
	defer q.unlock(q.lock())
	return q.in.isFull()
}

// beginShutdown lets workers start only tasks that can end within finishIn. Handlers are cancelled after cancelIn.
func (q *scheduler) beginShutdown(finishIn, cancelIn time.Duration) {
	now := q.lock()
	defer q.unlock(now)
	q.in.stop(now, finishIn, cancelIn)
}

// scheduleReview sets the timer of the next review, if the prefetch window may have to shrink or the consumer has more
// messages than the window allows. A consumer also reviews whether other topics have freed memory, or need it.
// q.mu is held.
func (q *scheduler) scheduleReview() {
	if q.isReviewScheduled || q.onSurplus == nil || !q.started || q.in.stopping {
		return
	}
	mayShrink := q.in.isAdaptive && q.in.buffer != (prefetchBuffer{}) || q.in.wave.isArriving()
	mayGrow := q.in.allowance.isShared && q.in.isFull()
	mayRequeue := q.in.mayOffer() || q.in.surplus() > 0
	q.isReviewScheduled = mayShrink || mayGrow || mayRequeue || q.in.keys.count > 0 || q.in.keepsSharedMemory()
	if q.isReviewScheduled {
		q.clock.AfterFunc(reviewInterval, q.review)
	}
}

// review adapts the prefetch window to the recent handler calls, and requeues the messages that exceed it.
func (q *scheduler) review() {
	q.callbackMu.Lock()
	defer q.callbackMu.Unlock()
	var surplus []*task
	var offer endedWaits
	now := q.lock()
	q.isReviewScheduled = false
	hasKeyBacklog := q.in.keys.count > 0 && !q.in.stopping && !q.in.paused
	if !q.in.stopping {
		q.in.decayBuffer(now)
		q.in.shedForOthers()
		q.in.wave.endIfQuiet(now)
		surplus = q.in.takeSurplus(now)
		q.in.keys.updateAll()
		q.in.endKeyArrivals(now)
		offer = q.in.takeOffer(now)
		offer.whole = append(offer.whole, q.in.takeKeyOffer(now)...)
	}
	q.unlock(now)
	if hasKeyBacklog {
		q.onKeyBacklog()
	}
	for _, t := range surplus {
		q.onSurplus(t)
	}
	for x := range offer.all {
		q.onDue(x.task, x.next)
	}
}

// close stops the timer of the held tasks, and lets the workers return once they have nothing to finish. It waits for a
// running callback.
func (q *scheduler) close() {
	now := q.lock()
	q.closed = true
	q.claim.leave()
	q.in.endWaits(now)
	q.unlock(now)
	q.workAvailable.Broadcast()
	q.callbackMu.Lock()
	defer q.callbackMu.Unlock()
}
