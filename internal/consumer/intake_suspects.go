package consumer

import (
	"cmp"
	"slices"
	"time"
)

// A suspect is a message that may have crashed a process. A crash raises the delivery count of every unacked message;
// such a delivery is called lost. Messages that are always delivered with the crashing message would reach the delivery
// limit with it. Suspects therefore run one at a time; each such run is called a turn. A suspect that has lost many
// deliveries is also isolated: the broker delivers nothing else meanwhile.
//
// A message that still crashes would be the first delivery of every new process, until the broker's limit. So suspects
// yield once in each process: they wait while the other messages run.

const (
	// suspectLosses is how many deliveries a message must have lost, beyond its retries, to be isolated.
	suspectLosses = 3
	// A suspect waits for transitWait, so that the deliveries in transit run before it. If the transport pulls, an
	// isolated suspect waits for pullTransitWait, so that the open requests end.
	transitWait, pullTransitWait = 250 * time.Millisecond, 5 * time.Second
	// ackPause is the pause between two suspects, so that a crash does not lose the previous ack.
	ackPause = 50 * time.Millisecond
	// maxTurnDuration keeps a suspect that hangs from stopping the consumer permanently.
	maxTurnDuration = time.Hour

	// yieldLosses is how many deliveries a message must have lost to yield.
	yieldLosses = suspectLosses + 1
	// Suspects yield until no other message has run for yieldQuietTime, and for at most maxYield. Lost connections make
	// innocent suspects too.
	yieldQuietTime, maxYield = time.Second, 5 * time.Minute
	// A message does not yield on its last urgentDeliveries, so that no further fault can cost it its handler call.
	urgentDeliveries = 5
)

type suspects struct {
	policy *Policy
	// nearLimitCount is the delivery count from which a message is a suspect because the broker's limit allows it only
	// two deliveries, including the current one. It is 0 if the message is isolated before that. Ordinary retries may
	// also cause such a count. These suspects therefore run one at a time, but concurrently with other messages.
	nearLimitCount int64
	// retrySeenAt is the time of the latest evidence that retries do explain such counts.
	retrySeenAt time.Time

	waiting []*task
	running *task
	// startAt is the earliest start of the next suspect.
	startAt time.Time
	// singleDelivery limits the prefetch to one delivery. It is set at startup and by an isolated message, and cleared
	// when an ordinary message is delivered.
	singleDelivery bool

	// yieldedAt is when the suspects began to yield, or zero if they never have. yieldUntil is zero unless they still do.
	yieldedAt, yieldUntil time.Time
}

// classify decides whether a new delivery is a suspect. A message that this process has already handled is not.
func (s *suspects) classify(t *task, u *outage) {
	// In an outage that outlasts the consumer timeout, the other instances requeue their retries. A high delivery count
	// is then no sign of a crash.
	mayBeRequeued := u.state == inOutage && t.Received.Sub(u.beganAt) > s.policy.MaxUnacked
	isNearLimit := s.nearLimitCount > 0 && t.Count >= s.nearLimitCount && t.Received.Sub(s.retrySeenAt) > degradedFor
	t.isSuspect = t.Message.Redelivered && !t.wasAttempted && !mayBeRequeued && !s.policy.NeverGivesUp &&
		(isNearLimit || s.policy.lostDeliveries(&t.Delivery) >= suspectLosses)
	s.singleDelivery = s.singleDelivery && s.isolates(t)
}

// isolates reports whether the broker should deliver nothing else while a task waits or runs.
func (s *suspects) isolates(t *task) bool {
	return t != nil && t.isSuspect && s.policy.lostDeliveries(&t.Delivery) >= suspectLosses
}

func (s *suspects) len() int {
	if s.running != nil {
		return len(s.waiting) + 1
	}
	return len(s.waiting)
}

// wantsSingleDelivery reports whether the consumer wants only one delivery.
func (s *suspects) wantsSingleDelivery() bool {
	if s.isYielding() {
		return false
	}
	return s.singleDelivery || s.isolates(s.running) || slices.ContainsFunc(s.waiting, s.isolates)
}

func (s *suspects) add(t *task, now time.Time) {
	switch {
	case s.wantsSingleDelivery():
	case s.isolates(t) && s.policy.DelayStep > 0:
		s.startAt = now.Add(pullTransitWait)
	case s.len() == 0:
		s.startAt = now.Add(transitWait)
	}
	s.waiting, s.singleDelivery = append(s.waiting, t), s.isolates(t)

	isFirstYield := s.yieldedAt.IsZero() && s.running == nil
	switch {
	case slices.ContainsFunc(s.waiting, s.isUrgent):
		s.yieldUntil = time.Time{}
	case isFirstYield && s.policy.lostDeliveries(&t.Delivery) >= yieldLosses:
		s.yieldedAt, s.yieldUntil = now, now.Add(min(maxYield, cmp.Or(s.policy.MaxUnacked/6, maxYield)))
	}
}

// isUrgent reports whether a task has only a few deliveries left.
func (s *suspects) isUrgent(t *task) bool {
	limit := cmp.Or(s.policy.DeliveryLimit, s.policy.NativeLimit, s.policy.RedriveLimit)
	return limit > 0 && t.Count >= limit-urgentDeliveries
}

func (s *suspects) isYielding() bool { return !s.yieldUntil.IsZero() && len(s.waiting) > 0 }

// yieldDeadline returns when the suspects stop yielding if no further message arrives, or zero.
func (in *intake) yieldDeadline() time.Time {
	s := &in.suspects
	if !s.isYielding() {
		return time.Time{}
	}

	quietAt := later(in.lastProgress, s.yieldedAt).Add(yieldQuietTime)
	if in.busy+in.ready.len() == 0 && quietAt.Before(s.yieldUntil) {
		return quietAt
	}
	return s.yieldUntil
}

// endExpiredYield lets the suspects take their turns again.
func (in *intake) endExpiredYield(now time.Time) {
	if s := &in.suspects; s.isYielding() && !in.yieldDeadline().After(now) {
		s.yieldUntil, s.startAt = time.Time{}, now.Add(transitWait)
	}
}

// hasSuspectSlot reports whether the key of a waiting suspect has a free slot.
func (in *intake) hasSuspectSlot() bool {
	return slices.ContainsFunc(in.suspects.waiting, func(t *task) bool { return !in.keys.isFull(t) })
}

// start takes the next suspect. The order of any two suspects is reversed each time that they are redelivered, so a
// harmless message runs before the crashing message after at most two crashes. Among suspects that are not isolated,
// the message that is closest to the delivery limit goes first. It passes over those whose keys have no free slot.
func (s *suspects) start(isKeyFull func(*task) bool) *task {
	candidates := slices.DeleteFunc(slices.Clone(s.waiting), isKeyFull)

	// The rank is the message's key, with all bits inverted if its delivery count is odd.
	rank := func(t *task) uint64 { return t.key() ^ -uint64(t.Count&1) } //nolint:gosec // 0 or 1
	s.running = slices.MinFunc(candidates, func(a, b *task) int {
		if a.Count != b.Count && !s.isolates(a) && !s.isolates(b) {
			return cmp.Compare(b.Count, a.Count)
		}
		return cmp.Compare(rank(a), rank(b))
	})
	s.waiting = slices.DeleteFunc(s.waiting, s.running.is)
	return s.running
}

// endTurn lets the next suspect run.
func (s *suspects) endTurn(now time.Time) {
	s.running.isSuspect, s.running = false, nil
	if len(s.waiting) > 0 {
		s.startAt = later(s.startAt, now.Add(ackPause))
	}
}

// turnDeadline returns when the running suspect's turn ends at the latest, or zero.
func (s *suspects) turnDeadline() time.Time {
	if s.running == nil {
		return time.Time{}
	}
	return s.running.startedAt.Add(maxTurnDuration)
}

// endExpiredTurn ends a turn that is over, or whose delivery is gone.
func (s *suspects) endExpiredTurn(now time.Time) {
	if s.running != nil && (!s.turnDeadline().After(now) || s.running.session.hasEnded.Load()) {
		s.endTurn(now)
		s.singleDelivery = false
	}
}

// releaseRetriedSuspects turns suspects into ordinary tasks if retries can explain their delivery counts.
func (in *intake) releaseRetriedSuspects(now time.Time) {
	s := &in.suspects
	s.retrySeenAt = now
	s.waiting = slices.DeleteFunc(s.waiting, func(t *task) bool {
		t.isSuspect = s.isolates(t)
		if !t.isSuspect {
			in.add(t, now)
		}
		return !t.isSuspect
	})
}
