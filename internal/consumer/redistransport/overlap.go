package redistransport

import (
	"cmp"
	"slices"
	"time"
)

// overlap lets two turns be in flight, each for half of the window. The server then works on one while the workers
// handle the other. Only turns that ack and read overlap. Every other turn waits until it is alone.
type overlap struct {
	// turns counts the overlapping turns in flight, and places the most pending entries that they stand for.
	turns, places int
	// failure is the first error of one.
	failure error
}

// mayOverlap reports whether the next turn only acks and reads. One worker gets its entries in order, and a small window
// is not worth dividing. s.leases is locked.
func (s *session) mayOverlap(now time.Time) bool {
	return s.b.workers > 1 && s.leases.Places() >= 4*s.b.workers &&
		s.loaded && s.overlap.failure == nil && s.outage.Load() == nil &&
		s.unread && now.Before(s.sweepAt) && now.Before(s.claimAt) &&
		!slices.ContainsFunc(s.queue, func(x settlement) bool { return x.verb != verbAck })
}

// halve limits an overlapping turn, and returns how many acks it takes. It reads nothing for the acks that it leaves.
// s.leases is locked.
func (s *session) halve(t *turn) (acks int) {
	half := min(s.leases.Places()/2, maxBatch)
	acks = min(len(s.queue), half)
	t.want = max(0, min(t.want, half, s.leases.Free()-s.overlap.places-(len(s.queue)-acks)))
	t.owns += s.overlap.places
	return acks
}

func (t turn) places() int { return max(t.want, len(t.settle)) }

// takeOverlapping carries out a turn beside the loop.
func (s *session) takeOverlapping(t turn) {
	err := s.take(s.alive, t)
	s.leases.Lock()
	s.overlap.turns, s.overlap.failure = s.overlap.turns-1, cmp.Or(s.overlap.failure, err)
	s.leases.Unlock()
	signal(s.wake)
}
