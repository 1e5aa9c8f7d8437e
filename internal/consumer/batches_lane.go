package consumer

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

var (
	errNoTimeLeft  = errors.New("the batch's deadline is near")
	errPredecessor = errors.New("an earlier message of its group is not finished")
)

// handleLane handles the messages of one FIFO message group in order. If a message must be redelivered, it also
// requeues its successors. It returns the ids of the messages that may be deleted.
func (r *batch) handleLane(lane []*task, hasWorker bool) (finishedIDs []string) {
	l := &batchLane{batch: r, hasWorker: hasWorker}
	defer l.releaseWorker()
	for len(lane) > 0 {
		t := lane[0]
		lane = lane[1:]
		a, ok := l.resolve(t, len(lane) > 0)
		if !ok {
			break
		}
		if a.Fate.waits() {
			a.After = max(a.After, l.hungTimeLeft())
		}
		if !r.settle(t, a) || a.Fate.waits() {
			break
		}
		// A message with VerbDeadLetter must not be deleted, because the broker has yet to move it.
		if a.Verb != VerbDeadLetter {
			finishedIDs = append(finishedIDs, t.Message.ID)
		}
		if l.isHung {
			break
		}
	}
	if len(lane) > 0 {
		r.log.Warn("messages were requeued behind an earlier one of their group, and the broker counts that "+
			"as a retry; a batch size of 1 avoids it", "group", lane[0].Message.RoutingKey, "messages", len(lane))
	}
	for _, t := range slices.Backward(lane) {
		l.handBack(t, errPredecessor, 0)
	}
	return finishedIDs
}

// batchLane is the state of the goroutine that runs one lane.
type batchLane struct {
	*batch
	hasWorker bool
	// isHung is true once a handler of the lane has failed to return.
	isHung bool
}

func (l *batchLane) releaseWorker() {
	if l.hasWorker {
		l.hasWorker = false
		<-l.workers
	}
}

// hungTimeLeft is how long the lane's hung handler may still run, or 0.
func (l *batchLane) hungTimeLeft() time.Duration {
	if !l.isHung {
		return 0
	}
	return max(0, time.Until(l.deadline))
}

// handBack requeues a task that has no outcome to carry out.
func (l *batchLane) handBack(t *task, reason error, after time.Duration) {
	if err := t.session.settle(t, VerbHandBack, max(after, l.hungTimeLeft())); err != nil {
		l.drop(t, err)
		return
	}
	l.noteHandedBack(t, reason)
}

// resolve returns the action that settles a task. If the action publishes a copy of the message to another queue,
// resolve does that and waits for the confirm. If ok is false, the task was already requeued or lost.
func (l *batchLane) resolve(t *task, hasSuccessors bool) (a Action, ok bool) {
	brokerRetries := l.policy().RetryCount(&t.Delivery)
	// Prefer waiting in this process to a requeue in two cases. If the lane has later messages, they would be requeued
	// too, which raises their delivery counts. If this message was requeued behind earlier messages, its next delivery
	// would treat those requeues as its own retries.
	waitsInProcess := hasSuccessors || brokerRetries > t.retries()
	for {
		o, ok := l.outcome(t)
		if !ok {
			return a, false
		}
		l.noteUndecodable(o)
		f := l.facts(t)
		a = l.policy().Decide(f, o)
		wantsHold := a.Verb == VerbAgain || a.Verb == VerbRenew
		switch {
		case wantsHold && waitsInProcess && l.canWait(a.Hold):
			l.noteWait(t, a)
			l.wait(a.Hold)
			t.setRetries(a.RetryCount)
			continue
		case wantsHold && brokerRetries >= l.policy().MaxRetries && !l.policy().PublishFinal && l.policy().NativeDeadLetter:
			// After a requeue, the broker would dead-letter this message and its successors. Decide again with the
			// broker's retry count, so that only this message fails.
			f.RetryCount = brokerRetries
			a = l.policy().Decide(f, o)
		case wantsHold:
			a = l.policy().requeueWithDelay(f, a, a.Hold+a.RemainingDelay)
		}
		if a.Verb == VerbPublish {
			return l.publishCopy(t, a, hasSuccessors)
		}
		if a.Fate.waits() {
			l.noteWait(t, a)
		}
		return a, true
	}
}

// canWait reports whether a wait takes at most half of the time left.
func (l *batchLane) canWait(d time.Duration) bool { return d <= time.Until(l.cutoff)/2 }

// wait releases the lane's worker and sleeps for d. It then acquires a worker again, unless no handler may start any
// more.
func (l *batchLane) wait(d time.Duration) {
	l.releaseWorker()
	if sleep.For(l.handleCtx, d) == nil {
		l.hasWorker = l.acquireWorker()
	}
}

// outcome calls the handler. If ok is false, the broker has taken the message back, or the message was requeued because
// its handler had too little time.
func (l *batchLane) outcome(t *task) (o redeliver.Outcome, ok bool) {
	if t.isLost() {
		l.drop(t, redeliver.ErrLeaseLost)
		return o, false
	}
	if l.handleCtx.Err() != nil {
		l.log.Warn("message requeued before it started, and the broker counts that as a retry; "+
			"lower the batch size, or raise Workers or the function's timeout", messageAttrs(t)...)
		l.handBack(t, errNoTimeLeft, 0)
		return o, false
	}
	startedAt := time.Now()
	o, panicked := l.attempt(t)
	kind := o.Kind()
	isRetry := kind == redeliver.OutcomeNone ||
		kind == redeliver.OutcomeRetry && !errors.Is(o.Err(), redeliver.ErrPermanent)
	mayBeInterrupted := isRetry || kind == redeliver.OutcomeDefer && o.Delay() == 0 ||
		errors.Is(o.Err(), context.DeadlineExceeded)
	switch {
	case t.isLost():
		l.drop(t, redeliver.ErrLeaseLost)
		return o, false
	case l.handleCtx.Err() == nil || panicked || !mayBeInterrupted:
		return o, true
	case time.Since(startedAt) < l.cutoff.Sub(l.startedAt)/2:
		// The handler got less than half of the batch's time, so requeue the message instead of reporting a timeout.
		l.handBack(t, errNoTimeLeft, 0)
		return o, false
	case !isRetry:
		return o, true
	default:
		l.counters.timedOut.Add(1)
		return timeoutOutcome(l.cfg.TimeoutOutcome, context.Cause(l.handleCtx), o.Err()), true
	}
}

var errIgnoresContext = errors.New("the handler ignored its context and has not returned")

// attempt calls the handler on its own goroutine, which is left behind if it hangs.
func (l *batchLane) attempt(t *task) (o redeliver.Outcome, panicked bool) {
	t.startedAt = l.clock.Now()
	taskCopy := &task{Delivery: t.Delivery, session: t.session, startedAt: t.startedAt}
	taskCopy.setRetries(t.retries())
	result := make(chan redeliver.Outcome, 1)
	l.handlers.Go(func() {
		o := redeliver.Retry(&redeliver.PanicError{}) // the result if the handler calls runtime.Goexit
		defer func() { result <- o }()
		o = l.handle(l.batches.With(l.handleCtx), taskCopy)
	})
	select {
	case o = <-result:
		t.ctx = taskCopy.ctx
		_, panicked = errors.AsType[*redeliver.PanicError](o.Err())
		return o, panicked
	case <-l.returnCtx.Done():
		l.isHung = true
		l.log.Error("a handler ignores its context; the batch will run into its deadline", messageAttrs(t)...)
		return redeliver.Retry(errIgnoresContext), false
	}
}

// publishCopy publishes a copy of a task's message to the action's target queue. If that fails, the original stays with
// the broker.
func (l *batchLane) publishCopy(t *task, a Action, hasSuccessors bool) (_ Action, ok bool) {
	for {
		confirm := make(chan error, 1)
		l.publisher.Publish(l.copyOf(t, a, time.Now()), func(err error) { confirm <- err })
		var err error
		select {
		case err = <-confirm:
		case <-l.copyCtx.Done():
			err = fmt.Errorf("the copy is not confirmed: %w", errNoTimeLeft)
		}
		if err == nil {
			return a, true
		}
		f := l.facts(t)
		next := l.policy().DecideUnpublished(f, a, err)
		delayedRequeue := l.policy().requeueWithDelay(f, Action{Fate: FateRetried}, next.Hold)
		if l.policy().NativeDeadLetter && !l.policy().withinRetention(f, delayedRequeue).Fate.waits() {
			// The message would expire while it waits.
			next = l.policy().reject(a.Cause, a.Reason)
		}
		l.noteUnpublished(t, a, next, err)
		a = next
		switch {
		case a.Verb == VerbDeadLetter:
			return a, true
		case a.Verb != VerbPublish || !hasSuccessors || !l.canWait(a.Hold) || t.isLost():
			l.handBack(t, err, delayedRequeue.After)
			return a, false
		}
		l.wait(a.Hold)
	}
}
