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

// A pulse is detected if the count changes pulseSteps times within pulseSamples readings.
const pulseSteps, pulseSamples = 3, 10

// PulseDetector recognizes a pulse in successive consumer counts. The zero value is ready to use.
type PulseDetector struct{ counts []int }

// Observe adds a count, and reports whether it continues a pulse.
func (d *PulseDetector) Observe(consumers int) bool {
	d.counts = append(d.counts[max(0, len(d.counts)-pulseSamples+1):], consumers)
	previous := d.counts[max(0, len(d.counts)-2)]
	low, high := min(previous, consumers), max(previous, consumers)
	if low == 0 || high-low != PulseConsumers { // a queue without a leader reports 0 consumers
		return false
	}
	// Keep only the readings that equal low or high, and collapse repeats. N remaining readings mean N-1 changes.
	levels := slices.DeleteFunc(slices.Clone(d.counts), func(n int) bool { return n != low && n != high })
	return len(slices.Compact(levels)) > pulseSteps
}
