package redeliver

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Publisher publishes messages to one topic or named destination. It declares nothing and is safe for concurrent use.
// The brokers' packages open one with OpenPublisher or OpenPublisherTo, and package redelivertest has stand-ins.
type Publisher interface {
	// Publish sends the messages and returns nil once the broker has all of them. Otherwise it returns a *[PublishError]
	// that lists the failed messages; the others were published.
	//
	// It reconnects and resends after a temporary failure, until ctx is done or [PublisherConfig].RetryTimeout has passed.
	// A resent message keeps its id and may arrive twice. A call waits while 16 MiB of messages are unconfirmed, with
	// 2 KiB extra for each. That wait fails if nothing is confirmed for RetryTimeout, and for at least 30 seconds.
	//
	// The messages of one call are pipelined, and so are concurrent calls. Only messages with the same OrderingKey keep
	// their order: each is sent after the previous one in the call is confirmed, and is not sent if that one failed.
	Publish(ctx context.Context, msgs ...Outgoing) error

	// Close waits for running Publish calls and then disconnects. Later calls fail with [ErrPublisherClosed]. It may be
	// called more than once.
	Close() error
}

// Destination says where a publisher from OpenPublisherTo sends its messages. It needs no manifest.
type Destination struct {
	// Name is a queue of RabbitMQ, a queue's URL on Amazon SQS, a NATS subject, a Redis stream or a Kafka topic. On
	// RabbitMQ and NATS it may be empty. Each message's RoutingKey then names its queue or subject, such as a ReplyTo.
	Name string
	// Exchange replaces Name on RabbitMQ. Messages may have any RoutingKey, which defaults to their OrderingKey.
	Exchange string
	// BodyField is the field of a Redis entry that holds the body. Defaults to "payload".
	BodyField string

	// AllowNoSubscriber counts a message as published if no queue is bound for it on a RabbitMQ Exchange, or if it is a
	// reply whose requester has left. The broker drops such a message. A missing Exchange, a missing queue in Name and a
	// NATS subject without a stream still fail. Other brokers store messages without subscribers anyway.
	AllowNoSubscriber bool
	// BrokerHeaders sends the headers that instruct the broker unchanged: CC and BCC on RabbitMQ, and all "Nats-"
	// headers on NATS. Leave it off if you forward the Headers of received messages.
	BrokerHeaders bool
}

// PublisherHealth returns the reporter of a publisher's health. It tells how the last attempt to publish ended, and
// sends nothing, so an idle publisher does not notice an outage. Invalid messages do not count. The status is
//
//   - down after Close, and for 30 seconds after the broker was unreachable, did not confirm, or refused the login;
//   - degraded after those 30 seconds, and after any other failure, such as a missing queue or permission;
//   - ok before the first attempt, and as soon as a message is confirmed.
//
// The publishers of this module implement [HealthReporter]. A Publisher that does not is always reported as ok.
func PublisherHealth(p Publisher) HealthReporter {
	if reporter, ok := p.(HealthReporter); ok {
		return reporter
	}
	// An empty group always reports ok.
	return NewGroup()
}

// Outgoing is a message to publish. Publish does not modify it. For a named destination, OpenPublisherTo has the rules.
//
// Fields that the broker lacks travel in the header x-redeliver-fields, and reach the same fields of [Message]. If the
// broker refuses the message with that header, it is published without, and a warning names the fields.
type Outgoing struct {
	// Body is the payload. Amazon SQS accepts only text that is not empty.
	Body []byte

	// Headers takes the types of [Message].Headers, any integer, and slices, maps with string keys, pointers and named
	// types of those. An encoding.TextMarshaler is sent as its text. Only RabbitMQ has lists and tables: NATS, Redis and
	// Kafka repeat the header for each item of a list, and any other list or table is sent as JSON text.
	//
	// Headers that record earlier deliveries, such as x-death and the retry count, are dropped, and so are CC, BCC and
	// the headers that the publisher sets. Amazon SQS allows ten, including the id and the trace context. NATS sends
	// every value as text, and renames the server's headers: "Nats-TTL" becomes "x-redeliver-nats-ttl".
	Headers map[string]any

	// ID identifies the message. Amazon SQS assigns its own [Message].ID, so there it arrives in [MessageIDHeader]. A FIFO
	// queue drops a message whose ID, keys, Type and body it has seen in the last five minutes.
	// A NATS stream drops a message whose ID, subject and body it has seen within its duplicate window.
	//
	// Defaults to a random id.
	ID string

	// OrderingKey groups the messages that must stay in order. It is required on a sequenced topic and refused on others.
	// On RabbitMQ it arrives in [OrderingKeyHeader] and selects the shard. On Amazon SQS it is the message group.
	OrderingKey string

	// MessageGroup names the tenant of a message on a standard queue of Amazon SQS, so that one tenant's backlog does
	// not delay the others (fair queues). It keeps no order, and also arrives as [Message].RoutingKey. On a FIFO queue
	// it must be empty or equal to OrderingKey. Other brokers only pass it on.
	MessageGroup string

	// Delay is the shortest time before a handler gets the message. On RabbitMQ it is rounded up to the next delay of
	// the ladder, and on Amazon SQS to whole seconds. A delay that the topic does not support fails with
	// [ErrUnsupportedDelay].
	//
	// Defaults to none.
	Delay time.Duration

	// RoutingKey must match one of the topic's bindings. The message is published to that binding's exchange, so other
	// queues that are bound there receive it too, unless it is delayed. Exchange chooses among bindings that match the same
	// key. A topic without bindings ignores both. On NATS, RoutingKey is the subject, and Exchange must be empty.
	// Amazon SQS and Redis only pass both on. On Kafka, RoutingKey is the record's key, unless the topic is sequenced.
	//
	// RoutingKey defaults to the key of the topic's only binding, and Exchange to that of the first binding that matches.
	RoutingKey, Exchange string

	// These are the properties of [Message]. Only RabbitMQ delivers by Priority, and not on a sequenced topic.
	Type, ContentType, ContentEncoding, CorrelationID, ReplyTo string
	// A Priority of 0 sends no priority. A quorum queue of RabbitMQ 4.3 ranks such a message at 4, so 1 to 3 rank below
	// it there. Use 5 or more for urgent messages.
	Priority uint8
}

// Headers that a [Publisher] sets.
const (
	// OrderingKeyHeader has [Outgoing].OrderingKey on RabbitMQ. It is the default [Sequence].Key.
	OrderingKeyHeader = topology.HeaderOrderingKey
	// MessageIDHeader has [Outgoing].ID on Amazon SQS, Redis and Kafka, and under the shove convention. On NATS it has
	// an ID that you set.
	MessageIDHeader = topology.HeaderMessageID
)

// PublisherConfig configures a [Publisher] on any broker.
type PublisherConfig struct {
	// RetryTimeout is how long a Publish call keeps resending while none of its messages is confirmed. A negative value
	// turns resending off. An attempt that has started is not cut short; use the context for a deadline.
	//
	// Defaults to 30 seconds.
	RetryTimeout time.Duration

	// Telemetry collects the publisher's metrics and traces: see packages redeliverprom and redeliverotel.
	//
	// Defaults to none.
	Telemetry PublishTelemetry

	// Logger receives warnings, such as of credentials that cannot be renewed, and each change of a followed manifest.
	//
	// Defaults to the consumer's Logger in the same configuration, or slog.Default().
	Logger *slog.Logger

	// WaitForBroker is [Config].WaitForBroker for OpenPublisher. With a negative value, it tries once.
	//
	// Defaults to the consumer's WaitForBroker in the same configuration.
	WaitForBroker time.Duration
}

// PublishTelemetry traces the messages of publishers. It must be safe for concurrent use. For metrics, it also
// implements [PublisherWatcher].
type PublishTelemetry interface {
	// BeginPublish is called once before a message is sent; system is the kind of broker, such as "rabbitmq". It may add to
	// msg.Headers and must not keep msg. The publisher calls end once, with the message's result.
	BeginPublish(ctx context.Context, system string, msg *Message) (end func(error))
}

// The reasons why a message was not published; match them with errors.Is. A failure can also match the context's error, or
// a kind of [BindError] such as [ErrPermission], [ErrUnreachable] or [ErrRefused].
var (
	// ErrUnroutable means that no binding matches the message, or that its queue or exchange does not exist. A
	// missing exchange also matches [ErrExchangeNotFound], and any other missing [Destination] [ErrQueueNotFound].
	ErrUnroutable = topology.ErrUnroutable
	// ErrUnsupportedDelay means that the topic does not support the message's delay.
	ErrUnsupportedDelay = topology.ErrUnsupportedDelay
	// ErrInvalidMessage means that the topic or the broker cannot accept the message as it is.
	ErrInvalidMessage = topology.ErrInvalidMessage
	// ErrUnconfirmed means that the message was sent and not confirmed. Publishing it again may duplicate it.
	ErrUnconfirmed = errors.New("the message is unconfirmed and may have been published")
	// ErrPublisherClosed means that Publish was called after Close.
	ErrPublisherClosed = errors.New("the publisher is closed")
)

// PublishError lists the messages of one Publish call that failed.
type PublishError struct {
	// Topic is the manifest's topic, or the name of the destination.
	Topic string
	// Failed has at least one entry, in the order of the call's arguments.
	Failed []PublishFailure
}

// PublishFailure is a message that failed.
type PublishFailure struct {
	// Index is the message's position among the call's messages, from 0.
	Index int
	// ID is the message's id. Reuse it to publish the message again.
	ID string
	// Err is the reason.
	Err error
}

// Error implements error. It describes the first failure.
func (e *PublishError) Error() string {
	switch len(e.Failed) {
	case 0:
		return fmt.Sprintf("publishing to topic %q failed", e.Topic)
	case 1:
		return fmt.Sprintf("publishing message %q to topic %q: %v", e.Failed[0].ID, e.Topic, e.Failed[0].Err)
	default:
		return fmt.Sprintf("publishing to topic %q: %d messages failed; the first is %q: %v", e.Topic, len(e.Failed), e.Failed[0].ID, e.Failed[0].Err)
	}
}

// Unwrap returns the reasons of all failures.
func (e *PublishError) Unwrap() []error {
	reasons := make([]error, len(e.Failed))
	for i, f := range e.Failed {
		reasons[i] = f.Err
	}
	return reasons
}
