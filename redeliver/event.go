package redeliver

import "time"

// Event is something that happened in a consumer; see [Config].OnEvent.
type Event struct {
	// Kind says what happened.
	Kind EventKind
	// Time is when it happened.
	Time time.Time
	// Topic is the consumer's topic.
	Topic string
	// Message is a copy of the affected message, or nil for a connection event. It has only its ID and RetryCount if the
	// event ends the wait of a retry that [DefaultMaxRetrying] describes.
	Message *Message
	// Delay is how long the message waits from now, or zero if it does not wait.
	Delay time.Duration
	// Target is the hold, dead-letter or parked queue that the consumer published the message to, or "" if the event
	// involves no publishing.
	Target string
	// Err is the reason, or nil.
	Err error
}

// EventKind identifies the kind of an [Event].
type EventKind string

// The kinds of events.
const (
	// EventConnected: the consumer is subscribed, for the first time or again.
	EventConnected EventKind = "connected"
	// EventDisconnected: the subscription ended unexpectedly. Err is the reason.
	EventDisconnected EventKind = "disconnected"
	// EventAcked: the message was acknowledged.
	EventAcked EventKind = "acked"
	// EventRetried: the message waits for Delay and is then retried.
	EventRetried EventKind = "retried"
	// EventDeferred: the message waits for Delay and then comes back, uncounted except on Amazon SQS, which
	// counts every receive.
	EventDeferred EventKind = "deferred"
	// EventDeadLettered: the message went to the dead-letter queue.
	EventDeadLettered EventKind = "dead_lettered"
	// EventParked: the message went to the parked queue.
	EventParked EventKind = "parked"
	// EventDiscarded: the message failed permanently and the topic has no dead-letter queue.
	EventDiscarded EventKind = "discarded"
	// EventHandedBack: the message was requeued before its delay ended or before its handler was called.
	EventHandedBack EventKind = "handed_back"
	// EventDropped: the outcome could not be applied, because the subscription that delivered the message had ended, or
	// the broker had taken the message back (see [ErrLeaseLost]).
	EventDropped EventKind = "dropped"
	// EventSetAsideFailed: publishing the message to Target failed. The message waits for Delay and is published again.
	// If Delay is zero, it was rejected instead.
	EventSetAsideFailed EventKind = "set_aside_failed"
	// EventHoldQueueMissing: the hold queue Target does not exist. The message waits for Delay in this process.
	EventHoldQueueMissing EventKind = "hold_queue_missing"
)
