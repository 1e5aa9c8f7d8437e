package redeliver

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"
)

// ErrPermanent matches, with errors.Is, every error that [Permanent] returns.
var ErrPermanent = errors.New("permanent error")

// ErrNoOutcome is the reason of a retry whose handler returned the zero [Outcome].
var ErrNoOutcome = errors.New("the handler returned no outcome: return redeliver.Ack(), Retry(err), Reject(err), Defer() or Park(err)")

// ErrDraining is the cause (see context.Cause) with which handlers' contexts
// are cancelled when a shutdown is running out of time.
var ErrDraining = errors.New("the consumer is shutting down")

// ErrSequencedDefer is the reason for a retry if the handler deferred a message of a sequenced topic. Later messages
// could otherwise wait forever, so the deferral counts as a [Retry].
var ErrSequencedDefer = errors.New("a message of a sequenced topic cannot be deferred, because its successors wait for it: it is retried")

// ErrSequenceFailed is the reason why a message was dead-lettered unhandled under [FailAll]: an earlier message with
// the same key failed permanently. Its text is stored in dead letters, so it does not change.
var ErrSequenceFailed = errors.New("a message of the same key failed for good before this one")

// ErrDeferCounts is the reason why a deferred message failed: it had no retries left, and the broker (Amazon SQS)
// counts every delivery.
var ErrDeferCounts = errors.New("the message was deferred, and on this broker every delivery counts")

// ErrLeaseLost is the cause (see context.Cause) with which a handler's context is cancelled if another consumer may
// have received the message. The handler's outcome is dropped, and the message is redelivered. On RabbitMQ this happens
// after a lost connection or the consumer timeout. On Amazon SQS it happens if the visibility timeout was not extended
// in time, or 12 hours after the receive. On NATS and Redis it happens if the lease, the time for which the message is
// reserved for this consumer, was not renewed in time. On Kafka it happens if the partition goes to another consumer.
var ErrLeaseLost = errors.New("the lease of the message was lost: another consumer may have it")

// Permanent marks err as not retryable: [FromError] converts it to [Reject], and a [Retry] with it is treated as
// Reject. The text is unchanged, and errors.Is and errors.As see err. Permanent(nil) is nil.
func Permanent(err error) error {
	if err == nil {
		return nil
	}
	return &permanentError{err}
}

type permanentError struct{ err error }

func (e *permanentError) Error() string        { return e.err.Error() }
func (e *permanentError) Unwrap() error        { return e.err }
func (e *permanentError) Is(target error) bool { return target == ErrPermanent }
func (e *permanentError) Outcome() Outcome     { return Reject(e) }

// DecodeError reports that a message's body could not be decoded. The message is parked and does not reach the handler.
type DecodeError struct {
	// Into names the type that was decoded into.
	Into string
	// Err is the decoder's error.
	Err error
}

// Error implements error.
func (e *DecodeError) Error() string {
	return fmt.Sprintf("the body does not decode as %s: %v", e.Into, e.Err)
}

// Unwrap returns the decoder's error.
func (e *DecodeError) Unwrap() error { return e.Err }

// Outcome returns [Park], because the message is unreadable.
func (e *DecodeError) Outcome() Outcome { return Park(e) }

// SizeError says that a message's body is larger than [Config].MaxMessageSize.
// Its message is parked before the handler sees it.
type SizeError struct {
	// Size and Max are in bytes.
	Size, Max int
}

// Error implements error.
func (e *SizeError) Error() string {
	return fmt.Sprintf("the body has %d bytes and max_message_size is %d; raise Config.MaxMessageSize to read such messages", e.Size, e.Max)
}

// TimeoutError is the cause (see context.Cause) with which a handler's context is cancelled after
// [Config].HandlerTimeout. It is also the reason for the retry. It matches context.DeadlineExceeded with errors.Is.
type TimeoutError struct {
	// Timeout is the configured HandlerTimeout.
	Timeout time.Duration
}

// Error implements error.
func (e *TimeoutError) Error() string {
	return fmt.Sprintf("the handler was not done within its timeout of %s", e.Timeout)
}

// Is reports a match with context.DeadlineExceeded.
func (e *TimeoutError) Is(target error) bool { return target == context.DeadlineExceeded }

// PanicError is the reason for a retry if the handler panicked.
type PanicError struct {
	// Value is what the handler panicked with. It is nil when the handler ended its goroutine (runtime.Goexit).
	Value any
	// Stack is the stack at that moment.
	Stack []byte
}

// Error implements error. It ends with the function and the line that panicked, and has no more of the stack.
func (e *PanicError) Error() string {
	if e.Value == nil {
		return "the handler ended its goroutine with runtime.Goexit"
	}
	return fmt.Sprintf("the handler panicked: %v%s", e.Value, panicSite(e.Stack))
}

// Unwrap returns the panic's value if it is an error.
func (e *PanicError) Unwrap() error {
	err, _ := e.Value.(error)
	return err
}

// The kinds of [BindError]; match them with errors.Is.
var (
	// ErrUnreachable: no broker answered, the broker is not ready, or the TLS handshake failed.
	ErrUnreachable = errors.New("the broker is not reachable")
	// ErrRefused: the broker refused for another reason, such as a connection or channel limit.
	ErrRefused = errors.New("the broker refused the request")
	// ErrCredentials: the broker does not accept the user or its password.
	ErrCredentials = errors.New("the broker does not accept the credentials")
	// ErrVHost: the virtual host does not exist, the user has no access to it, or the URL and the manifest disagree.
	ErrVHost = errors.New("the virtual host is not accessible")
	// ErrQueueNotFound: a queue of the manifest, or of a [Destination], does not exist.
	ErrQueueNotFound = errors.New("the queue does not exist")
	// ErrExchangeNotFound: an exchange of the manifest, or of a [Destination], does not exist.
	ErrExchangeNotFound = errors.New("the exchange does not exist")
	// ErrPermission: the user lacks a permission that the manifest needs.
	ErrPermission = errors.New("the user lacks a permission")
)

// BindError reports why a consumer could not attach to its queue, and what the infrastructure must provide. It never
// contains a password.
type BindError struct {
	// Kind is ErrUnreachable, ErrRefused, ErrCredentials, ErrVHost, ErrQueueNotFound, ErrExchangeNotFound or ErrPermission.
	Kind error
	// Topic and Queue are the manifest's topic and the queue that was asked for.
	Topic, Queue string
	// Exchange is the exchange that the error is about, if any.
	Exchange string
	// VHost and User are the virtual host and the user of the connection attempt.
	VHost, User string
	// ARN is the queue's ARN on Amazon SQS. Action is the missing IAM action, if any.
	ARN, Action string
	// Stream is the queue's stream on a broker that has streams.
	Stream string
	// Address is the broker's address, or several, separated by commas.
	Address string
	// Advice says what to do.
	Advice string
	// Err is the broker's or the network's error.
	Err error
}

// Error implements error.
func (e *BindError) Error() string {
	object := fmt.Sprintf("queue %q", e.Queue)
	if e.Exchange != "" {
		object = fmt.Sprintf("exchange %q", e.Exchange)
	}
	s := fmt.Sprintf("topic %q: binding to %s in vhost %q at %s as user %q: %v", e.Topic, object, e.VHost, e.Address, e.User, e.Kind)
	if e.ARN != "" {
		s = fmt.Sprintf("topic %q: binding to %s (%s) at %s: %v", e.Topic, object, e.ARN, e.Address, e.Kind)
		if e.Action != "" {
			s += " (" + e.Action + ")"
		}
	}
	if e.Stream != "" {
		s = fmt.Sprintf("topic %q: binding to %s (stream %q) at %s: %v", e.Topic, object, e.Stream, e.Address, e.Kind)
	}
	if e.Err != nil {
		s += ": " + e.Err.Error()
	}
	if e.Advice != "" {
		s += "; " + e.Advice
	}
	return s
}

// Unwrap returns Kind, and Err if it is set.
func (e *BindError) Unwrap() []error {
	if e.Err == nil {
		return []error{e.Kind}
	}
	return []error{e.Kind, e.Err}
}

// DrainError reports that a consumer closed at its deadline with unfinished messages, usually because their handlers
// had not returned. The broker redelivers them, and late outcomes are dropped.
type DrainError struct {
	// Topic is the topic whose messages were left.
	Topic string
	// Timeout is the configured DrainTimeout.
	Timeout time.Duration
	// Stranded are the messages that were left.
	Stranded []Stranded
	// Uncommitted counts the finished messages that Kafka delivers again, because the last commit failed.
	Uncommitted int
}

// Stranded is a message that was unfinished when the consumer closed.
type Stranded struct {
	// MessageID is the message's id, "" without one.
	MessageID string
	// DeliveryTag is the tag of its delivery.
	DeliveryTag uint64
	// RetryCount is how often the message had been retried.
	RetryCount int
	// State is what the message was waiting for: "handler", "confirm" if it was being published to a hold, dead-letter
	// or parked queue, or "connection" if a blocked connection prevented requeueing it.
	State string
	// Since is when it began to wait for that.
	Since time.Time
}

// maxStrandedListed bounds how many messages the text of a DrainError names.
const maxStrandedListed = 10

// Error implements error.
func (e *DrainError) Error() string {
	var b strings.Builder
	fmt.Fprintf(&b, "topic %q: ", e.Topic)
	if e.Uncommitted > 0 {
		fmt.Fprintf(&b, "%d finished message(s) will run again, because the last commit failed", e.Uncommitted)
		if len(e.Stranded) == 0 {
			return b.String()
		}
		b.WriteString("; ")
	}
	fmt.Fprintf(&b, "%d message(s) left after the drain timeout of %s, which the broker redelivers: ",
		len(e.Stranded), e.Timeout)
	for i, s := range e.Stranded {
		if i == maxStrandedListed {
			fmt.Fprintf(&b, ", and %d more", len(e.Stranded)-i)
			break
		}
		if i > 0 {
			b.WriteString(", ")
		}
		fmt.Fprintf(&b, "id %q (delivery %d, %s)", s.MessageID, s.DeliveryTag, s.State)
	}
	return b.String()
}
