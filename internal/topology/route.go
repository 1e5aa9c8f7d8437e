package topology

import (
	"errors"
	"time"
)

// HeaderOrderingKey is the ordering key of a message on a sequenced RabbitMQ topic, under every convention.
const HeaderOrderingKey = "x-redeliver-ordering-key"

// The reasons why a message has no route.
var (
	ErrUnroutable       = errors.New("the message is unroutable")
	ErrUnsupportedDelay = errors.New("the topic does not support the delay")
	ErrInvalidMessage   = errors.New("the message is invalid")
)

// DestinationAdvice is the advice if a publisher's named destination is missing.
const DestinationAdvice = "check the name, or ask its owner to create it; a publisher creates nothing"

// Publishing is a new message that needs a route.
type Publishing struct {
	// ID is never empty. Generated is true if the library chose the ID, and not the application.
	ID        string
	Generated bool
	// Type is the application's name for the kind of message.
	Type string
	// Exchange and RoutingKey select one of the topic's bindings.
	Exchange, RoutingKey string
	// OrderingKey is set if the topic is sequenced, and only then.
	OrderingKey string
	// MessageGroup is the tenant, for a broker that shares a queue fairly among tenants.
	MessageGroup string
	// Delay is 0 or positive, and 0 if the topic is sequenced. Due is the time at which it ends.
	Delay time.Duration
	Due   time.Time
	Body  []byte
	// Headers is not nil. Routing adds the headers that the broker's consumers read.
	Headers map[string]any
}

// Destination says where and how a new message is sent.
type Destination struct {
	// Queue is the topic's queue that receives the message. It is empty if the broker picks a shard.
	Queue string
	// Exchange and RoutingKey address the message. On SQS the routing key is the message group.
	Exchange, RoutingKey string
	// Delay is the delay to request from the broker. It is 0 if a hold queue delays the message.
	Delay time.Duration
	// DeduplicationID is empty unless the broker deduplicates by id.
	DeduplicationID string
}
