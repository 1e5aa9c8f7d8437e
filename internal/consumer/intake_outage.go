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
	// trialsPerSuccess is how many last attempts a success releases, before the successes are steady.
	trialsPerSuccess = 3

	// Health is degraded after failingCalls failures in a row and failingFor without a success. It recovers degradedFor
	// after the last failure.
	failingCalls = 5
	failingFor   = 10 * time.Second
)

// outageState says which retries wait for an outage to end.
//
//	from        to          when
//	noOutage    inOutage    enough messages fail in a row
//	inOutage    recovering  a call succeeds
//	recovering  inOutage    enough messages fail in a row, or the released last attempts fail
//	either      noOutage    the successes are steady
type outageState uint8

const (
	// noOutage: all retries run on schedule.
	noOutage outageState = iota
	// inOutage: retries are postponed for a bounded time, and single retries probe whether the outage has ended. A
	// first attempt is cheap, so new messages are still tried.
	inOutage
	// recovering: only last attempts are postponed. The success may be a stray ack, such as that of an ignored event,
	// so it releases only a few of them.
	recovering
)

// outage detects that no handler call succeeds, and that calls succeed again.
type outage struct {
	redeliver.Outage
	workers int

	state outageState
	// beganAt is the first of the failures that ended the state noOutage.
	beganAt time.Time
	// steadyAfter is when the last of those messages first failed. Steady successes after that time end the outage.
	steadyAfter time.Time
	shouldLog   bool

	// These describe the calls since the last success. failedKeys identifies the distinct messages that asked for a
	// retry, and failedTime is their handler time. failedCalls also counts rejected messages.
	failedKeys                 map[uint64]struct{}
	failedTime                 time.Duration
	failedCalls                int
	failingSince, lastFailedAt time.Time
	lastError                  error
	// newestFailure is when the last of the failedKeys first failed.
	newestFailure time.Time

	// failedNew counts the first attempts among these calls. wasFull is true if the consumer has reached its limit of
	// waiting messages since the last success.
	failedNew int
	wasFull   bool

	successes successes

	// probes counts the running retries that test whether the outage has ended. The next probe starts at nextProbeAt.
	// pause is the wait after the next failed probe.
	probes      int
	nextProbeAt time.Time
	pause       time.Duration
	// trials is how many last attempts may start now. It is 0 unless the state is recovering.
	trials int
}

// observe learns from an outcome. firstFailedAt is the message's first failure.
func (u *outage) observe(t *task, o redeliver.Outcome, firstFailedAt, now time.Time) {
	if o.Kind() != redeliver.OutcomeAck && o.Err() != nil && t.retries() == 0 {
		u.failedNew++
	}

	switch kind := o.Kind(); {
	case kind == redeliver.OutcomeAck:
		u.observeSuccess(t, now)
	case kind == redeliver.OutcomeDefer, kind == redeliver.OutcomeRetry && o.Err() == nil:
		// The handler only asked for a delay, which is neither a success nor a failure.
	case kind != redeliver.OutcomeRetry || errors.Is(o.Err(), redeliver.ErrPermanent):
		u.recordFailedCall(o.Err(), now) // an invalid message says nothing about the handler's dependencies
	default:
		u.recordFailedCall(o.Err(), now)
		u.observeFailure(t, firstFailedAt, now)
	}

	if t.turn == turnFreeProbe && o.Kind() != redeliver.OutcomeAck && u.nextProbeAt.IsZero() {
		u.nextProbeAt = now.Add(u.MaxPause) // no retry limit ends these probes, so every outcome needs a pause
	}

	isLong := !u.isOnlyFull() && now.Sub(u.successes.lastAt) >= logOutageAfter
	u.shouldLog = u.state == inOutage && (u.shouldLog || isLong)
}

func (u *outage) observeSuccess(t *task, now time.Time) {
	u.failedNew = 0
	u.wasFull = false
	if u.failedCalls > 0 {
		u.forgetFailures()
	}

	isWeighty := u.successes.add(t, now)
	switch {
	case u.state == noOutage:
	case u.successes.areSteadyAfter(u.steadyAfter):
		u.state = noOutage
		u.trials = 0
	case t.turn.isProbe():
		u.state = recovering
		u.trials += trialsPerSuccess
	case isWeighty:
		// Stray acks do not add up while no last attempt waits.
		u.state = recovering
		u.trials = max(u.trials, trialsPerSuccess)
	default:
		u.state = recovering
	}
}

func (u *outage) forgetFailures() {
	clear(u.failedKeys)
	u.failedTime = 0
	u.failedCalls = 0
	u.lastError = nil
	u.newestFailure = time.Time{}
	u.nextProbeAt = time.Time{}
}

// observeFailure learns from a call that asked for a retry.
func (u *outage) observeFailure(t *task, firstFailedAt, now time.Time) {
	switch {
	case u.state == inOutage:
	case u.state == recovering && t.turn.isProbe() && u.trials == 0:
		u.enter()
	case !u.isPoison(firstFailedAt):
		u.countTowardsOutage(t, firstFailedAt, now)
	}

	if u.state != inOutage || !t.turn.isProbe() {
		return
	}
	pause := u.pause
	if t.retries() == 0 {
		pause = min(pause, lastAttemptPause)
	} else if t.turn == turnFreeProbe {
		pause = u.MaxPause
	}
	u.nextProbeAt = now.Add(pause)
	u.pause = sleep.Backoff{Initial: initialProbePause, Max: u.MaxPause}.After(u.pause)
}

// isPoison reports whether a message has kept failing for MaxDelay while other messages succeeded steadily.
func (u *outage) isPoison(firstFailedAt time.Time) bool {
	return u.successes.lastAt.Sub(firstFailedAt) >= u.maxDelay() && u.successes.areSteadyAfter(firstFailedAt)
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
func (u *outage) countTowardsOutage(t *task, firstFailedAt, now time.Time) {
	if u.Disabled {
		return
	}
	key := t.key()
	if t.Message.ID == "" && !t.Message.Redelivered && t.retries() == 0 {
		key += t.Tag // new messages without ids may be identical
	}
	u.failedKeys[key] = struct{}{}
	u.failedTime += now.Sub(t.startedAt)
	u.newestFailure = later(u.newestFailure, firstFailedAt)

	// An outage begins when u.After different messages have failed. If the failures are slow, fewer messages suffice.
	// That shortcut is off if the application has raised u.After above its default.
	failsSlowly := len(u.failedKeys) >= min(u.After, max(2, u.workers)) &&
		u.failedTime >= time.Duration(u.workers)*failedTimePerWorker
	if len(u.failedKeys) < u.After && (!failsSlowly || u.After > redeliver.DefaultOutageAfter) {
		return
	}
	u.enter()
}

// enter begins an outage, or continues one from which the handler seemed to recover.
func (u *outage) enter() {
	if u.state == noOutage {
		u.beganAt = u.failingSince
		u.steadyAfter = u.newestFailure
	}
	u.state = inOutage
	u.trials = 0
	u.pause = min(initialProbePause, u.MaxPause)
}

// mayProbe reports whether another retry may run. Probes may hang, so half of the workers are kept for new messages.
func (u *outage) mayProbe() bool { return u.probes < max(1, u.workers/2) }

// paceProbes notes that a retry has its turn. The next probe waits until this probe ends or seems to hang.
func (u *outage) paceProbes(now time.Time, handlerTime time.Duration) {
	u.trials = max(0, u.trials-1)
	u.nextProbeAt = now.Add(max(u.MaxPause, redeliver.DefaultOutageMaxPause) + 3*handlerTime)
}

func (u *outage) finishProbe() { u.probes, u.nextProbeAt = u.probes-1, time.Time{} }

// isFailing reports whether messages fail and none succeeds.
func (u *outage) isFailing(now time.Time) bool {
	isPersistent := u.failedCalls >= redeliver.DefaultOutageAfter ||
		u.failedCalls >= failingCalls && now.Sub(u.failingSince) >= failingFor
	return isPersistent && now.Sub(u.lastFailedAt) < degradedFor
}
