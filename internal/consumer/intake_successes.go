package consumer

import "time"

// Successes are steady once they have steadyPoints. Each has one point, so that a batch of stray acks counts for
// little. A weighty success has weightyPoints: it is that of a postponed retry, or comes successSpacing after the last
// weighty one.
const (
	steadyPoints   = 64
	weightyPoints  = 8
	successSpacing = 250 * time.Millisecond
)

// successes has the recent calls that succeeded.
type successes struct {
	// points is a ring with the start of the call that earned each of the latest points. oldest is its next index.
	points [steadyPoints]time.Time
	oldest int
	// lastAt is the latest start of a call that succeeded.
	lastAt time.Time
	// weightyAt is when the last weighty success ended.
	weightyAt time.Time
}

// add records a task's success, and reports whether it is weighty.
func (s *successes) add(t *task, now time.Time) (isWeighty bool) {
	s.lastAt = later(s.lastAt, t.startedAt)

	points := 1
	isWeighty = t.turn.isProbe() || now.Sub(s.weightyAt) >= successSpacing
	if isWeighty {
		points = weightyPoints
		s.weightyAt = now
	}

	for range points {
		s.points[s.oldest] = t.startedAt
		s.oldest = (s.oldest + 1) % steadyPoints
	}
	return isWeighty
}

// areSteadyAfter reports whether the calls that started after a time have steadyPoints.
func (s *successes) areSteadyAfter(since time.Time) bool { return s.points[s.oldest].After(since) }
