package redeliver

import (
	"errors"
	"fmt"
	"time"
)

// Outcome is a handler's decision about a message. Create one with [Ack], [Retry], [RetryAfter], [Reject], [Defer],
// [DeferFor], [Park] or [FromError].
//
// The zero value is not an acknowledgement: the message is retried, with [ErrNoOutcome] as the reason.
type Outcome struct {
	kind  OutcomeKind
	err   error
	delay time.Duration
}

// OutcomeKind identifies the kind of an [Outcome].
type OutcomeKind uint8

// The kinds of outcome.
const (
	// OutcomeNone is the kind of the zero Outcome. It is treated as OutcomeRetry.
	OutcomeNone OutcomeKind = iota
	OutcomeAck
	OutcomeRetry
	OutcomeReject
	OutcomeDefer
	OutcomePark
)

// String returns the kind in lower case: "ack", "retry", "reject", "defer",
// "park" or "none".
func (k OutcomeKind) String() string {
	switch k {
	case OutcomeNone:
		return "none"
	case OutcomeAck:
		return "ack"
	case OutcomeRetry:
		return "retry"
	case OutcomeReject:
		return "reject"
	case OutcomeDefer:
		return "defer"
	case OutcomePark:
		return "park"
	default:
		return fmt.Sprintf("OutcomeKind(%d)", uint8(k))
	}
}

// Ack reports that the message was handled and can be removed.
func Ack() Outcome { return Outcome{kind: OutcomeAck} }

// Retry reports that handling failed with err and may succeed later. The message is redelivered after the policy's
// delay for its retry count, which uses one retry. It is dead-lettered instead if it has used max_retries, if it is as
// old as give_up_after, or if err is marked with [Permanent].
func Retry(err error) Outcome { return Outcome{kind: OutcomeRetry, err: err} }

// RetryAfter is [Retry] with its own delay, such as an HTTP Retry-After. A delay of zero or less uses the policy's
// delay.
//
// The message is not redelivered before the delay has passed, unless it must be requeued. That happens if the consumer
// shuts down during a wait in place, if a lost connection moves the message to another instance, or if publishing the
// message to a hold queue keeps failing until shortly before the consumer timeout.
//
// With hold queues the delay is rounded up to the next hold queue's delay, and a delay longer than all of them takes
// several hops. A delay beyond the broker's longest one is shortened to that: 366 days with hold queues or on RabbitMQ,
// 12 hours on Amazon SQS, and 30 days on the others.
//
// On RabbitMQ, a message that waits in place is requeued after three quarters of the consumer timeout (22.5 of 30
// minutes by default). If this process gets it again, it waits for the remaining delay. Another process handles it at
// once. If the queue counts every requeue, as a quorum queue does before 4.3, it is requeued only once, and a longer
// wait ends early.
func RetryAfter(delay time.Duration, err error) Outcome {
	return Outcome{kind: OutcomeRetry, err: err, delay: max(0, delay)}
}

// Reject reports that the message failed permanently. It is dead-lettered without another attempt, even if it has
// retries left.
func Reject(err error) Outcome { return Outcome{kind: OutcomeReject, err: err} }

// Defer reports that the message cannot be handled yet although nothing failed, for example because a prerequisite has
// not arrived. It is redelivered after the policy's first delay, and the retry count is unchanged. In a sequenced topic
// it is treated as [Retry], because later messages wait for it.
//
// On Amazon SQS, a deferral of up to a minute waits in the consumer and uses no retry, also on a FIFO queue. It does
// use one if it is longer, if the message was received an hour ago, if too many messages wait, or on AWS Lambda.
//
// In place, all deferrals of one delivery must fit within the broker's consumer timeout. After three quarters of it
// (22.5 of 30 minutes by default), the message is requeued, logged and counted in [Stats].HandedBack. On a quorum queue
// before RabbitMQ 4.3 that uses one retry.
func Defer() Outcome { return Outcome{kind: OutcomeDefer} }

// DeferFor is [Defer] with its own delay, under the same rules as [RetryAfter].
func DeferFor(delay time.Duration) Outcome {
	return Outcome{kind: OutcomeDefer, delay: max(0, delay)}
}

// Park reports that the message is unreadable, for example because its body does not decode or its version is unknown.
// It goes to the parked queue if the topic has one and the manifest says park = "publish". Otherwise it is
// dead-lettered, as with [Reject]. On RabbitMQ, it is also dead-lettered if the consumer may not write to that queue.
func Park(err error) Outcome { return Outcome{kind: OutcomePark, err: err} }

// Kind says which outcome it is.
func (o Outcome) Kind() OutcomeKind { return o.kind }

// Err is the error that the outcome was made with, or nil.
func (o Outcome) Err() error { return o.err }

// Delay returns the delay requested with [RetryAfter] or [DeferFor], or zero if the policy decides.
func (o Outcome) Delay() time.Duration { return o.delay }

// String describes the outcome for a log.
func (o Outcome) String() string {
	s := o.kind.String()
	if o.delay > 0 {
		s += " after " + o.delay.String()
	}
	if o.err != nil {
		s += ": " + o.err.Error()
	}
	return s
}

// FromError converts an ordinary error to an outcome:
//
//   - nil: [Ack].
//   - An error marked with [Permanent]: [Reject].
//   - An error with the method Outcome() Outcome (see [Outcomer]): what that
//     returns, with err as its error.
//   - Any other: [Retry].
//
// The mark or method may be anywhere in err's chain; the outermost one applies.
func FromError(err error) Outcome {
	if err == nil {
		return Ack()
	}
	if outcomer, ok := errors.AsType[Outcomer](err); ok {
		o := outcomer.Outcome()
		if o.kind != OutcomeAck {
			o.err = err // keep the context that the outer errors add
		}
		return o
	}
	if errors.Is(err, ErrPermanent) {
		return Reject(err)
	}
	return Retry(err)
}

// Outcomer is implemented by errors that choose their own outcome, such as a rate-limit error that knows how long to
// wait. [FromError] uses it, and [DecodeError] implements it.
type Outcomer interface {
	error
	Outcome() Outcome
}
