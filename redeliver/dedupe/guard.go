package dedupe

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/dependency"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// ErrClaimLost is the cause of a handler's cancelled context if another consumer may be handling the same message.
var ErrClaimLost = errors.New("the duplicate guard could not renew its claim")

const (
	// The pause between two requests of a waiting message doubles from minPause to maxPause.
	minPause, maxPause = 5 * time.Millisecond, 500 * time.Millisecond
	// renewalsPerLease is how often a claim is renewed within one lease. Each request to the store times out after Lease /
	// renewalsPerLease.
	renewalsPerLease = 4
)

type guard struct {
	cfg  Config
	next redeliver.Handler
}

// call is the guard's state for one delivery. It claims key in the store, which locks the key for one lease.
type call struct {
	*guard
	key, owner string
	// pause is the length of the last pause, or 0 if the delivery has not waited.
	pause time.Duration
	// hasWarned is true once an error of the store is logged.
	hasWarned bool
}

// Handle implements redeliver.Handler.
func (g *guard) Handle(ctx context.Context, msg *redeliver.Message) redeliver.Outcome {
	key := g.cfg.storeKey(msg)
	if key == "" {
		return g.next.Handle(ctx, msg)
	}
	c := &call{guard: g, key: key, owner: rand.Text()}
	for {
		state, expiresAt, err := c.claim(ctx)
		switch {
		case err != nil:
			c.warn(ctx, "the duplicate guard cannot claim a message, so the message waits; check the store", err)
		case state == Done:
			c.cfg.Logger.DebugContext(ctx, "skipped a duplicate", "key", key)
			return redeliver.Ack()
		case state == Claimed:
			if outcome, isFinal := c.run(ctx, msg, expiresAt); isFinal {
				return outcome
			}
		}
		if !c.wait(ctx) {
			return interruptedOutcome(ctx)
		}
	}
}

// run calls the handler under a claim. The handler gets a copy of msg, because it may be called again. isFinal is false
// if the outcome must be ignored, because the guard caused the failure or could not record the success.
func (c *call) run(
	ctx context.Context, msg *redeliver.Message, expiresAt time.Time,
) (_ redeliver.Outcome, isFinal bool) {
	claimCtx, stopRenewing := c.keepRenewing(ctx, expiresAt)
	isRecorded := false
	defer func() { // also after a panic
		stopRenewing()
		if !isRecorded {
			c.release(ctx)
		}
	}()
	if ctx.Err() != nil {
		// The context ended while the key was being claimed, so do not call the handler.
		return redeliver.Outcome{}, false
	}
	outcome := c.next.Handle(claimCtx, msg.Clone())
	if outcome.Kind() == redeliver.OutcomeAck {
		isRecorded = c.complete(ctx)
		return outcome, isRecorded
	}
	isClaimLost := errors.Is(context.Cause(claimCtx), ErrClaimLost)
	endedAfterWaiting := c.pause > 0 && ctx.Err() != nil
	return outcome, !isClaimLost && !endedAfterWaiting
}

// keepRenewing renews the claim until stop is called, even after ctx has ended. It returns a child of ctx that is
// cancelled if the claim is lost. A timer detects the expiry, because a request to the store may hang.
func (c *call) keepRenewing(ctx context.Context, expiresAt time.Time) (_ context.Context, stop func()) {
	claimCtx, cancel := context.WithCancelCause(ctx)
	expiry := time.AfterFunc(time.Until(expiresAt), func() { cancel(ErrClaimLost) })
	stopping, stopped := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(stopped)
		ticker := time.NewTicker(c.cfg.Lease / renewalsPerLease)
		defer ticker.Stop()
		for {
			select {
			case <-stopping:
				return
			case <-ticker.C:
			}
			switch state, expiresAt, err := c.claim(context.WithoutCancel(ctx)); {
			case err != nil:
				c.cfg.Logger.WarnContext(ctx, "the duplicate guard cannot renew a claim; check the store",
					"key", c.key, "error", err)
			case state == Claimed:
				expiry.Reset(time.Until(expiresAt))
			default:
				cancel(ErrClaimLost)
			}
		}
	}()
	return claimCtx, func() {
		close(stopping)
		// Wait for a running renewal. After the release, it would claim the key again.
		<-stopped
		expiry.Stop()
		cancel(nil)
	}
}

// claim takes or renews the claim. The claim lasts at least until expiresAt.
func (c *call) claim(ctx context.Context) (_ State, expiresAt time.Time, _ error) {
	ctx, cancel := context.WithTimeout(ctx, c.cfg.Lease/renewalsPerLease)
	defer cancel()
	expiresAt = time.Now().Add(c.cfg.Lease)
	state, err := c.cfg.Store.Claim(ctx, c.key, c.owner, c.cfg.Lease)
	report(ctx, err)
	return state, expiresAt, err
}

// complete records a success. It tries until ctx ends, and at least once.
func (c *call) complete(ctx context.Context) bool {
	for {
		requestCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.Lease/renewalsPerLease)
		err := c.cfg.Store.Complete(requestCtx, c.key, c.cfg.Remember)
		cancel()
		report(ctx, err)
		if err == nil {
			return true
		}
		c.warn(ctx, "the duplicate guard cannot record a success, so the ack waits; check the store", err)
		if !c.wait(ctx) {
			return false
		}
	}
}

func (c *call) release(ctx context.Context) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), c.cfg.Lease/renewalsPerLease)
	defer cancel()
	if err := c.cfg.Store.Release(ctx, c.key, c.owner); err != nil {
		c.warn(ctx, "the duplicate guard cannot release a claim, so a retry waits until it expires; check the store", err)
	}
}

// wait pauses before the next request. It returns false if ctx has ended.
func (c *call) wait(ctx context.Context) bool {
	c.pause = sleep.Backoff{Initial: minPause, Max: maxPause}.After(c.pause)
	_ = sleep.For(ctx, c.pause)
	return ctx.Err() == nil
}

func (c *call) warn(ctx context.Context, text string, err error) {
	if !c.hasWarned && !errors.Is(err, context.Canceled) {
		c.hasWarned = true
		c.cfg.Logger.WarnContext(ctx, text, "key", c.key, "error", err)
	}
}

// report passes the result of a request to the consumer's health.
func report(ctx context.Context, err error) {
	if !errors.Is(err, context.Canceled) {
		dependency.Report(ctx, err)
	}
}

// interruptedOutcome is the outcome of a delivery whose context ended while it waited.
func interruptedOutcome(ctx context.Context) redeliver.Outcome {
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		return redeliver.Defer()
	}
	// The consumer does not count this failure if it shuts down or has lost the delivery.
	return redeliver.Retry(fmt.Errorf("waiting in the duplicate guard: %w", context.Cause(ctx)))
}
