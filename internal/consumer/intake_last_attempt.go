package consumer

import (
	"container/heap"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// In an outage, a message's last attempt waits for steady successes. Poison messages on an idle topic look the same,
// so the wait ends after lastWaitFactor times the sum of the topic's delays, or after maxLastWait. Meanwhile the
// waiting messages take turns as free probes, which spend no attempt.
const (
	lastWaitFactor = 3
	maxLastWait    = time.Hour
)

// lastWait is a task's wait for its last attempt.
type lastWait struct {
	// since and until are zero until the wait begins. probedAt is the start of the task's latest free probe.
	since, until, probedAt time.Time
}

// waitedForOutage reports whether an outage has postponed the task's last attempt for long.
func (t *task) waitedForOutage() bool { return !t.lastWait.since.IsZero() }

// lastWaitLimit returns the longest wait of a last attempt. maxDelay is the application's Outage.MaxDelay, or 0.
func (p *Policy) lastWaitLimit(maxDelay time.Duration) time.Duration {
	if maxDelay > 0 {
		return maxDelay
	}
	const noJitter = 0.5
	var sum time.Duration
	for retry := 0; retry < p.MaxRetries && sum < maxLastWait && !p.NeverGivesUp; retry++ {
		sum += min(p.delay(retry, noJitter), maxLastWait)
	}
	return min(max(lastWaitFactor*sum, redeliver.DefaultOutageMaxDelay), maxLastWait)
}

// isLastRetry reports whether a task has had retries, and has none left.
func (in *intake) isLastRetry(t *task) bool {
	return t.retries() > 0 && t.retries() >= in.policy.MaxRetries
}

// waitsLong reports whether last attempts wait so long that only a free probe would notice the recovery in time.
func (in *intake) waitsLong() bool { return in.lastWaitLimit > redeliver.DefaultOutageMaxDelay }

// beginLastWait begins or continues the wait of a task's last attempt, and returns its end.
func (in *intake) beginLastWait(t *task) time.Time {
	u, w := &in.outage, &t.lastWait
	if !w.since.Before(u.beganAt) {
		return w.until // it returns from a probe
	}

	// The history keeps the start of the wait while the consumer timeout forces the message back to the broker.
	r := in.history.findOrCreate(t.key())
	if r.lastWaitSince.Before(u.beganAt) {
		r.lastWaitSince = later(t.queuedAt, u.beganAt)
	}
	w.since = r.lastWaitSince
	w.until = later(in.lastWaitEnd(t), w.since.Add(u.maxDelay()))
	return w.until
}

// lastWaitEnd applies give_up_after and the broker's limits to a wait that has begun.
func (in *intake) lastWaitEnd(t *task) time.Time {
	p, u, since := in.policy, &in.outage, t.lastWait.since
	if u.isOnlyFull() && !u.successes.lastAt.IsZero() {
		return since // poison messages fill the consumer, and no success can come before they have left
	}

	end := since.Add(in.lastWaitLimit)

	if firstSeen := t.Message.FirstSeen; !firstSeen.IsZero() {
		if p.GiveUpAfter > 0 {
			end = earlier(end, firstSeen.Add(p.GiveUpAfter))
		}
		if retention := in.retentionOf(t); retention > 0 {
			end = earlier(end, firstSeen.Add(topology.MaxWaitAge(retention)))
		}
	}
	if !in.mayOutlastDelivery(t) {
		end = earlier(end, t.Received.Add(p.MaxUnacked/4*3))
	}
	return end
}

// retentionOf returns the age at which the broker deletes a task's message, or 0.
func (in *intake) retentionOf(t *task) time.Duration {
	if s, ok := t.session.Session.(RetentionReporter); ok {
		if retention := s.Retention(&t.Delivery); retention > 0 {
			return retention
		}
	}
	return in.policy.Retention
}

// mayOutlastDelivery reports whether a wait may go on after the requeue that the consumer timeout forces.
func (in *intake) mayOutlastDelivery(t *task) bool {
	p := in.policy
	mayExpire := t.Message.Expiration != "" || p.Retention > 0
	isNearLimit := p.NativeLimit > 0 && t.Count >= p.NativeLimit/2 && !in.requeuesFreely
	// An unknown message may have been requeued already. If each delivery began a new wait, the wait might never end.
	mayHaveWaited := !t.wasAttempted && t.Received.Sub(in.outage.beganAt) > p.MaxUnacked
	return p.Counts != topology.CountsDeliveries && !mayExpire && !isNearLimit && !mayHaveWaited
}

// nextProbe returns when a postponed task starts next: at the end of its wait, or to test whether the outage has ended.
func (in *intake) nextProbe() time.Time {
	u := &in.outage
	first := in.postponed.heap[0]

	switch {
	case u.trials > 0:
		return time.Time{}
	case !u.mayProbe():
		return first.due
	case !in.isLastRetry(first.task):
		return earlier(first.due, u.nextProbeAt)
	case in.waitsLong():
		// A free probe is an extra call. Poison messages among healthy ones cause many short outages, which need none.
		return earlier(first.due, later(u.nextProbeAt, u.failingSince.Add(u.MaxPause)))
	default:
		return first.due
	}
}

// popPostponed removes the postponed task that runs next.
func (in *intake) popPostponed(now time.Time) (*task, turn) {
	first := in.postponed.heap[0]
	if !in.isLastRetry(first.task) || !first.due.After(now) {
		return in.postponed.pop().task, turnProbe
	}

	// A poison message never shows the recovery, so take the last attempt whose probe is longest ago. Among equals, the
	// message that began to wait last is the least likely to be poison.
	index, probe := 0, first
	for i, x := range in.postponed.heap {
		order := x.lastWait.probedAt.Compare(probe.lastWait.probedAt)
		isBetter := order < 0 || order == 0 && x.due.After(probe.due)
		if isBetter && in.isLastRetry(x.task) {
			index, probe = i, x
		}
	}
	heap.Remove(&in.postponed.heap, index)
	in.postponed.updateTotals(probe, -1)

	if in.outage.trials > 0 {
		return probe.task, turnProbe
	}
	probe.lastWait.probedAt = now
	return probe.task, turnFreeProbe
}

// continueLastWait makes a free probe wait again if its outcome has only exhausted the retries. It reports whether it
// did.
func (c *Consumer) continueLastWait(t *task, o redeliver.Outcome) bool {
	if t.turn != turnFreeProbe {
		return false
	}
	p, f := c.policy(), c.facts(t)
	if p.Decide(f, o).Cause != CauseExhausted {
		return false
	}
	c.log.Debug("message keeps waiting: the outage has not ended", messageAttrs(t, "error", o.Err())...)

	if retryStore := t.session.retryStore; retryStore != nil {
		retryStore.Wait(&t.Delivery, t.retries(), time.Time{})
	}
	now := c.clock.Now()
	delay := min(o.Delay(), t.lastWait.until.Sub(now))
	if p.remainingHold(f) == 0 && t.lastWait.until.Sub(t.Received) > p.MaxUnacked {
		// Another call could run into the consumer timeout. Any delay makes enqueue requeue the message first.
		delay = max(delay, time.Second)
	}
	if delay > 0 {
		t.Due = now.Add(delay)
	}
	c.enqueue(t)
	return true
}

func earlier(a, b time.Time) time.Time {
	if b.Before(a) {
		return b
	}
	return a
}
