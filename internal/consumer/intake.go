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
//	intake.go           the tasks, and their order
//	intake_window.go    how many deliveries the consumer wants
//	intake_outage.go    slowing down retries while nothing succeeds
//	intake_suspects.go  isolating messages that may have crashed a process
//	intake_history.go   what this process knows about messages that it has requeued or lost
type intake struct {
	policy *Policy
	// workers and prefetch are the configuration's.
	workers, prefetch int
	// resizable is true if the transport follows the window. adapts is true if the configuration leaves its size open.
	resizable, adapts bool
	// countsHandBack is true if a message spends a retry when it is requeued unhandled.
	countsHandBack bool
	// requeuesFreely is true if an unhandled requeue costs nothing, and lets another instance take the message.
	requeuesFreely bool
	// noPrefetch is the configuration's.
	noPrefetch bool
	// batchWait is the configuration's. handlerTime includes it, but a shutdown does not wait.
	batchWait time.Duration
	// lanes has the messages that wait behind others of their key. It is nil unless the topic is sequenced.
	lanes *lanes

	// A waiting task is in one of these fields, or in suspects.waiting. overtaken has the retries that are postponed
	// during an outage, so that new messages overtake them.
	ready     fifo
	overtaken holds
	held      holds
	// running has each worker's task, or nil. busy counts them.
	running []*task
	busy    int

	outage   outage
	suspects suspects
	history  history
	limit    pacer
	buffer   buffer
	// handlerTime and bodySize are moving averages. measured is false until a handler has returned.
	handlerTime time.Duration
	bodySize    int
	measured    bool
	// moved is when a handler was last called or returned.
	moved time.Time

	paused bool
	// stopping is true during a shutdown. Workers then get only the tasks that a requeue would cost a retry.
	stopping bool
	// finishBy is when a shutdown stops starting tasks. A task whose retry count has reached lastDelivery starts even
	// after that.
	finishBy     time.Time
	lastDelivery int
	// stoppedAt is when the shutdown began, and cancelAt when it cancels the handlers.
	stoppedAt, cancelAt time.Time
}

// setPolicy sets the policy. allowed is the number of retries that the queue allows.
func (in *intake) setPolicy(p *Policy, allowed int) {
	in.policy, in.suspects.policy, in.lastDelivery = p, p, math.MaxInt
	if p.Counts == topology.CountsDeliveries && p.DeliveryLimit == 0 && !p.NeverGivesUp {
		in.lastDelivery = allowed // the broker dead-letters the next one
		if !p.PublishFinal {      // else the queue has spare deliveries
			in.suspects.lastFrom = int64(max(2, allowed-1))
		}
	}
}

// add takes a task that is due for its handler.
func (in *intake) add(t *task, now time.Time) {
	t.queued = now
	switch {
	case in.stopping:
		in.ready.push(t)
	case t.suspect:
		in.suspects.add(t, now)
		if in.suspects.len() > in.prefetch { // one crash cannot affect that many messages
			in.clearExplained(now)
		}
	case in.outage.active && !in.runsInOutage(t):
		in.overtake(t)
	default:
		in.ready.push(t)
	}
}

// overtake postpones a retry. The fewer attempts it has left, the longer it waits for the outage to end.
func (in *intake) overtake(t *task) {
	left := max(1, in.policy.MaxRetries+1-t.retries())
	in.overtaken.add(&held{task: t, due: t.queued.Add(in.outage.MaxDelay / time.Duration(left))})
}

// isPlain reports whether tasks start in order, as soon as a worker is free. The time does not matter then.
func (in *intake) isPlain() bool {
	return !in.outage.active && !in.stopping && in.limit.rate == 0 && in.suspects.len() == 0
}

// source is where the next task comes from.
type source uint8

const (
	fromNone source = iota
	fromReady
	fromOvertaken
	fromSuspects
)

// plan returns where the next task comes from, and its earliest start. A zero time is at once.
func (in *intake) plan() (from source, at time.Time) {
	if in.paused || in.busy+in.held.blocking >= in.workers {
		return fromNone, at
	}
	if in.ready.len() > 0 {
		from = fromReady
	} else if in.overtaken.len() > 0 {
		from, at = fromOvertaken, in.overtaken.next()
		retries := in.overtaken.heap[0].retries()
		isLast := retries > 0 && retries >= in.policy.MaxRetries
		if u := &in.outage; !isLast && u.mayProbe() && u.retryAt.Before(at) {
			at = u.retryAt
		}
	}
	// With a window of one, the other tasks soon run out, so they go before the suspects. A crash would cost each of
	// them a delivery.
	if s := &in.suspects; len(s.waiting) > 0 && s.running == nil {
		isDue := !s.startAt.After(in.moved) && (!in.resizable || !s.isNarrow())
		if from == fromNone || isDue || s.startAt.Before(at) {
			from, at = fromSuspects, s.startAt
		}
	}
	return from, later(at, in.limit.next)
}

// start returns the task for a free worker, or nil.
func (in *intake) start(worker int, now time.Time) *task {
	from, at := in.plan()
	var t *task
	switch {
	case in.stopping:
		t = in.startLast(now)
	case from == fromNone || at.After(now):
	case from == fromReady:
		t = in.ready.pop()
	case from == fromOvertaken:
		t = in.overtaken.pop().task
	default:
		t = in.suspects.start()
	}
	if t == nil {
		return nil
	}
	t.probe = in.outage.active && from == fromOvertaken
	if t.probe {
		in.outage.startProbe(now, in.handlerTime)
	}
	in.limit.take(now)
	in.running[worker], in.busy, t.started, in.moved = t, in.busy+1, now, now
	return t
}

// finish notes the end of a worker's task. o is nil if no handler has decided it.
func (in *intake) finish(worker int, o *redeliver.Outcome, now time.Time) {
	t := in.running[worker]
	in.running[worker], in.busy, in.moved = nil, in.busy-1, now
	if t == in.suspects.running {
		in.suspects.endTurn(now)
	}
	if t.probe {
		in.outage.finishProbe()
	}
	if o == nil {
		return
	}
	in.measure(now.Sub(t.started), len(t.Message.Body))
	var firstFailed time.Time
	if o.Kind() != redeliver.OutcomeAck {
		r := in.history.of(t.key())
		if !t.tried {
			r.firstFailed, t.tried = now, true
		}
		firstFailed = r.firstFailed
	}
	if o.Kind() == redeliver.OutcomeRetry {
		in.clearExplained(now)
	}
	switch was := in.outage.active; {
	case in.policy.NeverGivesUp, in.stopping:
	case in.outage.observe(t, *o, firstFailed, now) == was:
	case was:
		for in.overtaken.len() > 0 {
			in.add(in.overtaken.pop().task, now)
		}
	default:
		for _, t := range in.ready.take(func(t *task) bool { return !in.runsInOutage(t) }) {
			in.overtake(t)
		}
	}
}

// runsInOutage reports whether a task may run during an outage: it is a first attempt, and not the last. A single lost
// delivery may not have been an attempt.
func (in *intake) runsInOutage(t *task) bool {
	retries, most := t.retries(), in.policy.MaxRetries
	return retries == 0 && most > 0 || retries == 1 && most > 2 && t.Message.Redelivered && !t.tried
}

// stop begins a shutdown. Tasks that a requeue would cost a retry are still handled, if they can end by finishBy.
func (in *intake) stop(finishBy time.Time) {
	in.stopping, in.finishBy = true, finishBy
	for _, t := range slices.Concat(in.overtaken.tasks(), in.suspects.waiting) {
		in.ready.push(t)
	}
	in.overtaken, in.suspects.waiting, in.outage.active = holds{}, nil, false
}

// finishes reports whether a shutdown handles a task instead of requeuing it.
func (in *intake) finishes(t *task, now time.Time) bool {
	if t.declined {
		return false
	}
	if t.retries() >= in.lastDelivery {
		return true
	}
	takes := max(0, in.handlerTime-in.batchWait)
	if in.policy.Polls() && t.Received.After(in.stoppedAt) { // an open poll took it from the other replicas
		stalled := in.busy >= in.workers && now.Sub(in.moved) >= bufferTime
		return !stalled && now.Add(takes).Before(in.cancelAt) &&
			!in.paused && in.limit.next.Sub(now) < bufferTime && !in.suspects.isolates(t)
	}
	inTime := in.measured && now.Add(2*takes).Before(in.finishBy)
	return inTime && in.countsHandBack && t.retries() < in.policy.MaxRetries &&
		!in.paused && in.limit.rate == 0 && !in.suspects.isolates(t)
}

func (in *intake) startLast(now time.Time) *task {
	if !in.ready.promote(func(t *task) bool { return in.finishes(t, now) }) {
		return nil
	}
	return in.ready.pop()
}

// hurry makes postponed retries ready if they were received before the given time. The consumer timeout would soon
// force a requeue that the broker counts, which spends a retry without an attempt. Retries near the delivery limit
// become ready for the same reason.
func (in *intake) hurry(before time.Time) {
	limit := in.policy.NativeLimit
	late := func(t *task) bool {
		return in.countsHandBack && t.Received.Before(before) && t.retries() < in.policy.MaxRetries ||
			limit > 0 && t.Count > limit/2 && in.policy.losses(&t.Delivery) > 0
	}
	for _, t := range in.take(func(t *task) bool { return !t.suspect && late(t) }) {
		in.ready.push(t)
	}
}

// take removes the tasks that wait for a worker and match.
func (in *intake) take(match func(*task) bool) []*task {
	taken := in.ready.take(match)
	for _, x := range in.overtaken.take(match) {
		taken = append(taken, x.task)
	}
	in.suspects.waiting = slices.DeleteFunc(in.suspects.waiting, func(t *task) bool {
		if !match(t) {
			return false
		}
		taken = append(taken, t)
		return true
	})
	return taken
}

// queued returns the tasks that wait for a worker.
func (in *intake) queued() []*task {
	return slices.Concat(in.ready.tasks[in.ready.head:], in.overtaken.tasks(), in.suspects.waiting)
}

// lastDeliveries counts the queued and running tasks that the broker would dead-letter after a requeue.
func (in *intake) lastDeliveries() (n int) {
	if in.lastDelivery == math.MaxInt {
		return 0
	}
	for _, t := range append(in.queued(), in.running...) {
		if t != nil && t.retries() >= in.lastDelivery {
			n++
		}
	}
	return n
}

// nextEvent returns when the state next changes by itself, or zero.
func (in *intake) nextEvent(now time.Time) (at time.Time) {
	_, start := in.plan()
	if !start.After(now) || in.stopping {
		start = time.Time{}
	}
	for _, next := range []time.Time{start, in.held.next(), in.suspects.turnEnds()} {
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

// pacerSlack is the largest lag that the pacer catches up on. Timers are too coarse for a high rate.
const pacerSlack = 5 * time.Millisecond

func (p *pacer) take(now time.Time) {
	if p.rate == 0 {
		return
	}
	if now.Sub(p.next) > pacerSlack {
		p.next = now
	}
	p.next = p.next.Add(time.Duration(min(float64(time.Second)/p.rate, float64(maxNotBefore))))
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}
