package rmqtransport

import (
	"cmp"
	"slices"
)

// cancelledConsumer is a consumer that a resize has replaced. A quorum queue counts it until its last delivery is
// settled.
type cancelledConsumer struct {
	lastTag   uint64
	unsettled int
}

// noteCancelled records the present consumer before it is replaced. t.mu is held.
func (t *tally) noteCancelled() {
	if t.currentCount > 0 {
		t.cancelled = append(t.cancelled, cancelledConsumer{t.lastTag, t.currentCount})
	}
}

// settleCancelled notes that a delivery of an earlier consumer is settled. t.mu is held.
func (t *tally) settleCancelled(tag uint64) {
	byLastTag := func(c cancelledConsumer, tag uint64) int { return cmp.Compare(c.lastTag, tag) }
	i, _ := slices.BinarySearchFunc(t.cancelled, tag, byLastTag)
	if i == len(t.cancelled) {
		return
	}

	t.cancelled[i].unsettled--
	if t.cancelled[i].unsettled == 0 {
		t.cancelled = slices.Delete(t.cancelled, i, i+1)
	}
}

// subscriptions returns how many consumers of the queue the broker counts for the newest session. It errs low for
// a session that has stopped, because a count that is too high could hide another instance.
func (b *Broker) subscriptions() int {
	s := b.newest.Load()
	switch {
	case s == nil || s.hasEnded.Load() || s.stopped.Load():
		return 0
	case !b.cfg.Quorum:
		return 1
	}

	s.mu.Lock()
	defer s.mu.Unlock()
	return 1 + len(s.cancelled)
}
