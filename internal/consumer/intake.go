package consumer

import (
	"math"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// intake decides which message a worker gets next, and how many the broker may deliver. It is a pure state machine: it
// has no lock, clock or goroutine, and [scheduler] drives it.
//
//	intake.go               the tasks, and their order
//	intake_inherited.go     reading past the retries that another instance has requeued
//	intake_keys.go          reading past the messages of a key that has no free slot
//	intake_window.go        how many deliveries the consumer wants
//	intake_shed.go          retries that wait without their messages
//	intake_return.go        when those retries go back to the broker
//	intake_slack.go         room for many more waiting messages in one resize
//	intake_boost.go         a larger window while workers wait for a distant broker
//	intake_outage.go        slowing down retries while nothing succeeds
//	intake_successes.go     telling steady successes from stray acks
//	intake_last_attempt.go  the longer wait of a last attempt in an outage
//	intake_suspects.go      isolating messages that may have crashed a process
//	intake_handover.go      finishing the messages of a sequenced topic that are near the delivery limit
//	intake_health.go        why messages do not flow
//	intake_history.go       what this process knows about messages that it has tried
//	intake_absences.go      the counts and due times that outlast a lost connection
//	intake_shutdown.go      the tasks that still run in a shutdown
type intake struct {
	policy *Policy
	// workers and prefetch come from the configuration.
	workers, prefetch int
	// isResizable is true if the transport applies changes of the prefetch window. isAdaptive is true if the
	// configuration does not fix the window's size.
	isResizable, isAdaptive bool
	// countsHandBack is true if a message spends a retry when it is requeued unhandled.
	countsHandBack bool
	// requeuesFreely is true if an unhandled requeue costs nothing, and lets another instance take the message.
	requeuesFreely bool
	// noPrefetch is Config.NoPrefetch. noBuffer is also true if the broker delays retries, where only an outage
	// prefetches messages.
	noPrefetch, noBuffer bool
	// batchWait is Config.Batch.Wait, the time that a batch waits to fill. The average handlerTime includes that wait.
	// A shutdown subtracts it from the average, because batches then start without waiting to fill.
	batchWait time.Duration
	// lanes has the messages that wait behind others of their key. It is nil unless the topic is sequenced.
	lanes *lanes

	// A waiting task (a delivery) is in one of the next six fields, or in suspects.waiting if it may have crashed a
	// process.
	//
	// ready tasks wait only for a worker.
	ready fifo
	// inherited tasks wait for a worker too, but let ready tasks overtake them.
	inherited inheritedTasks
	// keys has the tasks that wait for a slot of their key.
	keys keyLimit
	// postponed retries wait for the end of an outage.
	postponed heldTasks
	// held tasks wait for a delay.
	held heldTasks
	// shed retries wait for any of these without their messages.
	shed shedRetries
	// running has each worker's task, or nil. busy counts them.
	running []*task
	busy    int

	// lastWaitLimit is how long an outage may postpone a last attempt.
	lastWaitLimit time.Duration
	// nextReturnAt paces the requeues of shed retries in an outage.
	nextReturnAt time.Time

	allowance allowance
	outage    outage
	suspects  suspects
	history   history
	absences  absences
	wave      wave
	rateLimit pacer
	buffer    prefetchBuffer
	boost     boost
	// handlerTime and bodySize are moving averages. hasMeasured is false until a handler has returned.
	handlerTime time.Duration
	bodySize    int
	hasMeasured bool
	// lastProgress is when a handler was last called or returned.
	lastProgress time.Time

	paused bool
	// stopping is true during a shutdown. Workers then get only the tasks that would lose a retry if they were
	// requeued.
	stopping bool
	// finishBy is when a shutdown stops starting tasks. A task whose retry count has reached lastRetryCount starts even
	// after that, because the broker would dead-letter it after a requeue.
	finishBy       time.Time
	lastRetryCount int
	// stoppedAt is when the shutdown began, and cancelAt when it cancels the handlers.
	stoppedAt, cancelAt time.Time
}

func (in *intake) setPolicy(p *Policy) {
	in.policy, in.suspects.policy, in.lastRetryCount, in.suspects.nearLimitCount = p, p, math.MaxInt, 0
	in.lastWaitLimit = p.lastWaitLimit(in.outage.MaxDelay)
	if p.Counts == topology.CountsDeliveries && p.DeliveryLimit == 0 && !p.NeverGivesUp {
		// A message with this retry count is on its last delivery: the broker dead-letters it after a requeue.
		in.lastRetryCount = p.queueRetries
		// If the consumer publishes dead letters itself, the queue's limit has spare deliveries, so retries never bring
		// a message near it.
		if !p.PublishFinal {
			in.suspects.nearLimitCount = int64(max(2, p.queueRetries-1))
		}
	}
	// A low delivery limit ends a message before it has lost enough deliveries to be isolated twice.
	if last := p.NativeLimit - 1; last >= 0 && p.lostDeliveries(&Delivery{Count: last}) < suspectLosses {
		in.suspects.nearLimitCount = max(1, last)
	}
}

// add takes a task that is due for its handler.
func (in *intake) add(t *task, now time.Time) {
	in.updateSample(now)
	t.queuedAt = now
	switch {
	case in.stopping:
		in.ready.push(t)
	case t.isSuspect:
		in.suspects.add(t, now)
		if in.suspects.len() > in.prefetch {
			// One crash cannot affect more messages than were prefetched, so the high delivery counts must come from
			// retries. Stop suspecting the messages whose counts retries can explain.
			in.releaseRetriedSuspects(now)
		}
	case in.waitsForOutage(t):
		in.addInOutage(t, now)
	case t.isInherited && in.mayReadPast(t):
		in.addInherited(t)
	default:
		in.ready.push(t)
	}
}

// postpone postpones a retry.
func (in *intake) postpone(t *task) {
	in.postponed.add(&heldTask{task: t, due: in.postponementEnd(t)})
}

// postponementEnd returns how long a retry waits for an outage to end. The fewer attempts it has left, the longer it
// waits.
func (in *intake) postponementEnd(t *task) time.Time {
	attemptsLeft := max(1, in.policy.MaxRetries+1-t.retries())
	ordinaryEnd := t.queuedAt.Add(in.outage.maxDelay() / time.Duration(attemptsLeft))

	end := ordinaryEnd
	if in.isLastRetry(t) && in.waitsLong() {
		end = in.beginLastWait(t)
	}

	// A shutdown requeues the message, and the broker deletes it if its TTL has ended.
	switch deadline, isKnown := in.policy.ttlDeadline(t); {
	case deadline.IsZero():
		return end
	case isKnown:
		return earlier(end, deadline)
	default:
		return earlier(earlier(end, ordinaryEnd), deadline)
	}
}

// startsImmediately reports whether tasks start in order, as soon as a worker is free, so that no start needs a timer.
func (in *intake) startsImmediately() bool {
	isPostponing := in.outage.state == inOutage || in.postponed.len() > 0
	return !isPostponing && !in.stopping && in.rateLimit.rate == 0 && in.suspects.len() == 0
}

// turn says why a task gets a worker.
type turn uint8

const (
	turnNone turn = iota
	turnReady
	turnInherited
	turnSuspect
	// turnKey: the task has waited for a slot of its key.
	turnKey
	// turnProbe: a postponed retry tests whether an outage has ended.
	turnProbe
	// turnFreeProbe: a postponed last attempt tests that, and keeps waiting if it fails.
	turnFreeProbe
)

func (k turn) isProbe() bool { return k == turnProbe || k == turnFreeProbe }

// planNext returns whose turn is next, and its earliest start. A zero time is at once.
func (in *intake) planNext() (next turn, at time.Time) {
	switch {
	case in.paused || in.busy+in.held.blocking >= in.workers:
		return turnNone, at
	case in.isKeyTurn():
		next = turnKey
	case in.isInheritedTurn():
		next = turnInherited
	case in.ready.len() > 0:
		next = turnReady
	case in.postponed.len() > 0:
		next = turnProbe
		at = in.nextProbe()
	}

	// Pick a suspect if it is due, or if no other task can start sooner. But while the prefetch is lowered to 1 to
	// isolate a suspect, run the other tasks first: no more of them arrive, and a crash would raise their delivery
	// counts.
	if s := &in.suspects; len(s.waiting) > 0 && s.running == nil && !s.isYielding() && in.hasSuspectSlot() {
		isDue := !s.startAt.After(in.lastProgress) && (!in.isResizable || !s.wantsSingleDelivery())
		if next == turnNone || isDue || s.startAt.Before(at) {
			next = turnSuspect
			at = s.startAt
		}
	}
	return next, later(at, in.rateLimit.next)
}

// start returns the task for a free worker, or nil.
func (in *intake) start(worker int, now time.Time) *task {
	in.queueByKey(now)
	next, at := in.planNext()
	var t *task
	switch {
	case in.stopping:
		t = in.popForShutdown(now)
		next = turnReady
	case next == turnNone || at.After(now):
	case next == turnReady:
		t = in.ready.pop()
	case next == turnInherited:
		t = in.inherited.pop()
		in.inherited.running++
	case next == turnKey:
		t = in.keys.pop()
	case next == turnProbe:
		t, next = in.popPostponed(now)
		in.outage.paceProbes(now, in.handlerTime)
		if in.keys.isFull(t) {
			in.waitForKey(t, next, now)
			return in.start(worker, now)
		}
	default:
		t = in.suspects.start(in.keys.isFull)
	}
	if t == nil {
		return nil
	}

	in.keys.hadLastTurn = next == turnKey
	in.keys.countCall(t, 1, now)
	if next != turnKey { // a task from a key's queue has its turn already, and may be a probe
		t.turn = next
	}
	if t.turn.isProbe() {
		in.outage.probes++
	}

	t.startedAt = now
	t.isInherited = false
	t.isResumed = false

	in.inherited.hadLastTurn = next == turnInherited
	in.rateLimit.take(now)
	in.running[worker] = t
	in.busy++
	in.lastProgress = now
	return t
}

// finish notes the end of a worker's task. o is nil if the task has no outcome.
func (in *intake) finish(worker int, o *redeliver.Outcome, now time.Time) {
	in.updateSample(now)
	t := in.running[worker]
	in.running[worker], in.busy, in.lastProgress = nil, in.busy-1, now
	in.keys.countCall(t, -1, now)
	switch {
	case t == in.suspects.running:
		in.suspects.endTurn(now)
	case t.turn == turnInherited:
		in.inherited.running--
	case t.turn.isProbe():
		in.outage.finishProbe()
	}
	if o == nil {
		return
	}

	buffer := in.ordinaryBuffer()
	in.measure(now.Sub(t.startedAt), len(t.Message.Body))
	if in.boost.size == 0 && in.ordinaryBuffer() > buffer {
		in.boost.sample = newSample(now) // the ordinary buffer still grows, and may do
	}

	var firstFailedAt time.Time
	if o.Kind() != redeliver.OutcomeAck {
		firstFailedAt = in.recordAttempt(t, now)
	}
	if o.Kind() == redeliver.OutcomeRetry {
		in.releaseRetriedSuspects(now)
	}
	if in.policy.NeverGivesUp || in.stopping {
		return
	}

	before := in.outage.state
	in.outage.observe(t, *o, firstFailedAt, now)
	if in.outage.state != before {
		in.followOutage(now)
	}
}

// followOutage postpones or releases the waiting tasks after the outage's state has changed.
func (in *intake) followOutage(now time.Time) {
	if in.outage.state == inOutage {
		waits := in.waitsForOutage
		for _, t := range slices.Concat(in.ready.take(waits), in.inherited.take(waits), in.keys.take(waits)) {
			in.postpone(t)
		}
		return
	}

	in.shed.endPostponements(now)
	released := in.postponed.take(func(t *task) bool { return !in.waitsForOutage(t) })
	slices.SortStableFunc(released, func(a, b *heldTask) int { return a.due.Compare(b.due) })
	for _, x := range released {
		in.add(x.task, now)
	}
}

// waitsForOutage reports whether the outage's state postpones a task.
func (in *intake) waitsForOutage(t *task) bool {
	if in.outage.state == noOutage || t.isExpedited() || in.risksLastRetries(t) {
		return false
	}
	if in.outage.state == recovering {
		return in.isLastRetry(t)
	}

	// A first attempt runs unless it is also the last. So does a redelivery with a retry count of 1 that this process has
	// not tried, because its first delivery may have been lost before any handler saw it.
	maxRetries := in.policy.MaxRetries
	isFirst := t.retries() == 0 && maxRetries > 0
	mayBeFirst := t.retries() == 1 && maxRetries > 2 && t.Message.Redelivered && !t.wasAttempted
	return !isFirst && !mayBeFirst
}

// expediteRetries makes postponed retries ready if they were received before the given time. The consumer timeout would
// soon force a requeue that the broker counts, which spends a retry without an attempt. Retries near the delivery limit
// become ready for the same reason.
func (in *intake) expediteRetries(before time.Time) {
	limit := in.policy.NativeLimit
	isLate := func(t *task) bool {
		return in.countsHandBack && t.Received.Before(before) && t.retries() < in.policy.MaxRetries ||
			limit > 0 && t.Count > limit/2 && in.policy.lostDeliveries(&t.Delivery) > 0
	}
	for _, t := range in.take(func(t *task) bool { return !t.isSuspect && isLate(t) }) {
		in.ready.push(t)
	}
}

// take removes the tasks that wait for a worker and match.
func (in *intake) take(match func(*task) bool) []*task {
	taken := slices.Concat(in.ready.take(match), in.inherited.take(match), in.keys.take(match))
	for _, x := range in.postponed.take(match) {
		taken = append(taken, x.task)
	}
	return append(taken, extract(&in.suspects.waiting, match)...)
}

// takeRetries removes the matching tasks that wait for a worker or a retry.
func (in *intake) takeRetries(match func(*task) bool) endedWaits {
	taken := endedWaits{shed: in.shed.take(match)}
	for _, t := range in.take(match) {
		taken.whole = append(taken.whole, &heldTask{task: t, next: Action{Verb: VerbAgain, RetryCount: t.retries()}})
	}
	for _, x := range in.held.take(match) {
		if x.next.Fate.waits() {
			taken.whole = append(taken.whole, x)
		} else {
			in.held.add(x) // it has failed permanently
		}
	}
	return taken
}

// queued returns the tasks that wait for a worker.
func (in *intake) queued() []*task {
	return slices.Concat(
		in.ready.all(), in.inherited.queue.all(), in.keys.all(), in.postponed.tasks(), in.suspects.waiting)
}

// lastDeliveries counts the queued and running tasks that the broker would dead-letter after a requeue.
func (in *intake) lastDeliveries() (n int) {
	if in.lastRetryCount == math.MaxInt {
		return 0
	}
	for _, t := range append(in.queued(), in.running...) {
		if t != nil && t.retries() >= in.lastRetryCount {
			n++
		}
	}
	return n
}

// nextEvent returns when the state next changes by itself, or zero.
func (in *intake) nextEvent(now time.Time) time.Time {
	_, start := in.planNext()
	if !start.After(now) || in.stopping {
		start = time.Time{}
	}
	return firstOf(start, in.nextDue(), in.suspects.turnDeadline(), in.yieldDeadline())
}

// nextDue returns when a held task or a shed retry next ends its wait, or zero.
func (in *intake) nextDue() time.Time {
	return firstOf(in.held.nextDue(), in.nextReturn(), in.nextRefill())
}

// firstOf returns the earliest time that is not zero.
func firstOf(times ...time.Time) (at time.Time) {
	for _, next := range times {
		if at.IsZero() || !next.IsZero() && next.Before(at) {
			at = next
		}
	}
	return at
}

// pacer spaces events at a rate per second. A rate of 0 is no limit.
type pacer struct {
	rate float64
	next time.Time
}

// maxPacerLag is the largest lag that the pacer catches up on. Timers are too coarse for a high rate.
const maxPacerLag = 5 * time.Millisecond

func (p *pacer) take(now time.Time) {
	if p.rate == 0 {
		return
	}
	if now.Sub(p.next) > maxPacerLag {
		p.next = now
	}
	p.next = p.next.Add(time.Duration(min(float64(time.Second)/p.rate, float64(maxRequestedDelay))))
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
