package consumer

import (
	"context"
	"errors"
	"fmt"
	"math"
	"runtime/debug"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/batching"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const unbatchedWarning = "a batch handler gets one message at a time; set Config.Batch.Size"

// newBatchHost returns the limits, the clock and the callbacks for a batch handler.
func (c *Consumer) newBatchHost() *batching.Host {
	b := c.cfg.Batch
	return &batching.Host{
		Size: b.Size, Bytes: b.Bytes, Concurrency: b.Concurrency, Wait: b.Wait,
		AfterFunc: c.clock.AfterFunc, OnActivity: c.activity.add, Call: c.callBatch, IsStarved: c.isStarved,
		OnUnconfigured: func() {
			if !c.isUnbatched.Swap(true) {
				c.log.Warn(unbatchedWarning)
			}
		},
	}
}

// isStarved reports whether a batch of n messages cannot grow, because the messages that could join it wait for it to
// finish. This happens to messages that run one at a time: suspected causes of a crash, and messages with the same key.
func (c *Consumer) isStarved(n int) bool {
	keys, successors := 0, 0
	if c.lanes != nil {
		keys, successors = c.lanes.activeKeys(), c.lanes.waiting()
	}
	// On a sequenced topic, the batch is starved if two conditions hold. At least n messages wait behind an earlier
	// message with their key. The batch already has a message of every key, except the keys that wait for a retry.
	load := c.scheduler.load()
	return load.runsSuspect || successors >= n && keys-load.held-load.postponed <= n
}

// isRetriedAfter reports whether an error only costs a task one of its limited retries. The task may then fail with its
// whole batch, because its last attempt still tries it alone.
func (c *Consumer) isRetriedAfter(t *task, err error) bool {
	// The real decision comes a moment later, and draws its own jitter. Assume the worst of both.
	f := c.facts(t)
	f.Age += time.Second
	f.Random = math.Nextafter(1, 0)

	// On Lambda, the broker's count of a FIFO message may be ahead of its own.
	p := c.policy()
	f.RetryCount = max(f.RetryCount, p.RetryCount(&t.Delivery))
	return !p.NeverGivesUp && p.Decide(f, redeliver.FromError(err)).Fate == FateRetried
}

// callBatch is [Consumer.handleWithTimeout] for a batch.
func (c *Consumer) callBatch(ctx context.Context, call func(context.Context) error) (err error) {
	defer func() {
		if value := recover(); value != nil {
			panicErr := &redeliver.PanicError{Value: value, Stack: debug.Stack()}
			c.counters.panicked.Add(1)
			c.log.Error("the batch handler panicked", "error", connerr.RedactError(panicErr), "stack", string(panicErr.Stack))
			err = panicErr
		}
	}()
	if c.cfg.HandlerTimeout == 0 {
		return call(ctx)
	}
	cause := &redeliver.TimeoutError{Timeout: c.cfg.HandlerTimeout}
	ctx, cancel := context.WithTimeoutCause(ctx, cause.Timeout, cause)
	defer cancel()
	err = call(ctx)
	if timeoutErr, _ := errors.AsType[*redeliver.TimeoutError](context.Cause(ctx)); timeoutErr != cause {
		return err
	}
	c.counters.timedOut.Add(1)
	if redeliver.FromError(err).Kind() != redeliver.OutcomeRetry {
		return err
	}
	return batchTimeoutError{fmt.Errorf("%w: %w", cause, err), c.cfg.TimeoutOutcome}
}

// batchTimeoutError gives Config.TimeoutOutcome to a message that times out in a batch of its own.
type batchTimeoutError struct {
	error
	outcome redeliver.Outcome
}

func (e batchTimeoutError) Unwrap() error { return e.error }

func (e batchTimeoutError) Outcome() redeliver.Outcome { return e.outcome }
