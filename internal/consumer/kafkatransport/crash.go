package kafkatransport

import "math/rand/v2"

// crashTrackingSpan is how many offsets are tracked after a crash. Before a tracked record's handler is called, a
// commit raises the record's crash count in the commit metadata. The partition's next owner can thus tell which record
// was running. The span starts at the mark, the end of the delivered offsets in the last commit. If the record that
// caused the crash lies further on, the process crashes again, but each time this much closer.
const crashTrackingSpan = 1024

// maxTrackedRetries bounds how many waiting retries of a crashed owner are tracked, because each costs a commit while
// new records wait. Of more retries, each owner tracks a random sample. A retry that crashes the process is thus found
// after some more crashes, and its crash count then keeps it tracked.
const maxTrackedRetries = 10_000

// shareCrashTracking divides maxTrackedRetries among newly assigned partitions.
func shareCrashTracking(assigned []*partition) {
	var inherited int64
	for _, p := range assigned {
		if p.priorState.Open {
			inherited += p.priorState.Count(0, p.priorState.Mark)
		}
	}

	for _, p := range assigned {
		p.untrackedShare = max(0, 1-maxTrackedRetries/float64(max(1, inherited)))
	}
}

// mustTrack reports whether the handler calls of a new entry are committed before they begin.
func (p *partition) mustTrack(e *entry) bool {
	switch {
	case e.history.Crashes > 0:
		return true
	case e.offset >= p.trackCrashesTo:
		return false
	case e.offset >= p.priorState.Mark-crashTrackingSpan: // its first call may have been running
		return true
	default:
		return rand.Float64() >= p.untrackedShare //nolint:gosec // it is a sample
	}
}
