package consumer

import (
	"math"
	"time"
)

// takeDue removes the held tasks and shed retries that are due. An outage postpones a shed retry before its requeue,
// because its next delivery would bring the message back into memory.
func (in *intake) takeDue(now time.Time) endedWaits {
	due := endedWaits{whole: in.held.takeDue(now)}
	quota := in.returnQuota(now)
	for in.shed.isDue(now) {
		if len(due.shed) >= quota && now.Sub(in.shed.nextDue()) < maxOverdue {
			break
		}
		r := in.shed.pop()

		mayPostpone := in.outage.state == inOutage && r.fate == FateRetried && !r.isEarly && !in.waitsAfterReturn(r)
		if mayPostpone && r.state == shedForDelay {
			r.state = shedPostponed
			r.due = in.postponedUntil(r)
			in.shed.add(r)
			continue
		}

		in.prepareReturn(r)
		due.shed = append(due.shed, r)
	}

	if len(due.shed) > 0 {
		in.nextReturnAt = now.Add(min(max(in.handlerTime/4, minReturnPause), maxReturnPause))
	}

	due.shed = append(due.shed, in.takeRefill(now)...)
	return due
}

// In an outage, shed retries are requeued with a pause, and at most maxOverdue after their time.
const (
	minReturnPause = time.Millisecond
	maxReturnPause = time.Second / 2
	maxOverdue     = 15 * time.Minute
)

// returnQuota returns how many shed retries may be requeued now. They come back ahead of new messages. So in an outage,
// they get only the workers that no new message needs.
func (in *intake) returnQuota(now time.Time) int {
	switch {
	case in.outage.state != inOutage:
		return math.MaxInt
	case now.Before(in.nextReturnAt), in.ready.len() > 0:
		return 0
	default:
		return in.workers - in.busy
	}
}

// nextReturn returns when the next shed retry is requeued if nothing changes, or zero.
func (in *intake) nextReturn() time.Time {
	due := in.shed.nextDue()
	if due.IsZero() || in.outage.state != inOutage {
		return due
	}

	if paced := later(due, in.nextReturnAt); in.returnQuota(paced) > 0 {
		return paced
	}
	return due.Add(maxOverdue)
}

// waitsAfterReturn reports whether a shed retry is a last attempt with a long wait. It waits after its delivery, where
// it can serve as a probe.
func (in *intake) waitsAfterReturn(r *shedRetry) bool {
	return int(r.nextRetries) >= in.policy.MaxRetries && in.waitsLong()
}

// postponedUntil returns the end of a shed retry's postponement, which must not reach the consumer timeout.
func (in *intake) postponedUntil(r *shedRetry) time.Time {
	attemptsLeft := max(1, in.policy.MaxRetries+1-int(r.nextRetries))
	return earlier(r.due.Add(in.outage.maxDelay()/time.Duration(attemptsLeft)), r.received.Add(in.policy.MaxUnacked))
}

// prepareReturn notes what the next delivery of a shed retry must know. The history is too small to keep that for all
// waiting retries.
func (in *intake) prepareReturn(r *shedRetry) {
	if r.failure == nil || r.state == shedInherited {
		return
	}
	isInOutage := in.outage.state == inOutage
	r.failure.isExpedited = isInOutage && r.state == shedPostponed

	record := in.history.findOrCreate(r.key)
	record.firstFailedAt = r.failure.firstAt
	if r.state == shedUntilReturn {
		record.lastWaitSince = r.lastWaitSince
	} else if r.fate == FateRetried && isInOutage && in.waitsAfterReturn(r) {
		record.lastWaitSince = later(r.due, in.outage.beganAt)
	}
}
