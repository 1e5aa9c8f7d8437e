package consumer

import (
	"errors"
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// firstPause is the first pause between two retries in an outage. It doubles up to Outage.MaxPause.
	firstPause = 100 * time.Millisecond
	// lastAttemptPause bounds the pause after a first attempt that is also the last.
	lastAttemptPause = 500 * time.Millisecond
	// First attempts begin at firstRate a second. The rate doubles each second, and is no longer limited at fullRate.
	firstRate, fullRate = 2, 1000
	// rateLasts is how long the rate is kept for the next outage. Single successes among bad messages do not reset it.
	rateLasts = time.Minute
	// wastedPerWorker is how long all workers may fail before it is an outage, however few messages that takes.
	wastedPerWorker = 5 * time.Second

	// Health is degraded after failingCalls failures in a row and failingFor without a success, until troubleLasts after the last.
	failingCalls = 5
	failingFor   = 10 * time.Second
)

// outage notices that nothing succeeds. A first attempt is cheap, so new messages are still tried. Retries are tried one
// at a time, so that the backlog keeps them.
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

	active bool
	ended  time.Time
	// probes counts the retries that run. The next one starts at retryAt, and pause follows it.
	probes        int
	retryAt       time.Time
	pause         time.Duration
	firstAttempts pacer
}

// observe learns from an outcome, and reports whether there is an outage.
func (u *outage) observe(t *task, o redeliver.Outcome, now time.Time) bool {
	switch kind := o.Kind(); {
	case kind == redeliver.OutcomeAck:
		if u.active {
			u.ended = now
		}
		if u.calls > 0 {
			clear(u.failed)
			u.wasted, u.calls, u.lastError, u.active, u.retryAt = 0, 0, nil, false, time.Time{}
		}
	case kind == redeliver.OutcomeDefer, kind == redeliver.OutcomeRetry && o.Err() == nil: // the message only waits
	case kind != redeliver.OutcomeRetry || errors.Is(o.Err(), redeliver.ErrPermanent):
		u.count(o.Err(), now) // an invalid message says nothing about the handler's dependencies
	case !u.active:
		u.count(o.Err(), now)
		u.suspect(t, now)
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
	return u.active
}

func (u *outage) count(err error, now time.Time) {
	if u.calls++; u.calls == 1 {
		u.since = now
	}
	if u.lastFailed = now; err != nil {
		u.lastError = err
	}
}

// suspect counts a failure towards an outage.
func (u *outage) suspect(t *task, now time.Time) {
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
	if u.ended.IsZero() || now.Sub(u.ended) > rateLasts {
		u.firstAttempts = pacer{rate: firstRate}
	}
}

// mayProbe reports whether another retry may run. Retries that hang leave half of the workers to new messages.
func (u *outage) mayProbe() bool { return !u.active || u.probes < max(1, u.workers/2) }

// startProbe notes the start of a retry. The next one waits for its end, unless it seems to hang.
func (u *outage) startProbe(now time.Time, handlerTime time.Duration) {
	u.probes, u.retryAt = u.probes+1, now.Add(max(u.MaxPause, redeliver.DefaultOutageMaxPause)+3*handlerTime)
}

func (u *outage) finishProbe() { u.probes, u.retryAt = u.probes-1, time.Time{} }

// firstAttemptAt returns the earliest start of the next first attempt.
func (u *outage) firstAttemptAt() time.Time {
	if !u.active {
		return time.Time{}
	}
	return u.firstAttempts.next
}

func (u *outage) startFirstAttempt(now time.Time) {
	if p := &u.firstAttempts; u.active && p.rate < fullRate {
		p.take(now)
		p.rate += math.Ln2
	}
}

// isFailing reports whether messages fail and none succeeds.
func (u *outage) isFailing(now time.Time) bool {
	lasting := u.calls >= redeliver.DefaultOutageAfter || u.calls >= failingCalls && now.Sub(u.since) >= failingFor
	return lasting && now.Sub(u.lastFailed) < troubleLasts
}
