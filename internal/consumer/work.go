package consumer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/batching"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// work is one worker. It handles one task (a delivery) at a time, until the scheduler is closed.
func (c *Consumer) work(worker int) {
	var current *task
	defer func() {
		if current == nil {
			// If a new Consumer is replacing this Consumer, let it start a worker in place of this worker. With a batch
			// handler, the new Consumer must wait until this Consumer has ended, or both together could exceed
			// Batch.Concurrency.
			if c.cfg.Batch.Size == 0 {
				c.workerHandoff.workerDone <- struct{}{}
			}
			c.workers.Done()
			return
		}
		// The handler has called runtime.Goexit, as testing's FailNow does. Retry its message, and continue this worker
		// on a new goroutine.
		go func() {
			err := &redeliver.PanicError{}
			c.counters.panicked.Add(1)
			c.log.Error("the handler ended its goroutine; the message will be retried", messageAttrs(current, "error", err)...)
			c.applyOutcome(worker, current, redeliver.Retry(err))
			c.work(worker)
		}()
	}()
	var next *task
	for {
		t := next
		if next = nil; t == nil {
			t = c.scheduler.next(worker)
		}
		if t == nil {
			return
		}
		flush := c.suspectFlush(t)
		flush()
		switch {
		case t.session.hasEnded.Load():
			c.scheduler.recordLoss(t, Action{}, 0)
			c.scheduler.finishTask(worker, nil)
			c.nextInLane(t, Action{}) // the broker has requeued it, and no handler has seen it
		case t.isLost():
			c.scheduler.finishTask(worker, nil)
			c.dropLost(t, redeliver.ErrLeaseLost)
		case c.lanes != nil && c.lanes.hasFailed(t):
			c.scheduler.finishTask(worker, nil)
			c.decide(t, redeliver.Reject(redeliver.ErrSequenceFailed))
		case t.session.retryStore != nil && t.session.retryStore.Begin(c.handlerCtx, &t.Delivery) != nil:
			c.scheduler.finishTask(worker, nil)
			c.requeue(t, redeliver.ErrDraining, 0)
		default:
			current = t
			outcome := c.handle(c.handlerCtx, t)
			current = nil
			if t.Message.Body == nil && c.policy().HasBodyField && c.queue.Name == c.manifest.WorkQueue.Name {
				outcome = c.explainMissingBody(t, outcome)
			}
			// Under a rate limit the window shrinks when a task ends. An ack before that would fetch a message too many.
			if outcome.Kind() == redeliver.OutcomeAck && c.policy().BuffersAcks && c.cfg.RateLimit == 0 {
				next = c.ackAndContinue(worker, t, outcome)
			} else {
				c.applyOutcome(worker, t, outcome)
			}
		}
		flush()
	}
}

// ackAndContinue is a faster applyOutcome for an ack that is only buffered. It returns the worker's next task, or nil.
func (c *Consumer) ackAndContinue(worker int, t *task, ack redeliver.Outcome) *task {
	isSettled := c.settle(t, Action{Fate: FateAcked, Verb: VerbAck})
	next, outageEnded := c.scheduler.finishSettled(worker, &ack)
	if outageEnded {
		c.log.Info(outageEndedText)
	}
	if isSettled {
		c.taskPool.put(t)
	}
	return next
}

const outageEndedText = "a message succeeded: retries run at their normal pace"

// applyOutcome continues with a task whose handler has returned.
func (c *Consumer) applyOutcome(worker int, t *task, o redeliver.Outcome) {
	if o.Kind() != redeliver.OutcomeAck && c.wasInterrupted(t, o) {
		c.scheduler.finishTask(worker, nil)
		c.requeue(t, redeliver.ErrDraining, 0)
		return
	}
	if errors.Is(o.Err(), ErrNotAttempted) {
		c.reschedule(worker, t)
		return
	}
	if c.deferInConsumer(worker, t, o) {
		return
	}
	switch outageBegan, outageEnded := c.scheduler.finishTask(worker, &o); {
	case outageBegan:
		c.log.Error("every message fails: retries are slowed down until one succeeds", "error", o.Err())
	case outageEnded:
		c.log.Info(outageEndedText)
	}
	if c.continueLastWait(t, o) {
		return
	}
	if o.Kind() != redeliver.OutcomeAck {
		c.decide(t, o)
	} else if c.settle(t, Action{Fate: FateAcked, Verb: VerbAck}) {
		c.taskPool.put(t)
	}
}

// ErrNotAttempted is the error of a handler that could not begin its work. The message waits for a worker again, and
// nothing is counted. The handler must pause the consumer first, or it gets the message again at once.
var ErrNotAttempted = errors.New("the message was not attempted")

// reschedule makes a task wait as if no worker had taken it.
func (c *Consumer) reschedule(worker int, t *task) {
	c.scheduler.finishTask(worker, nil)
	if retryStore := t.session.retryStore; retryStore != nil {
		retryStore.Wait(&t.Delivery, t.retries(), time.Time{})
	}
	c.scheduler.pushDeclined(t)
}

// wasInterrupted reports whether a handler failed because of a shutdown or a lost delivery, and not because of its message.
func (c *Consumer) wasInterrupted(t *task, o redeliver.Outcome) bool {
	if t.session.hasEnded.Load() || t.isLost() {
		return true
	}
	if !c.draining.Load() || o.Kind() == redeliver.OutcomeDefer {
		return false
	}
	isRetry := o.Kind() == redeliver.OutcomeRetry && !errors.Is(o.Err(), redeliver.ErrPermanent)
	return errors.Is(o.Err(), context.Canceled) || errors.Is(o.Err(), redeliver.ErrDraining) ||
		isRetry && c.handlerCtx.Err() != nil
}

// handle returns the outcome for a task. If the session is a [Leaser], the handler's context derives from the parameter
// parent.
func (c *Consumer) handle(parent context.Context, t *task) redeliver.Outcome {
	if size := len(t.Message.Body); size > c.cfg.MaxMessageSize {
		c.counters.oversized.Add(1)
		return redeliver.Park(&redeliver.SizeError{Size: size, Max: c.cfg.MaxMessageSize})
	}
	msg := t.handlerMessage()
	msg.LastAttempt = c.policy().isLastAttempt(msg, t.startedAt) && t.turn != turnFreeProbe
	c.counters.handled.Add(1)
	ctx := t.session.handlerCtx
	if leaser := t.session.leaser; leaser != nil {
		leaseCtx, release := leaser.Lease(parent, &t.Delivery)
		defer release()
		ctx = leaseCtx
	}
	timeout := c.cfg.HandlerTimeout
	if c.cfg.Batch.Size > 0 { // the timeout applies to the batch handler's call, not to the wait for a full batch
		timeout = 0
		ctx = batching.WithRetryCheck(ctx, func(err error) bool { return c.isRetriedAfter(t, err) })
		ctx = batching.WithLossCheck(ctx, t.lossErr)
		if confirmer, ok := t.session.Session.(OwnershipConfirmer); ok {
			ctx = batching.WithGate(ctx, func() { confirmer.ConfirmOwnership(&t.Delivery) })
		}
	}
	if t.hangTimeout > 0 {
		// The consumer timeout runs from the delivery, so subtract the time that the task has waited. Leave the handler
		// at least a sixteenth of the limit.
		remaining := max(t.hangTimeout-t.startedAt.Sub(t.Received), t.hangTimeout/16)
		timeout = min(cmp.Or(timeout, remaining), remaining)
	}
	if c.probe == nil {
		return c.handleWithTimeout(ctx, msg, timeout)
	}
	startedAt := c.clock.Now()
	t.ctx = c.probe.Begin(ctx, msg)
	outcome := c.handleWithTimeout(t.ctx, msg, timeout)
	c.probe.End(t.ctx, msg, outcome, c.clock.Now().Sub(startedAt))
	return outcome
}

// handleWithTimeout calls the handler under a timeout. 0 is none.
func (c *Consumer) handleWithTimeout(
	ctx context.Context, msg *redeliver.Message, timeout time.Duration,
) redeliver.Outcome {
	if timeout == 0 {
		outcome, _ := c.callHandler(ctx, msg)
		return outcome
	}
	cause := &redeliver.TimeoutError{Timeout: timeout}
	ctx, cancel := context.WithTimeoutCause(ctx, timeout, cause)
	defer cancel()
	outcome, panicked := c.callHandler(ctx, msg)
	if timeoutErr, _ := errors.AsType[*redeliver.TimeoutError](context.Cause(ctx)); timeoutErr != cause {
		return outcome
	}
	c.counters.timedOut.Add(1)
	if k := outcome.Kind(); panicked || k != redeliver.OutcomeRetry && k != redeliver.OutcomeNone {
		return outcome
	}
	return timeoutOutcome(c.cfg.TimeoutOutcome, cause, outcome.Err())
}

// timeoutOutcome returns the configured outcome of a timeout. Its default reason is the timeout and the handler's error.
func timeoutOutcome(configured redeliver.Outcome, timeoutErr, handlerErr error) redeliver.Outcome {
	err := configured.Err()
	if err == nil {
		err = timeoutErr
		if handlerErr != nil {
			err = fmt.Errorf("%w: %w", timeoutErr, handlerErr)
		}
	}
	return withError(configured, err)
}

// withError returns an outcome other than an ack with another error. A deferral has no error, and stays as it is.
func withError(o redeliver.Outcome, err error) redeliver.Outcome {
	switch o.Kind() {
	case redeliver.OutcomeReject:
		return redeliver.Reject(err)
	case redeliver.OutcomePark:
		return redeliver.Park(err)
	case redeliver.OutcomeDefer:
		return o
	default:
		return redeliver.RetryAfter(o.Delay(), err)
	}
}

// callHandler calls the handler. A panic becomes a Retry. The outcome's error has no credentials in its text.
func (c *Consumer) callHandler(ctx context.Context, msg *redeliver.Message) (outcome redeliver.Outcome, panicked bool) {
	defer func() {
		value := recover()
		if value == nil {
			return
		}
		stack := debug.Stack()
		err := connerr.RedactError(&redeliver.PanicError{Value: value, Stack: stack})
		c.counters.panicked.Add(1)
		c.log.Error("the handler panicked; the message will be retried",
			"message_id", msg.ID, "retry_count", msg.RetryCount, "error", err, "stack", string(stack))
		outcome, panicked = redeliver.Retry(err), true
	}()
	outcome = c.handler.Handle(ctx, msg)
	if err := outcome.Err(); err != nil {
		callErrorMethods(err)
		outcome = withError(outcome, connerr.RedactError(err))
	}
	return outcome, false
}

// callErrorMethods calls the methods of a handler's error that the engine calls later. A typed nil pointer panics in
// some of them, and here that counts as the handler's panic.
func callErrorMethods(err error) {
	var undecodable *redeliver.DecodeError
	_ = err.Error()
	_ = errors.Is(err, redeliver.ErrPermanent)
	_ = errors.As(err, &undecodable)
}
