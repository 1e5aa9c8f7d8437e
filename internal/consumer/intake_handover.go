package consumer

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A handover passes a sequenced topic to the next consumer. The session closes, and a quorum queue counts a delivery
// of every unacked message, also of those that wait behind a retry. Requeuing them uncounted, or republishing them,
// would let later messages overtake them. So once the delivery limit is near, a shutdown finishes them instead.

// spareHandovers is how many deliveries are left when a failing message stops blocking its key. Its successors may need
// several shutdowns, and replicas that stop together may pass them on without handling any.
const spareHandovers = 5

// countsHandovers reports whether a message's delivery count counts ended sessions, and no retries.
func (p *Policy) countsHandovers() bool { return p.Sequenced && p.Counts == topology.CountsRequeues }

// isLastChance reports whether a task must not wait for a retry beyond its session.
func (p *Policy) isLastChance(t *task) bool {
	threshold := p.NativeLimit
	if t.handovers > 0 || t.retries() > 1 {
		threshold = max(p.NativeLimit-spareHandovers, min(int64(p.MaxRetries), p.NativeLimit-1))
	}
	return p.countsHandovers() && t.Count >= threshold
}

// runsBeforeHandover reports whether a shutdown handles a task because handovers have used up its deliveries, or half
// of them.
func (in *intake) runsBeforeHandover(t *task, now time.Time) bool {
	p := in.policy
	if !p.countsHandovers() || t.Count < p.NativeLimit/2 || t.Count == 0 {
		return false
	}
	inTime := now.Add(in.handlerTime - in.batchWait).Before(in.cancelAt)
	return t.Count >= p.NativeLimit || inTime && !in.paused && in.rateLimit.rate == 0
}

// endsWait reports whether a shutdown ends a task's wait for a retry, for a last attempt.
func (in *intake) endsWait(t *task, next Action, now time.Time) bool {
	return next.Target == nil && in.policy.isLastChance(t) && in.runsInShutdown(t, now)
}

// endWaits makes the held tasks ready that get a last attempt in a shutdown.
func (in *intake) endWaits(now time.Time) {
	for _, x := range in.held.take(func(t *task) bool { return t.IsWornOut }) {
		x.setRetries(x.next.RetryCount)
		in.ready.push(x.task)
	}

	for _, x := range in.held.take(in.policy.isLastChance) {
		if in.endsWait(x.task, x.next, now) {
			in.ready.push(x.task)
		} else {
			in.held.add(x)
		}
	}
}
