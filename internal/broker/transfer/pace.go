package transfer

import (
	"fmt"
	"math"
	"time"
)

// ProgressEvery is how often a run reports its progress.
const ProgressEvery = 250 * time.Millisecond

// slowest is the lowest rate, a message a day: the pauses of lower ones can overflow a duration.
const slowest = 1.0 / (24 * 60 * 60)

// ValidatePace refuses an impossible limit, or rate in messages per second. 0 is no limit.
func ValidatePace(limit int, rate float64) error {
	switch {
	case math.IsNaN(rate), rate > 0 && rate < slowest:
		return fmt.Errorf("invalid rate %v: use at least %g messages per second (one a day), or 0 for no limit", rate, slowest)
	case limit < 0, rate < 0:
		return fmt.Errorf("limit %d, rate %v: they must not be negative", limit, rate)
	}
	return nil
}
