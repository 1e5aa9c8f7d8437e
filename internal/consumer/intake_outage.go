package consumer

import (
	"cmp"
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// initialProbePause is the first pause between two probes. A probe is a postponed handler call that tests whether
	// an outage has ended. It doubles up to Outage.MaxPause.
	initialProbePause = 100 * time.Millisecond
	// lastAttemptPause bounds the pause after a failed probe that was a first attempt. This happens on a topic without
	// retries.
	lastAttemptPause = 500 * time.Millisecond
	// logOutageAfter is how long nothing must have succeeded before an outage is logged. Light traffic has shorter
	// gaps.
	logOutageAfter = 30 * time.Second
	// failedTimePerWorker detects outages with slow failures. Once failed calls have taken this much time per worker,
	// fewer than Outage.After failed messages can begin an outage.
	failedTimePerWorker = 5 * time.Second

	// Health is degraded after failingCalls failures in a row and failingFor without a success. It recovers degradedFor
	// after the last failure.
	failingCalls = 5
	failingFor   = 10 * time.Second
)

// outage detects that no handler call succeeds. A first attempt is cheap, so new messages are still tried. Retries are
// postponed for a bounded time, and single retries probe whether the outage has ended.
type outage struct {
	redeliver.Outage
	workers int

	// These describe the calls since the last success. failedKeys identifies the distinct messages that asked for a
	// retry, and failedTime is their handler time. failedCalls also counts rejected messages.
	failedKeys                 map[uint64]struct{}
	failedTime                 time.Duration
	failedCalls                int
	failingSince, lastFailedAt time.Time
	lastError                  error

	// failedNew counts the first attempts among these calls. wasFull is true if the consumer has reached its limit of
	// waiting messages since the last success.
	failedNew int
	wasFull   bool

	// lastSuccessAt is the latest start of a call that succeeded.
	lastSuccessAt time.Time

	active, shouldLog bool
	// probes counts the running retries that test whether the outage has ended. The next probe starts at nextProbeAt.
	// pause is the wait after the next failed probe.
	probes      int
	nextProbeAt time.Time
	pause       time.Duration
}

// observe learns from an outcome, and reports whether there is an outage. firstFailedAt is the message's first failure.
func (u *outage) observe(t *task, o redeliver.Outcome, firstFailedAt, now time.Time) bool {
	if o.Kind() != redeliver.OutcomeAck && o.Err() != nil && t.retries() == 0 {
		u.failedNew++
	}
	switch kind := o.Kind(); {
	case kind == redeliver.OutcomeAck:
		u.failedNew, u.wasFull = 0, false
		u.lastSuccessAt = later(u.lastSuccessAt, t.startedAt)
		if u.failedCalls > 0 {
			clear(u.failedKeys)
			u.failedTime, u.failedCalls, u.lastError, u.active, u.nextProbeAt = 0, 0, nil, false, time.Time{}
		}
	case kind == redeliver.OutcomeDefer, kind == redeliver.OutcomeRetry && o.Err() == nil:
		// The handler only asked for a delay, which is neither a success nor a failure.
	case kind != redeliver.OutcomeRetry || errors.Is(o.Err(), redeliver.ErrPermanent):
		u.recordFailedCall(o.Err(), now) // an invalid message says nothing about the handler's dependencies
	case !u.active:
		u.recordFailedCall(o.Err(), now)
		// Ignore a message that has kept failing for MaxDelay while other messages succeeded.
		if u.lastSuccessAt.Sub(firstFailedAt) < u.maxDelay() {
			u.countTowardsOutage(t, now)
		}
	default:
		u.recordFailedCall(o.Err(), now)
		if t.isProbe {
			pause := u.pause
			if t.retries() == 0 {
				pause = min(pause, lastAttemptPause)
			} else if t.lastWait.isFreeProbe {
				pause = u.MaxPause
			}
			u.nextProbeAt = now.Add(pause)
			u.pause = sleep.Backoff{Initial: initialProbePause, Max: u.MaxPause}.After(u.pause)
		}
	}
	if t.lastWait.isFreeProbe && u.active && u.nextProbeAt.IsZero() {
		u.nextProbeAt = now.Add(u.MaxPause) // no retry limit ends these probes, so every outcome needs a pause
	}
	u.shouldLog = u.active && (u.shouldLog || !u.isOnlyFull() && now.Sub(u.lastSuccessAt) >= logOutageAfter)
	return u.active
}

// maxDelay is Outage.MaxDelay with its default. A last attempt may wait longer: see [Policy.lastWaitLimit].
func (u *outage) maxDelay() time.Duration { return cmp.Or(u.MaxDelay, redeliver.DefaultOutageMaxDelay) }

// isOnlyFull reports whether nothing succeeds because a full consumer gets no new messages.
func (u *outage) isOnlyFull() bool { return u.wasFull && u.failedNew < redeliver.DefaultOutageAfter }

func (u *outage) recordFailedCall(err error, now time.Time) {
	u.failedCalls++
	if u.failedCalls == 1 {
		u.failingSince = now
	}
	u.lastFailedAt = now
	if err != nil {
		u.lastError = err
	}
}

// countTowardsOutage counts a failure towards an outage.
func (u *outage) countTowardsOutage(t *task, now time.Time) {
	if u.Disabled {
		return
	}
	key := t.key()
	if t.Message.ID == "" && !t.Message.Redelivered && t.retries() == 0 {
		key += t.Tag // new messages without ids may be identical
	}
	u.failedKeys[key] = struct{}{}
	u.failedTime += now.Sub(t.startedAt)
	// An outage begins when u.After different messages have failed. If the failures are slow, fewer messages suffice.
	// That shortcut is off if the application has raised u.After above its default.
	failsSlowly := len(u.failedKeys) >= min(u.After, max(2, u.workers)) &&
		u.failedTime >= time.Duration(u.workers)*failedTimePerWorker
	if len(u.failedKeys) < u.After && (!failsSlowly || u.After > redeliver.DefaultOutageAfter) {
		return
	}
	u.active, u.pause = true, min(initialProbePause, u.MaxPause)
}

// mayProbe reports whether another retry may run. Probes may hang, so half of the workers are kept for new messages.
func (u *outage) mayProbe() bool { return u.probes < max(1, u.workers/2) }

// startProbe notes the start of a retry. The next probe waits until this probe ends or seems to hang.
func (u *outage) startProbe(now time.Time, handlerTime time.Duration) {
	u.probes, u.nextProbeAt = u.probes+1, now.Add(max(u.MaxPause, redeliver.DefaultOutageMaxPause)+3*handlerTime)
}

func (u *outage) finishProbe() { u.probes, u.nextProbeAt = u.probes-1, time.Time{} }

// isFailing reports whether messages fail and none succeeds.
func (u *outage) isFailing(now time.Time) bool {
	isPersistent := u.failedCalls >= redeliver.DefaultOutageAfter ||
		u.failedCalls >= failingCalls && now.Sub(u.failingSince) >= failingFor
	return isPersistent && now.Sub(u.lastFailedAt) < degradedFor
}
