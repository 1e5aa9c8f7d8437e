package consumer

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Transport subscribes to one topic's work queue on one broker. It never
// declares or changes anything.
type Transport interface {
	// Subscribe opens a session in which the broker sends up to prefetch unsettled deliveries. An error is a
	// *redeliver.BindError wherever the reason is known.
	Subscribe(ctx context.Context, prefetch int) (Session, error)
}

// Session is one subscription. It ends once and is not revived: a new one is
// opened instead, so that no settlement can reach a delivery of another.
type Session interface {
	// Receive waits for the next delivery and fills in d, which is empty. When the subscription has ended it returns
	// why: io.EOF after Stop, when all that was sent has been received; a *LostError otherwise. It is called by one
	// goroutine at a time.
	Receive(d *Delivery) error

	// Settle settles a delivery of this session. An error means that the broker has the message again, because the session
	// has ended or the delivery's lease has (see Leaser); else the session knows nothing of d any more. It may be called from
	// several goroutines. An acknowledgement may wait for others, for some milliseconds. after is how long the broker is to
	// wait before it delivers a requeued message again: 0, but for a policy whose broker waits.
	Settle(d *Delivery, verb Verb, after time.Duration) error

	// Resize changes the prefetch. It takes effect in the background, and never requeues a delivery.
	Resize(w Window)

	// Stop tells the broker to send no more. Deliveries can still be settled.
	Stop(ctx context.Context) error

	// Close ends the session, whatever its state, before ctx does. What was not settled goes back to the broker.
	Close(ctx context.Context) error
}

// Window is how many unsettled deliveries the consumer wants: Places, in addition to those that wait.
type Window struct {
	// Places are for messages that a worker has or takes next.
	Places int
	// Held wait for something other than a worker, such as the end of their delay.
	Held int
	// Slack is how many more places a transport may take while messages wait, if resizing is slow.
	Slack int
	// Exact is true if handlers may be slow, so that a delivery beyond Slack would wait long for a worker.
	Exact bool
	// Paused is true if a transport that polls is to start no poll.
	Paused bool
}

// Counter is a session whose broker's version decides what it counts.
type Counter interface {
	// CountsHandBack reports whether [VerbHandBack] counts like [VerbRequeue].
	CountsHandBack() bool
}

// Holder is a session whose acknowledgements wait for those of earlier deliveries.
type Holder interface {
	// Hold says that a delivery will stay unsettled for a while, so that the acknowledgement of no other waits for it.
	Hold(d *Delivery)
}

// MigrationWatcher is a session whose queue can be recreated while it consumes. New messages are held back until the
// old queue has no unacked message.
type MigrationWatcher interface {
	// AwaitMigration returns true when a migration asks for the waiting deliveries, and false if it never will. It
	// polls the broker only while hasWaiting returns true.
	AwaitMigration(ctx context.Context, hasWaiting func() bool) bool
}

// Diagnoser is a session that can find out more about its end.
type Diagnoser interface {
	// Diagnose says more about the error with which Receive ended, and may ask the broker for some seconds.
	Diagnose(lost error) error
}

// Batcher is a session that sends acknowledgements later than Settle takes them.
type Batcher interface {
	// Unsent is how many of them never reached the broker, which delivers their messages again. It is known after Close.
	Unsent() int
}

// Leaser is a session that can lose a single delivery, because the broker lends
// messages for a time.
type Leaser interface {
	// Lease is ctx for the handler of a delivery, cancelled with redeliver.ErrLeaseLost as its cause when the delivery is
	// lost. release is called when the handler has returned.
	Lease(ctx context.Context, d *Delivery) (leased context.Context, release func())

	// Lost says whether a delivery is lost: another consumer may have the message.
	Lost(d *Delivery) bool
}

// Journal is a session that stores the history of unsettled messages, for the consumer that gets them next. Its broker
// has the capability Journals. It is a [Leaser] whose Lost takes no lock, and its Receive may return [ErrRevoked].
type Journal interface {
	// Begin comes before each call of the handler, and may wait for the broker. If the process ends before Wait or
	// Settle, the next delivery may have a higher Count. After an error the handler is not called.
	Begin(ctx context.Context, d *Delivery) error

	// Wait stores the retry count with which a delivery continues, and when. It may replace the message's body and
	// headers by equal ones.
	Wait(d *Delivery, retries int, due time.Time)
}

// ErrRevoked is returned by Receive in place of a delivery. Some deliveries are lost, and the session continues.
var ErrRevoked = fmt.Errorf("its partition was revoked: %w", redeliver.ErrLeaseLost)

// Retainer is a session that knows the live retention of its queue, which the manifest may not state.
type Retainer interface {
	// Retention is the age at which the broker deletes a message; 0 is never.
	Retention(d *Delivery) time.Duration
}

// RetryLimiter is a transport that acts on the retry limit. It gets each new manifest that needs no new subscription.
type RetryLimiter interface {
	SetRetryLimit(m topology.Manifest)
}

// Monitor is a transport that knows more about its service than what becomes of
// messages.
type Monitor interface {
	Monitor() Monitored
}

// Monitored is what a Monitor counts, and what is wrong at this moment.
type Monitored struct {
	// InFlight is how many messages the broker counts as in flight because of this consumer: those that it has, and those
	// that wait.
	InFlight int
	// LeasesLost, Throttled and RequestsFailed are those of redeliver.Stats.
	LeasesLost, Throttled, RequestsFailed uint64
	// Down and Degraded are sentences for redeliver.Health.
	Down, Degraded []string
}

// Publisher publishes copies. A transport whose manifest publishes nothing has none.
type Publisher interface {
	// Check fails with a *redeliver.BindError when copies could not be published to the targets' exchanges, as far as that
	// can be told without a message reaching anybody.
	Check(ctx context.Context, targets []*topology.ManifestTarget) error

	// Publish publishes a copy, persistent and mandatory, and calls done once: with nil when the broker confirmed it and a
	// queue took it, with an error that matches ErrNoQueue when it came back, or redeliver.ErrLeaseLost if the broker has
	// the original again. It never blocks, and done is called on another goroutine.
	Publish(copy Copy, done func(error))

	// Blocked says whether the broker takes no copies for the moment, and why.
	Blocked() (reason string, blocked bool)

	// Close gives up what is still unconfirmed and closes the connection, before ctx does.
	Close(ctx context.Context) error
}

// ErrNoQueue says that a copy came back: its target is not there, or nothing
// leads to it.
var ErrNoQueue = errors.New("its queue is missing; deploy the current manifest, or apply the topic")

// ErrUnpublishable says that a copy can never be published, whatever is tried:
// it is too large, say.
var ErrUnpublishable = errors.New("the copy cannot be published")

// Delivery is one message as the broker sent it.
type Delivery struct {
	// Message is complete except for Topic and RetryCount.
	Message redeliver.Message
	// Count is how often the broker says the message was delivered before; it is not trusted until the policy clamped it.
	Count int64
	// Retries and Due are what a [Journal] has stored. Count is then the number of handler calls that never ended.
	Retries int
	Due     time.Time
	// Entry is the session's own record of the delivery, if it keeps one here.
	Entry any
	// Tag identifies the delivery within its session.
	Tag uint64
	// Receipt is the broker's own name for the delivery, if a copy needs it.
	Receipt string
	// Received is when the client took it off the wire, as far as it can tell.
	Received time.Time

	// Prev, Next and Held are the session's own: its unsettled deliveries in order, and whether this one is held.
	Prev, Next *Delivery
	Held       bool
}

// Copy is a message on its way to another queue.
type Copy struct {
	// Message is the message that is copied: body, properties and headers.
	Message *redeliver.Message
	// Receipt and Entry are those of the message's delivery.
	Receipt string
	Entry   any
	// Set are headers that are added or replaced, and Unset those that are left out. Set is the publisher's to change and to keep.
	Set   map[string]any
	Unset []string
	// Priority is the copy's priority; nil keeps the message's.
	Priority *uint8
	// Target is where the copy goes: a hold queue, the dead-letter queue or the parked queue.
	Target *topology.ManifestTarget
}

// Verb is a way of settling a delivery.
type Verb uint8

// The verbs. They are ways of leaving the consumer's hands; Again,
// Publish and Renew are carried out by the engine.
const (
	_ Verb = iota
	// VerbAck: the message is done.
	VerbAck
	// VerbRequeue gives the message back so that the broker counts it: a retry. RabbitMQ: basic.reject(requeue=true),
	// which counts on a quorum queue of every version.
	VerbRequeue
	// VerbHandBack gives the message back as cheaply as the broker can: it was not tried, or is not to be counted.
	// RabbitMQ: basic.nack(requeue=true), which since 4.3 counts nothing and before it counts like a reject.
	VerbHandBack
	// VerbDeadLetter gives up the message: the queue's dead-letter exchange carries it. RabbitMQ:
	// basic.reject(requeue=false).
	VerbDeadLetter
	// VerbAgain hands the message to a handler of this process again.
	VerbAgain
	// VerbPublish publishes a copy and then acknowledges.
	VerbPublish
	// VerbRenew ends the session, so that the broker takes everything back in order, and begins another one.
	VerbRenew
)

// String names the verb for a log.
func (v Verb) String() string {
	return [...]string{"none", "ack", "requeue", "hand_back", "dead_letter", "again", "publish", "renew"}[v]
}

// LostError says why a session ended without being asked to.
type LostError struct {
	// Reason tells the cases apart.
	Reason LostReason
	// Err is what the broker or the network said.
	Err error
}

// LostReason says why a session was lost.
type LostReason string

// The reasons.
const (
	// LostConnection: the connection ended: network, restart, or an operator closed it.
	LostConnection LostReason = "connection lost"
	// LostChannel: the broker closed the channel with an error.
	LostChannel LostReason = "channel closed by the broker"
	// LostConsumerTimeout: a delivery was held longer than the broker's consumer timeout.
	LostConsumerTimeout LostReason = "consumer timeout"
	// LostQueueDeleted: the queue was deleted.
	LostQueueDeleted LostReason = "queue deleted"
	// LostDetached: the subscription had no effect any more, and the broker had not said so: the queue was deleted and made
	// again in one moment.
	LostDetached LostReason = "queue deleted and recreated"
	// LostAccess: the broker does not let the consumer receive any more.
	LostAccess LostReason = "access denied"
	// LostSettings: the queue was given settings under which messages would be lost or stuck.
	LostSettings LostReason = "unsafe settings"
	// LostCancelled: the broker cancelled the consumer and it is not known why.
	LostCancelled LostReason = "consumer cancelled by the broker"
	// LostRenewed: the consumer ended it, to requeue a sequenced topic's messages in order.
	LostRenewed LostReason = "renewed"
)

// Error implements error.
func (e *LostError) Error() string {
	if e.Err == nil {
		return string(e.Reason)
	}
	return string(e.Reason) + ": " + e.Err.Error()
}

// Unwrap returns what the broker or the network said.
func (e *LostError) Unwrap() error { return e.Err }

// errSessionEnded is why an outcome is dropped.
var errSessionEnded = errors.New("the session of this delivery has ended; the broker redelivers the message")
