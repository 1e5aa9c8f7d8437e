package redeliver

import (
	"fmt"
	"strconv"
)

// Sequence configures ordering in a sequenced topic. Messages with the same key are handled one at a time, in arrival
// order. Messages with different keys are handled concurrently.
type Sequence struct {
	// Key returns a message's key, such as [KeyFromHeader]("customer"). It must depend only on the message. The empty
	// string is a key like any other. On Amazon SQS and Kafka the broker has the key; leave Key nil.
	//
	// Defaults to the publisher's [Outgoing].OrderingKey, or else to the message's OriginalRoutingKey.
	Key func(*Message) string

	// OnFailure decides what happens to later messages of a key after one fails permanently.
	//
	// Defaults to SkipFailed.
	OnFailure SequenceFailure
}

// SequenceFailure decides what happens after a message fails permanently.
type SequenceFailure string

// The values of [SequenceFailure].
const (
	// SkipFailed: the message is dead-lettered and the next one of its key is handled.
	SkipFailed SequenceFailure = "skip"
	// FailAll: the message and all later messages of its key are dead-lettered, until the key is reset. Only this
	// process remembers the failure, and only until its subscription ends, so the key is handled again after a
	// failover.
	FailAll SequenceFailure = "fail_all"
)

// KeyFromHeader uses a header's text as the key. Numbers are formatted in decimal, booleans as true or false, and bytes
// as text. A missing header or another type, such as a list, gives the key "".
func KeyFromHeader(name string) func(*Message) string {
	return func(m *Message) string { return headerText(m.Headers[name]) }
}

// KeyFromRoutingKey uses the message's routing key as the key. Messages with one OrderingKey and different routing
// keys then run in any order, and a replayed message has the queue's name as its key. Prefer the default key.
func KeyFromRoutingKey(m *Message) string { return m.RoutingKey }

// headerText formats a header's value. A number gives the same text whichever integer width the publisher used.
func headerText(value any) string {
	switch v := value.(type) {
	case string:
		return v
	case []byte:
		return string(v)
	case bool, int, int8, int16, int32, int64, uint8, uint16, uint32, uint64:
		return fmt.Sprint(v)
	case float32:
		return strconv.FormatFloat(float64(v), 'f', -1, 32)
	case float64:
		return strconv.FormatFloat(v, 'f', -1, 64)
	default:
		return ""
	}
}
