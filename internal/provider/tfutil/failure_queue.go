package tfutil

import "time"

// WarningForeignFailureQueue is the acknowledge_warnings value which accepts that a topic shares another topic's
// dead-letter or parked queue.
const WarningForeignFailureQueue = "foreign_dead_end"

// FailureQueueWait is how long a topic waits for a dead-letter or parked queue that the same apply creates
// concurrently. That happens if the configuration has the queue's literal name instead of a reference to its resource.
const FailureQueueWait = 10 * time.Second
