package redeliver

import (
	"context"
	"time"
)

// Telemetry watches consumers, for metrics and traces; see [Config].Telemetry.
// Package redeliver/redeliverotel implements it with OpenTelemetry.
type Telemetry interface {
	// Watch is called when a consumer is opened. The consumer calls the returned Probe for every message, and closes it
	// when it has ended.
	Watch(c Watched) Probe
}

// Watched is a consumer as a [Telemetry] sees it.
type Watched struct {
	// System is the kind of broker, such as "rabbitmq".
	System string
	// Topic and Queue are the topic and the queue that is consumed; VHost holds them.
	Topic, Queue, VHost string
	// Stats and Health read the consumer's counters and its health. They may be called at any time, from any goroutine.
	Stats  func() Stats
	Health func() Health
}

// Probe follows one consumer's messages. Its methods are called from many
// goroutines.
type Probe interface {
	// Begin is called before every attempt to handle a message. The handler gets the context that it returns.
	Begin(ctx context.Context, msg *Message) context.Context

	// End is called after the handler has returned or panicked, with the context from Begin and the outcome that is
	// applied; a panic or a timeout is a Retry by then. It is not called for a handler that exited its goroutine. It is
	// called after Close for a handler that outlived the shutdown.
	End(ctx context.Context, msg *Message, o Outcome, took time.Duration)

	// Copy is called before the consumer publishes a copy of a message to a hold, dead-letter or parked queue, with the
	// context from Begin, and usually after End. It may add headers to the copy, such as a trace context, and must not
	// keep the map.
	Copy(ctx context.Context, queue string, headers map[string]any)

	// Close is called once, when the consumer has ended and its Stats are final.
	Close()
}
