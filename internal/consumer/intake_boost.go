package consumer

import (
	"math"
	"math/bits"
	"time"
)

const (
	// A boost prefetches at most boostPerWorker messages for each worker. Each prefetched message costs memory, runs
	// before a later message of a higher priority, and can lose a retry in a crash or a deploy.
	boostPerWorker = 4
	maxBoost       = 512
	boostBytes     = 32 << 20
	// boostTime is the most work that a boost prefetches.
	boostTime = 250 * time.Millisecond

	// minSampleTime is the shortest time over which the workers' waits are measured.
	minSampleTime = 100 * time.Millisecond
	// The boost doubles if the workers wait for starvedShare of their time, and doubles twice from veryStarvedShare.
	starvedShare     = 0.07
	veryStarvedShare = 0.33
)

// boost replaces the [prefetchBuffer] with a larger one while the broker has a backlog and the workers wait for
// deliveries, as they do if the broker is far away. A crash raises the delivery count of every prefetched message, so a
// boost lasts only while samples show that it is needed.
type boost struct {
	// isAllowed is true if the configuration and the transport allow a boost.
	isAllowed bool
	// size is how many messages are prefetched beyond the workers. It is 0 without a boost.
	size int
	// neededAt is when a sample last showed that half of the size would not do.
	neededAt time.Time
	sample   sample
	// arrivalSize is a moving average of the delivered bodies.
	arrivalSize int
}

// sample measures the supply of messages under one size of the window.
type sample struct {
	startedAt, updatedAt time.Time
	// starvedTime adds up the time for which workers had no message.
	starvedTime time.Duration
	calls       int
	// fewestReady is the lowest number of messages that waited for a worker.
	fewestReady int
	// inherited counts the redeliveries that this process has not tried.
	inherited int
}

func newSample(now time.Time) sample {
	return sample{startedAt: now, updatedAt: now, fewestReady: math.MaxInt}
}

// updateSample must be called before a task arrives or ends.
func (in *intake) updateSample(now time.Time) {
	s := &in.boost.sample
	elapsed := now.Sub(s.updatedAt)
	if elapsed <= 0 {
		return
	}

	starvedWorkers := max(0, in.workers-in.busy-in.ready.len())
	s.starvedTime += min(elapsed, bufferTime) * time.Duration(starvedWorkers)
	s.fewestReady = min(s.fewestReady, in.ready.len())
	s.updatedAt = now
}

// adaptBoost follows each handler call. It asks for the backlog only if the answer decides, because that can cost a
// request.
func (in *intake) adaptBoost(now time.Time, broker BacklogReporter) {
	b := &in.boost
	b.sample.calls++

	// Deliveries come in waves, so a sample covers at least a whole window.
	elapsed := now.Sub(b.sample.startedAt)
	if !b.isAllowed || elapsed < minSampleTime || b.sample.calls < in.workers+max(b.size, in.ordinaryBuffer()) {
		return
	}

	s := b.sample
	b.sample = newSample(now)

	limit := in.boostLimit()
	b.size = min(b.size, limit)
	starved := float64(s.starvedTime) / float64(elapsed) / float64(in.workers)

	// A long sample includes idle time. Inherited messages may come from a crash, which would charge a boost again.
	isStale, followsCrash := elapsed > bufferTime, s.inherited > in.ordinaryBuffer()
	if limit == 0 || isStale || followsCrash {
		return
	}

	if starved < starvedShare {
		if s.fewestReady < b.size/4 {
			b.neededAt = now
		}
		return
	}

	if broker.HasBacklog() {
		size := 2 * max(b.size, in.ordinaryBuffer())
		if starved >= veryStarvedShare {
			size *= 2
		}
		b.size, b.neededAt = min(floorPowerOfTwo(size), limit), now
	}
}

// ordinaryBuffer returns how many messages are prefetched beyond the workers without a boost.
func (in *intake) ordinaryBuffer() int { return min(in.buffer.size, in.prefetch-in.workers) }

// boostLimit returns the largest boost that the recent messages allow.
func (in *intake) boostLimit() int {
	if in.policy.MaxRetries == 0 || in.buffer.size == 0 || !in.startsImmediately() {
		return 0
	}

	calls := time.Duration(in.workers) * boostTime / max(in.handlerTime, time.Millisecond/4)
	limit := floorPowerOfTwo(min(maxBoost, int(calls), boostBytes/max(1, in.boost.arrivalSize)))
	limit = min(limit, boostPerWorker*in.workers)
	if limit <= in.ordinaryBuffer() {
		return 0
	}
	return limit
}

// decayBoost halves a boost that has not been needed for bufferTime.
func (in *intake) decayBoost(now time.Time) {
	b := &in.boost
	if now.Sub(b.neededAt) >= bufferTime {
		b.size /= 2
	}

	b.size = min(b.size, in.boostLimit())
	if b.size <= in.ordinaryBuffer() {
		b.size = 0
	}
}

// hasBoostLeft reports whether a boost has brought more waiting messages than the ordinary window holds.
func (in *intake) hasBoostLeft() bool {
	return !in.boost.neededAt.IsZero() && in.busy+in.ready.len() > in.prefetch
}

// noteArrival measures a new delivery. It ends the boost, and reports that, if the messages have become too large for
// it. A wave of redeliveries ends it too: they may come from a crash, which the next crash should not charge again.
func (in *intake) noteArrival(t *task) (hasEnded bool) {
	b := &in.boost
	if t.Message.Redelivered && !t.wasAttempted {
		b.sample.inherited++
	}

	// The handlers see a message only after a whole window has been requested, so their average would be too late.
	const weight = 32
	b.arrivalSize += (len(t.Message.Body) - b.arrivalSize) / weight

	if b.size == 0 || b.arrivalSize <= 2*boostBytes/b.size && b.sample.inherited <= in.ordinaryBuffer() {
		return false
	}
	b.size = 0
	return true
}

// floorPowerOfTwo rounds n down to a power of two, or to 0.
func floorPowerOfTwo(n int) int {
	return 1 << bits.Len(uint(n)) >> 1 //nolint:gosec // n is not negative
}
