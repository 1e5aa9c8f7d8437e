package consumer

import (
	"errors"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// firstPause is the first pause between two retries in an outage. It doubles up to Outage.MaxPause.
	firstPause = 100 * time.Millisecond
	// lastAttemptPause bounds the pause after a first attempt that is also the last.
	lastAttemptPause = 500 * time.Millisecond
	// logAfter is how long nothing must have succeeded before an outage is logged. Light traffic has shorter gaps.
	logAfter = 30 * time.Second
	// wastedPerWorker is how long all workers may fail before it is an outage, however few messages that takes.
	wastedPerWorker = 5 * time.Second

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

	// These describe the calls since the last success. failed has the keys of the messages that asked for a retry, and
	// wasted their handler time. calls also counts rejected messages.
	failed            map[uint64]struct{}
	wasted            time.Duration
	calls             int
	since, lastFailed time.Time
	lastError         error

	// succeeded is the latest start of a call that succeeded.
	succeeded time.Time

	active, logged bool
	// probes counts the retries that run. The next one starts at retryAt, and pause follows it.
	probes  int
	retryAt time.Time
	pause   time.Duration
}

// observe learns from an outcome, and reports whether there is an outage. firstFailed is the message's first failure.
func (u *outage) observe(t *task, o redeliver.Outcome, firstFailed, now time.Time) bool {
	switch kind := o.Kind(); {
	case kind == redeliver.OutcomeAck:
		u.succeeded = later(u.succeeded, t.started)
		if u.calls > 0 {
			clear(u.failed)
			u.wasted, u.calls, u.lastError, u.active, u.retryAt = 0, 0, nil, false, time.Time{}
		}
	case kind == redeliver.OutcomeDefer, kind == redeliver.OutcomeRetry && o.Err() == nil: // the message only waits
	case kind != redeliver.OutcomeRetry || errors.Is(o.Err(), redeliver.ErrPermanent):
		u.count(o.Err(), now) // an invalid message says nothing about the handler's dependencies
	case !u.active:
		u.count(o.Err(), now)
		if u.succeeded.Sub(firstFailed) < u.MaxDelay { // else it has long failed while other messages succeed
			u.countFailure(t, now)
		}
	default:
		u.count(o.Err(), now)
		if t.probe {
			pause := u.pause
			if t.retries() == 0 {
				pause = min(pause, lastAttemptPause)
			}
			u.retryAt, u.pause = now.Add(pause), min(2*u.pause, u.MaxPause)
		}
	}
	u.logged = u.active && now.Sub(u.succeeded) >= logAfter
	return u.active
}

func (u *outage) count(err error, now time.Time) {
	u.calls++
	if u.calls == 1 {
		u.since = now
	}
	u.lastFailed = now
	if err != nil {
		u.lastError = err
	}
}

// countFailure counts a failure towards an outage.
func (u *outage) countFailure(t *task, now time.Time) {
	if u.Disabled {
		return
	}
	key := t.key()
	if t.Message.ID == "" && !t.Message.Redelivered && t.retries() == 0 {
		key += t.Tag // new messages without ids may be identical
	}
	u.failed[key] = struct{}{}
	u.wasted += now.Sub(t.started)
	slow := len(u.failed) >= min(u.After, max(2, u.workers)) && u.wasted >= time.Duration(u.workers)*wastedPerWorker
	if len(u.failed) < u.After && (!slow || u.After > redeliver.DefaultOutageAfter) {
		return
	}
	u.active, u.pause = true, min(firstPause, u.MaxPause)
}

// mayProbe reports whether another retry may run. Retries that hang leave half of the workers to new messages.
func (u *outage) mayProbe() bool { return u.probes < max(1, u.workers/2) }

// startProbe notes the start of a retry. The next one waits for its end, unless it seems to hang.
func (u *outage) startProbe(now time.Time, handlerTime time.Duration) {
	u.probes, u.retryAt = u.probes+1, now.Add(max(u.MaxPause, redeliver.DefaultOutageMaxPause)+3*handlerTime)
}

func (u *outage) finishProbe() { u.probes, u.retryAt = u.probes-1, time.Time{} }

// isFailing reports whether messages fail and none succeeds.
func (u *outage) isFailing(now time.Time) bool {
	lasting := u.calls >= redeliver.DefaultOutageAfter || u.calls >= failingCalls && now.Sub(u.since) >= failingFor
	return lasting && now.Sub(u.lastFailed) < degradedFor
}
