package rmqtopology

import (
	"slices"
	"time"
)

// A pulse asks consumers to requeue the unacked messages that wait in them for a retry. It is sent by a migration,
// which recreates a queue without losing its messages. The migration repeatedly subscribes and cancels PulseConsumers
// idle consumers, so that the queue's consumer count alternates. That count is the only signal that needs just read
// permission on the queue, is never delivered to other consumers, and stops if the migration is killed.
//
// Deployed consumers depend on these values.
const (
	// PulseConsumers is how many consumers a pulse adds.
	PulseConsumers = 5
	// PulsePoll is how often a consumer reads the count.
	PulsePoll = 500 * time.Millisecond
	// PulseStep is how long the migration waits before it changes the consumer count again.
	PulseStep = 600 * time.Millisecond
	// ArgReleases is a consumer argument. It says that the consumer responds to a pulse by requeuing the messages that
	// wait in it.
	ArgReleases = "x-redeliver-releases"
)

const (
	// pulseSamples is how many readings the detector keeps.
	pulseSamples = 10
	// A pulse is detected if the count changes exactSteps times between two levels, or driftingSteps times while those
	// levels fall by up to maxDrift in a reading.
	exactSteps    = 3
	driftingSteps = 5
	maxDrift      = 3
)

// PulseDetector recognizes a pulse in successive consumer counts. The zero value is ready to use.
type PulseDetector struct{ counts []int }

// Observe adds a count, and reports whether it continues a pulse.
func (d *PulseDetector) Observe(consumers int) bool {
	// The count is unknown: the queue has no leader, or the caller could not ask.
	if consumers == 0 {
		return false
	}

	d.counts = append(d.counts[max(0, len(d.counts)-pulseSamples+1):], consumers)
	return len(d.counts) > 1 && (d.isExactPulse() || d.isDriftingPulse())
}

func (d *PulseDetector) isExactPulse() bool {
	lastTwo := d.counts[len(d.counts)-2:]
	low := slices.Min(lastTwo)
	high := slices.Max(lastTwo)
	if high-low != PulseConsumers {
		return false
	}

	// Keep only the readings that equal low or high, and collapse repeats. N remaining readings mean N-1 changes.
	levels := slices.DeleteFunc(slices.Clone(d.counts), func(n int) bool { return n != low && n != high })
	return len(slices.Compact(levels)) > exactSteps
}

// isDriftingPulse recognizes a pulse on a falling count. A quorum queue counts a cancelled consumer until its last
// message is settled. Thousands of waiting retries leave dozens of such consumers, which end as the retries become due.
func (d *PulseDetector) isDriftingPulse() bool {
	var steps []int
	for i := 1; i < len(d.counts); i++ {
		steps = append(steps, pulseDirection(d.counts[i]-d.counts[i-1]))
	}
	if steps[len(steps)-1] == 0 {
		return false
	}

	steps = slices.DeleteFunc(steps, func(direction int) bool { return direction == 0 })
	return len(slices.Compact(steps)) >= driftingSteps
}

// pulseDirection returns 1 if a pulse's rise explains a change of the count, -1 if its fall does, and otherwise 0.
func pulseDirection(change int) int {
	for _, direction := range []int{1, -1} {
		// One consumer may also have been added, because a resize subscribes before it cancels.
		if drift := direction*PulseConsumers - change; drift >= -1 && drift <= maxDrift {
			return direction
		}
	}
	return 0
}
