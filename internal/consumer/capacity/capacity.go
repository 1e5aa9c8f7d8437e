// Package capacity computes the default numbers of a consumer's workers and messages. The library validates a
// configuration with them, and the engine runs it with them.
package capacity

import "cmp"

// The defaults, and the largest prefetch that AMQP can ask for.
const (
	DefaultWorkers = 8
	DefaultMaxHeld = 64
	MaxPrefetch    = 1<<16 - 1
)

// Limits has the fields of the library's Config whose defaults depend on each other. Zero means unset.
type Limits struct {
	Workers, MaxHeld, Prefetch  int
	BatchSize, BatchConcurrency int
	NoPrefetch                  bool
}

// WithDefaults fills in the unset limits.
func (l Limits) WithDefaults() Limits {
	if l.BatchSize > 0 {
		l.BatchConcurrency = cmp.Or(l.BatchConcurrency, 1)
		l.Workers = cmp.Or(l.Workers, l.batchWorkers())
	}
	l.Workers = cmp.Or(l.Workers, DefaultWorkers)

	switch {
	case l.Prefetch == 0 && l.MaxHeld == 0:
		l.MaxHeld = DefaultMaxHeld
	case l.MaxHeld == 0:
		l.MaxHeld = max(0, l.Prefetch-l.Workers)
	}
	l.Prefetch = cmp.Or(l.Prefetch, l.Workers+l.MaxHeld)
	return l
}

// batchWorkers counts one worker for each message of the running batches. It adds the workers that fill the next batch
// meanwhile, if the prefetch allows that.
func (l Limits) batchWorkers() int {
	running := l.BatchSize * l.BatchConcurrency
	withNextBatch := running + l.BatchSize

	available := cmp.Or(l.Prefetch, MaxPrefetch-DefaultMaxHeld) - l.MaxHeld
	if l.NoPrefetch || withNextBatch > available {
		return running
	}
	return withNextBatch
}
