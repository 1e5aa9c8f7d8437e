package redeliver

import (
	"bytes"
	"maps"
	"slices"
	"time"
)

// Message is a message as a handler receives it. The handler may change and keep it, including Body and Headers.
// Retries and dead letters have the message as it was published.
//
// All fields are exported, so that an application's tests can build one.
type Message struct {
	// Topic is the manifest's topic.
	Topic string
	// Body is the payload as it was published, at most Config.MaxMessageSize bytes. A handler gets nil only for a
	// Tombstone, and for a Redis entry without the body field.
	Body []byte
	// Headers are the message's headers. A handler never gets a nil map. Integers have the Go type of their AMQP width
	// (int8 to int64, byte, uint16, uint32); tables are map[string]any, arrays []any and timestamps time.Time. A table
	// or array that RabbitMQ delivers nested inside 100 others is a []byte, here and in copies of the message.
	// On Amazon SQS they are the message attributes, each an int64, a float64, a string, bytes or an Attribute. On NATS
	// and Redis each is a string, or a []any of strings if its name repeats. Kafka is the same, except that a value
	// that is not UTF-8 is bytes, and Spring's binary numbers are int64.
	Headers map[string]any

	// Exchange and RoutingKey are what the message was last published with, so a hold queue or a replay changes them.
	// On Amazon SQS the routing key is the message group, if there is one. On NATS it is the subject.
	// On Kafka it is the record's key. Redis has none.
	Exchange, RoutingKey string
	// OriginalExchange and OriginalRoutingKey are what the message was first published with. They stay the same through
	// hold queues, replays and migrations.
	OriginalExchange, OriginalRoutingKey string

	// MessageGroup is the message group on Amazon SQS, and [Outgoing].MessageGroup on other brokers.
	MessageGroup string

	// The message's properties. Each is the zero value if the publisher did not set it. However, Amazon SQS, Redis
	// and Kafka assign an ID, NATS does so for a dead letter, and all brokers but RabbitMQ assign a Timestamp.
	ID              string // the message id, or else the header x-message-id
	Type            string // the application's name for the type of message
	ContentType     string // such as "application/json"
	ContentEncoding string // such as "gzip"
	CorrelationID   string
	ReplyTo         string
	AppID           string
	UserID          string    // the publisher's broker user, checked by the broker
	Expiration      string    // per-message time to live in milliseconds, as text
	Timestamp       time.Time // of the first publish, also after a hold queue or a replay
	Priority        uint8

	// RetryCount is how many times the message was retried, from 0 to max_retries.
	//
	// For retries in place on a quorum queue, the broker counts every redelivery. On a classic queue this process
	// counts, and another process starts from 0. With hold queues, a header carries the count. On Amazon SQS it is the
	// number of earlier receives, plus the retries in this process on a FIFO queue. On NATS it is the number of earlier
	// deliveries. On Redis it is the same, without deferrals and shutdowns. On Kafka it counts only retries, and survives
	// a restart. A process subtracts the deliveries that its own lost connections have caused.
	// On a sequenced quorum queue, a handover to another consumer can raise it, but not to max_retries unless the
	// delivery limit is near.
	RetryCount int
	// LastAttempt reports whether [Retry] would dead-letter the message, because it has used max_retries or is as old
	// as give_up_after. It does not foresee a crash, a delay that would outlast the queue's retention, or a Lambda
	// invocation that has no time left for a FIFO message's retry. To act on every dead letter, use HandleDead.
	// It is false for a call that only probes whether an [Outage] has ended.
	LastAttempt bool
	// Redelivered reports whether the broker has delivered this message before. On RabbitMQ 4 it stays set through
	// dead-lettering, so it cannot identify the first delivery from a queue. A retry sets it only if the
	// broker redelivers the message, so use RetryCount to recognise a retry.
	Redelivered bool
	// Tombstone reports whether the message is a Kafka record without a value, which deletes its key: see [OnTombstone].
	Tombstone bool
	// FirstSeen is when a consumer first received the message, or its Timestamp if that was not recorded. It is zero if
	// unknown. AMQP timestamps are in seconds; a timestamp in a smaller unit is recognised by its magnitude.
	FirstSeen time.Time
}

// Attribute is an Amazon SQS message attribute that no Go type represents exactly: one with a custom type, such as
// "Number.int", or a number that Go would format differently, such as "1.50". Other attributes are a string, an int64,
// a float64 or bytes. An Attribute in Headers is preserved when the message is copied.
type Attribute struct {
	// Type is the data type, with its label.
	Type string
	// Text is the value, or the raw bytes for a binary type.
	Text string
}

// Clone returns a copy that has its own Body and Headers. Middleware can use it to call a handler more than once.
func (m *Message) Clone() *Message {
	clone := *m
	clone.Body, clone.Headers = bytes.Clone(m.Body), cloneTable(m.Headers)
	return &clone
}

func cloneTable(table map[string]any) map[string]any {
	table = maps.Clone(table)
	for name, value := range table {
		switch value.(type) {
		case []byte, []any, map[string]any:
			table[name] = cloneValue(value)
		}
	}
	return table
}

func cloneValue(value any) any {
	switch v := value.(type) {
	case []byte:
		return bytes.Clone(v)
	case map[string]any:
		return cloneTable(v)
	case []any:
		v = slices.Clone(v)
		for i := range v {
			v[i] = cloneValue(v[i])
		}
		return v
	default:
		return value
	}
}

// Attempt returns the number of this attempt, starting at 1.
func (m *Message) Attempt() int { return m.RetryCount + 1 }

// Age returns the time from FirstSeen to now, and false if the age is unknown. It is 0 if FirstSeen is in the future.
func (m *Message) Age(now time.Time) (age time.Duration, known bool) {
	if m.FirstSeen.IsZero() {
		return 0, false
	}
	return max(0, now.Sub(m.FirstSeen)), true
}
