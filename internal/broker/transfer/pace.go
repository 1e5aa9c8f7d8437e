package transfer

import (
	"fmt"
	"math"
	"time"
)

// ProgressInterval is how often a scan, move or purge reports its progress.
const ProgressInterval = 250 * time.Millisecond

// minRate is one message a day. At lower rates, the pause between messages can overflow a time.Duration.
const minRate = 1.0 / (24 * 60 * 60)

// ValidatePace returns an error for an invalid message limit or rate (in messages per second). 0 means unlimited.
func ValidatePace(limit int, rate float64) error {
	switch {
	case math.IsNaN(rate), rate > 0 && rate < minRate:
		return fmt.Errorf("invalid rate %v: use at least %g messages per second (one a day), or 0 for no limit",
			rate, minRate)
	case limit < 0, rate < 0:
		return fmt.Errorf("limit %d, rate %v: they must not be negative", limit, rate)
	}
	return nil
}
