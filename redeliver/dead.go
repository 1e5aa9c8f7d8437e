package redeliver

import (
	"context"
	"time"
)

// DeadMessage is a message from a dead-letter or parked queue, with the known details of its latest failure.
// The details come from the broker and from the headers of the topic's convention, which is its naming scheme. The
// error headers of other frameworks, such as MassTransit, NServiceBus and Spring AMQP, are read in the same way.
type DeadMessage struct {
	Message

	// Reason is why the message was dead-lettered or parked. If a consumer published it here, it is the convention's
	// reason header. Otherwise it is the broker's reason: "rejected", "expired", "maxlen" or "delivery_limit" on
	// RabbitMQ, and always "max_receives" on Amazon SQS. It is empty if unknown.
	Reason string
	// LastError is the convention's reason header: the error of the last attempt that was republished. A message keeps
	// it if the broker dead-letters it later. It is empty if there is no such header.
	LastError string
	// Cause is why a consumer decided to publish the message here: "rejected", "permanent error", "retries exhausted",
	// "older than give_up_after", "delay too long", "unreadable", "delivery limit reached", "would outlive the queue's
	// retention" or "dead-lettered by an operator". It is empty if the broker dead-lettered the message: see the
	// topic's dead_letter_via.
	Cause string
	// FailedAt is when the message was dead-lettered or parked, in whole seconds. It is zero if unknown.
	FailedAt time.Time
	// OriginalQueue is the queue in which the message failed. OriginalExchange and OriginalRoutingKey are what it was
	// first published with. They are empty if unknown.
	OriginalQueue, OriginalExchange, OriginalRoutingKey string
	// DeathCount is how many times the broker dead-lettered the message for any reason, including expiry in a hold
	// queue. It is 0 if a consumer published the message here.
	DeathCount int64
	// Attempts is how many times the message was handled, according to the convention's headers, or 0 if they do not
	// say. The message's RetryCount matches it.
	Attempts int
	// Deaths is the broker's history (x-death), newest first.
	Deaths []Death
}

// Death is one entry of a message's dead-letter history.
type Death struct {
	// Queue is the queue that the message left. Reason is "rejected", "expired", "maxlen" or "delivery_limit".
	Queue, Reason string
	// Exchange and RoutingKeys are what the message was published to that queue with.
	Exchange    string
	RoutingKeys []string
	// Count is how many times this happened.
	Count int64
	// Time is when it last happened, in whole seconds.
	Time time.Time
}

// DeadHandler handles messages from a dead-letter queue. If it returns nil, the message is acknowledged and removed.
// Otherwise the message is handled again, with backoff.
type DeadHandler func(ctx context.Context, msg *DeadMessage) error
