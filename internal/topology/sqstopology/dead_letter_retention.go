package sqstopology

import "time"

// A standard queue's message keeps its original send time in the dead-letter queue. A FIFO queue's message gets a new one.

// expiresOnArrival reports whether a message can be older than the dead-letter queue's retention when it arrives there.
func expiresOnArrival(sourceRetention, dlqRetention time.Duration, fifo bool) bool {
	return !fifo && dlqRetention < sourceRetention
}

// timeToInspect returns how long a dead-letter queue keeps a message whose retries took retryTime nanoseconds, and
// whether that is too short for an operator.
func timeToInspect(dlqRetention time.Duration, retryTime float64, fifo bool) (timeLeft float64, isTooShort bool) {
	timeLeft = max(0, float64(dlqRetention)-retryTime)
	return timeLeft, !fifo && timeLeft < float64(minInspectionTime)
}
