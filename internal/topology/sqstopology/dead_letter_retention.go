package sqstopology

import "time"

// A standard queue's message keeps its original send time in the dead-letter queue. A FIFO queue's message gets a new one.

// expiresOnArrival reports whether a message can be older than the dead-letter queue's retention when it arrives there.
func expiresOnArrival(source, deadLetter time.Duration, fifo bool) bool {
	return !fifo && deadLetter < source
}

// timeToInspect returns how long a dead-letter queue keeps a message whose retries took life nanoseconds, and whether
// that is too short for an operator.
func timeToInspect(deadLetter time.Duration, life float64, fifo bool) (left float64, short bool) {
	left = max(0, float64(deadLetter)-life)
	return left, !fifo && left < float64(shortLook)
}
