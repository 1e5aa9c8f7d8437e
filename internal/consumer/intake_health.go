package consumer

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// stuckAfter is the minimum time for which all workers must be busy, with no handler returning, before health is
// degraded. initialStuckAfter applies instead until the first handler call has returned.
const stuckAfter, initialStuckAfter = time.Minute, 3 * time.Minute

// reportProblems quotes no error and no message id, because probes show health without a token.
func (in *intake) reportProblems(now time.Time, maxHeld int, fullRemedy string, reportDegraded func(string, ...any)) {
	if in.paused {
		reportDegraded("the consumer is paused: no message is handled until Resume is called")
	}
	full := in.describeFull(maxHeld, fullRemedy)
	if full != "" {
		reportDegraded("%s", full)
	}
	hasRetries := in.postponed.len()+in.held.len()+in.shed.len() > 0
	switch u := &in.outage; {
	case full != "" && u.isOnlyFull():
	case u.state == inOutage && (u.isFailing(now) || hasRetries || now.Sub(u.lastFailedAt) < degradedFor):
		reportDegraded("every message has failed since %s, so retries are slowed down; check the handler's dependencies",
			u.failingSince.Format(time.RFC3339))
	case u.isFailing(now):
		reportDegraded("every message has failed since %s (%d calls); check the handler and its dependencies",
			u.failingSince.Format(time.RFC3339), u.failedCalls)
	}
	stuckLimit := in.stuckLimit()
	if in.allWorkersHang(now) {
		reportDegraded("no handler has returned since %s, and all %d workers are busy; "+
			"check whether they hang, and set HandlerTimeout",
			in.lastProgress.Format(time.RFC3339), in.workers)
	}
	if n := in.countHungKeys(now); n > 0 {
		reportDegraded("no handler has returned for %s for some keys (%d), so their messages wait; "+
			"check whether they hang, and set HandlerTimeout", stuckLimit, n)
	}
	if in.batchHangs(now) {
		reportDegraded("a batch has not ended for %s; check whether its handler hangs, and set HandlerTimeout", stuckLimit)
	}
	if t := in.suspects.running; in.suspects.isolates(t) && !in.policy.countsHandovers() {
		reportDegraded("a message may have crashed a consumer, so it has been isolated since %s; the log has its id",
			t.startedAt.Format(time.RFC3339))
	}
	if !in.isAdaptive && in.lanes != nil {
		if n := in.blockedInLanes(now.Add(-stuckLimit)); n > in.prefetch/2 {
			reportDegraded("%d of %d prefetched messages wait behind others with the same key, which blocks delivery "+
				"for other keys; check why the first ones fail or hang, or raise Prefetch on all instances", n, in.prefetch)
		}
	}
}

// stuckLimit is how long calls may run before they seem to hang.
func (in *intake) stuckLimit() time.Duration {
	if !in.hasMeasured {
		return initialStuckAfter
	}
	return max(stuckAfter, 3*in.handlerTime)
}

// callsHang is the rule by which health, the log and operators' commands report hung calls.
func (in *intake) callsHang(now time.Time) bool {
	return in.allWorkersHang(now) || in.batchHangs(now) || in.countHungKeys(now) > 0
}

func (in *intake) allWorkersHang(now time.Time) bool {
	return in.busy == in.workers && now.Sub(in.lastProgress) > in.stuckLimit()
}

// batchHangs reports a hung batch while not all workers are busy. Such a batch blocks the idle workers too.
func (in *intake) batchHangs(now time.Time) bool {
	isStuck := func(t *task) bool { return t != nil && now.Sub(t.startedAt) > in.stuckLimit()+in.batchWait }
	return in.batchWait > 0 && in.busy < in.workers && slices.ContainsFunc(in.running, isStuck)
}

// String names the limit for an operator.
func (l waitingLimit) String() string {
	switch l {
	case limitOfMessages:
		return fmt.Sprint(redeliver.DefaultMaxWaiting, " messages")
	case limitOfRetries:
		return fmt.Sprint(redeliver.DefaultMaxRetrying, " messages")
	case limitOfBytes:
		return fmt.Sprint(MaxWaitingBytes>>20, " MiB")
	default:
		return fmt.Sprint(processBytes>>20, " MiB for all topics of the process")
	}
}

// describeFull says which limit of waiting messages is reached, and what to do. It returns "" if there is none.
func (in *intake) describeFull(maxHeld int, remedy string) string {
	if text := in.describeKeysFull(); text != "" {
		return text
	}

	waiting, _ := in.waiting()
	waiting += in.shed.len()
	deferred := in.held.deferred

	// Retries that are due do not count as waiting, so a full consumer is often somewhat below its limit.
	limit, part := in.nearestLimit()
	isFull := in.isFull() || in.isAdaptive && in.outage.wasFull && part > 0.5
	isAtLimit := !in.isAdaptive && in.held.len() >= cmp.Or(maxHeld, in.workers)
	switch {
	case isFull:
		if deferred > 0 && in.policy.delaysRequeue() {
			remedy = "use RetryAfter, which waits in the broker, or Reject messages that wait too long"
		}
		return fmt.Sprintf("the consumer is full: %d messages wait (%d deferred), and the limit is %s; "+
			"new messages are delivered only as these finish; %s", waiting, deferred, limit, remedy)
	case isAtLimit && maxHeld == 0:
		return fmt.Sprintf("waiting messages fill the prefetch of %d, and block the others; set NoPrefetch instead",
			in.prefetch)
	case isAtLimit && deferred > 0:
		return fmt.Sprintf("the limit of waiting messages is reached (max_held %d), %d of them deferred: "+
			"they may depend on messages behind them in the queue; raise MaxHeld, or Reject messages that wait too long",
			maxHeld, deferred)
	case isAtLimit:
		return fmt.Sprintf("the limit of waiting messages is reached (max_held %d): further retries block workers; "+
			"raise MaxHeld, or check why messages fail", maxHeld)
	}
	return ""
}

// blockedInLanes counts the tasks that wait behind a task that has failed, or that started before stuckSince. The
// other lanes move at the handler's speed.
func (in *intake) blockedInLanes(stuckSince time.Time) int {
	heads := in.held.tasks()
	for _, t := range slices.Concat(in.queued(), in.running) {
		if t != nil && (t.wasAttempted || !t.startedAt.IsZero() && t.startedAt.Before(stuckSince)) {
			heads = append(heads, t)
		}
	}
	return in.lanes.behind(heads)
}
