package kafkatransport

import (
	"math"
	"sync/atomic"
	"time"
)

// A session reads ahead only what its workers will soon need. If the sessions of a process need more than processBytes
// together, each gets a part in proportion to its need. A stalled session needs almost nothing, so it slows no other.
const (
	// minReadAhead is small, because Kafka returns a whole batch anyway.
	minReadAhead = 64 << 10
	processBytes = 2 * maxReadyBytes
	// maxProcessExcess is how far all sessions together may exceed their budgets, before they close their [fetchGate].
	maxProcessExcess = 8 << 20

	// Delivered bytes fade out with takenHalfLife, which leaves those of about half a second. A session needs
	// takenFactor times as many, so that its read-ahead grows quickly, and covers the delay of a resumed partition.
	takenHalfLife = 350 * time.Millisecond
	takenFactor   = 4
)

// processNeed is the sum of the needs of all sessions, and processExcess of what they have buffered beyond their
// budgets.
var processNeed, processExcess atomic.Int64

// readAhead measures how many bytes a session needs. The session's lock guards it.
type readAhead struct {
	// takenBytes counts the recent deliveries, and fadedAt is when it last faded.
	takenBytes int
	fadedAt    time.Time
	// need and excess are the session's parts of processNeed and processExcess.
	need, excess int
}

// budget returns how many bytes of deliverable records the session may buffer. s.mu is held.
func (s *session) budget(now time.Time) int {
	r := &s.readAhead
	takenBytes := r.takenBytes
	r.takenBytes = int(float64(takenBytes) * math.Exp2(-float64(now.Sub(r.fadedAt))/float64(takenHalfLife)))
	r.fadedAt = now

	// Slow calls can end in waves, and then each worker needs a record at once.
	waveBytes := s.unsettled.bytes / max(1, s.unsettled.count-s.unsettled.shed) * s.b.settings.Workers
	need := min(max(takenFactor*takenBytes, waveBytes, minReadAhead), s.readyLimit())
	if s.lifetime.Err() != nil {
		need = 0
	}

	total := processNeed.Add(int64(need - r.need))
	r.need = need
	if total > processBytes {
		need = int(int64(need) * processBytes / total)
	}
	budget := max(need, minReadAhead)

	excess := max(0, s.readyBytes()-budget)
	if s.lifetime.Err() != nil {
		excess = 0
	}
	processExcess.Add(int64(excess - r.excess))
	r.excess = excess
	return budget
}

// readyLimit returns the largest budget that the unsettled records allow. s.mu is held.
func (s *session) readyLimit() int {
	return min(max(sessionBytes-s.unsettled.bytes, minReadyBytes), maxReadyBytes)
}
