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

// Session is one subscription. An ended session is replaced and never reused, so that a settlement cannot reach another
// session's delivery.
type Session interface {
	// Receive waits for the next delivery and fills in d, which is empty. When the subscription has ended it returns
	// why: io.EOF after Stop, when all that was sent has been received; a *LostError otherwise. It is called by one
	// goroutine at a time.
	Receive(d *Delivery) error

	// Settle settles a delivery of this session, which then forgets d. An error means that the broker will redeliver
	// the message, because the session or the delivery's lease has ended (see Leaser). Settle is safe for concurrent
	// use. Acks may be batched for a few milliseconds. The parameter after is how long the broker should delay a
	// requeued message. It is 0 unless the broker supports such delays.
	Settle(d *Delivery, verb Verb, after time.Duration) error

	// Resize changes the prefetch. It takes effect in the background, and never requeues a delivery.
	Resize(w Window)

	// Stop tells the broker to send no more. Deliveries can still be settled.
	Stop(ctx context.Context) error

	// Close ends the session in any state, and returns before ctx is done. The broker requeues unsettled deliveries.
	Close(ctx context.Context) error
}

// Window is the prefetch window. It says how many unsettled deliveries the consumer wants: Capacity plus Held.
type Window struct {
	// Capacity is the capacity for messages that a worker is handling or takes next.
	Capacity int
	// Boost is the part of Capacity that was added because workers waited under a backlog.
	Boost int
	// Held counts the messages that wait for something other than a worker, such as the end of their delay.
	Held int
	// Slack is how many extra deliveries a transport may prefetch while messages wait, if resizing is slow.
	Slack int
	// Exact tells the transport to prefetch at most Slack deliveries beyond Capacity plus Held. It is set if handlers
	// may be slow, because a further delivery would wait long for a worker.
	Exact bool
	// Paused is true if a polling transport must not start another poll.
	Paused bool
}

// RequeueCounter is a session in which the broker's version decides which requeues count as deliveries.
type RequeueCounter interface {
	// RequeueUsesRetry reports whether [VerbHandBack] counts like [VerbRequeue].
	RequeueUsesRetry() bool
}

// BacklogReporter is a session whose window must cover the round trip to the broker.
type BacklogReporter interface {
	// HasBacklog reports whether the broker recently had more messages than the window took. It never waits, because
	// the caller holds the scheduler's lock.
	HasBacklog() bool
}

// Buffer is a session that takes deliveries in bursts. The engine passes a burst to its workers under one lock.
type Buffer interface {
	// HasBuffered reports whether the next call of Receive returns a delivery at once.
	HasBuffered() bool
}

// Holder is a session whose acknowledgements wait for those of earlier deliveries.
type Holder interface {
	// Hold marks a delivery that will stay unsettled for a while, so that later acks do not wait for it.
	Hold(d *Delivery)
}

// Shedder is a session whose broker can deliver a waiting message again, so that the message need not stay in memory.
type Shedder interface {
	// Shed lets go of a delivery that waits, at most until the given time. It returns false if the message must stay in
	// memory. After true, the session keeps no reference to d or its message. Later calls get another Delivery, which
	// has the same Tag and Entry, and IsShed set. A requeue brings the message back, within the window.
	Shed(d *Delivery, until time.Time) bool
}

// MigrationWatcher is a session whose queue can be recreated (migrated) while the session consumes. New messages are
// held back until the old queue has no unacked message.
type MigrationWatcher interface {
	// AwaitMigration returns true when a migration asks for the waiting deliveries, and false if it never will. It
	// polls the broker only while hasWaiting returns true.
	AwaitMigration(ctx context.Context, hasWaiting func() bool) bool
}

// Diagnoser is a session that can find out why it ended.
type Diagnoser interface {
	// Diagnose says more about the error with which Receive ended, and may ask the broker for some seconds.
	Diagnose(lost error) error
}

// AckBatcher is a session that buffers acks, and sends them after Settle has returned.
type AckBatcher interface {
	// Unsent counts the acks that never reached the broker, which redelivers their messages. It is valid after Close.
	Unsent() int
}

// Leaser is a session that can lose a single delivery, because the broker leases each message for a limited time.
type Leaser interface {
	// Lease derives the handler's context from ctx. If the delivery is lost, the context is cancelled with the cause
	// redeliver.ErrLeaseLost. Call release when the handler has returned.
	Lease(ctx context.Context, d *Delivery) (leased context.Context, release func())

	// Lost says whether a delivery is lost: another consumer may have the message.
	Lost(d *Delivery) bool
}

// RetryStore is a session that stores the history of unsettled messages, for the consumer that gets them next. Its
// broker has the capability StoresRetryState (Kafka). It is a [Leaser] whose Lost takes no lock. Its Settle sends
// nothing, and its Receive may return [ErrRevoked] or [ErrDeleted].
type RetryStore interface {
	// Begin comes before each call of the handler, and may wait for the broker. If the process ends before Wait or
	// Settle, the next delivery may have a higher Count. After an error the handler is not called.
	Begin(ctx context.Context, d *Delivery) error

	// Wait stores the retry count with which a delivery continues, and its due time. It may replace the message's body
	// and headers with copies.
	Wait(d *Delivery, retries int, due time.Time)

	// Deleted reports whether the broker has deleted the message of a delivery that waits. It takes no lock.
	Deleted(d *Delivery) bool
}

// OwnershipConfirmer is a [RetryStore] that may learn late that it has lost a delivery.
type OwnershipConfirmer interface {
	// ConfirmOwnership waits until the delivery is known not to be lost, or its handler's context has ended.
	// Begin includes that, but a message may then wait for its batch.
	ConfirmOwnership(d *Delivery)
}

// ErrDeleted is returned by Receive in place of a delivery. The broker has deleted the messages of some deliveries, and
// the session continues.
var ErrDeleted = errors.New("the broker has deleted unsettled messages")

// ErrRevoked is returned by Receive in place of a delivery. Some deliveries are lost, and the session continues.
var ErrRevoked = fmt.Errorf("its partition was revoked: %w", redeliver.ErrLeaseLost)

// RetentionReporter is a session that knows the live retention of its queue, which the manifest may not state.
type RetentionReporter interface {
	// Retention is the age at which the broker deletes a message; 0 is never.
	Retention(d *Delivery) time.Duration
}

// RetryLimiter is a transport that acts on the retry limit. It gets each new manifest that needs no new subscription.
type RetryLimiter interface {
	SetRetryLimit(m topology.Manifest)
}

// DelayEnder is a transport that can end the delay of a message that it has requeued, by the delivery's receipt.
type DelayEnder interface {
	EndDelay(ctx context.Context, receipt string) error
}

// Monitor is a transport that reports its own counters and health.
type Monitor interface {
	Monitor() MonitorReport
}

// MonitorReport has a Monitor's counters and current problems.
type MonitorReport struct {
	// InFlight is how many messages the broker counts as in flight because of this consumer. It includes messages in
	// the consumer and waiting retries.
	InFlight int
	// Subscriptions is how many consumers of the queue the broker counts for this one, or nil if it counts none.
	Subscriptions *int
	// LeasesLost, Throttled and RequestsFailed are those of redeliver.Stats.
	LeasesLost, Throttled, RequestsFailed uint64
	// Down and Degraded are sentences for redeliver.Health. They quote no error: Errors has those.
	Down, Degraded []string
	Errors         []error
}

// Publisher publishes copies of consumed messages to hold, dead-letter and parked queues. A transport has no Publisher
// if its topic needs no copies.
type Publisher interface {
	// Check returns a *redeliver.BindError if copies cannot be published to the targets' exchanges. It detects only the
	// problems that show without delivering a message.
	Check(ctx context.Context, targets []*topology.ManifestTarget) error

	// Publish publishes a persistent, mandatory copy. It never blocks, and calls done once, on another goroutine. The
	// error is nil if the copy was routed and confirmed. It matches ErrNoQueue if the copy was returned, and
	// redeliver.ErrLeaseLost if the broker has taken the original back.
	Publish(copy Copy, done func(error))

	// Blocked reports whether the broker currently blocks publishing, and why.
	Blocked() (reason string, blocked bool)

	// Close abandons the unconfirmed copies, and closes the connection before ctx is done.
	Close(ctx context.Context) error
}

// CopyNamer is a [Session] whose copies get an id if their message has none.
type CopyNamer interface {
	// CopyID returns that id for a [Delivery.Receipt].
	CopyID(receipt string) string
}

// ErrNoQueue means that a copy was returned, because its target queue is missing or not bound.
var ErrNoQueue = errors.New("its queue is missing; deploy the current manifest, or apply the topic")

// ErrUnpublishable means that a copy can never be published, for example because it is too large.
var ErrUnpublishable = errors.New("the copy cannot be published")

// Delivery is one message as the broker sent it.
type Delivery struct {
	// Message is complete except for Topic and RetryCount.
	Message redeliver.Message
	// Count is how often the broker says the message was delivered before; it is not trusted until the policy clamped it.
	Count int64
	// excused is the part of Count that this process's lost connections have caused. The engine sets it.
	excused int64
	// Retries and Due are what a [RetryStore] has stored. Count is then the number of handler calls that never ended.
	Retries int
	Due     time.Time
	// Entry is the session's own record of the delivery, if it keeps one here.
	Entry any
	// Tag identifies the delivery within its session.
	Tag uint64
	// Receipt is the broker's own name for the delivery, if a copy or a [DelayEnder] needs it.
	Receipt string
	// IsForOthers says that the message was replayed for another group.
	IsForOthers bool
	// IsWornOut says that the queue may drop the message at a requeue, and that the transport could not prevent that.
	IsWornOut bool
	// IsShed says that the message is missing: see [Shedder].
	IsShed bool
	// Received is when the client took it off the wire, as far as it can tell.
	Received time.Time

	// Prev, Next and Held belong to the session. They link its unsettled deliveries in order, and mark the deliveries
	// passed to [Holder.Hold].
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
	// Set has the headers to add or replace, and Unset the headers to remove. The publisher may change and keep Set.
	Set   map[string]any
	Unset []string
	// Priority is the copy's priority; nil keeps the message's.
	Priority *uint8
	// Target is where the copy goes: a hold queue, the dead-letter queue or the parked queue.
	Target *topology.ManifestTarget
}

// Verb is a way of settling a delivery.
type Verb uint8

// The verbs. The engine performs Again, Publish and Renew, and the transport performs the others.
const (
	_ Verb = iota
	// VerbAck: the message is done.
	VerbAck
	// VerbRequeue requeues the message so that the broker counts a retry. RabbitMQ: basic.reject(requeue=true), which
	// counts on a quorum queue of every version.
	VerbRequeue
	// VerbHandBack requeues the message without raising its delivery count, if the broker allows that: it was not
	// tried, or should not count. RabbitMQ: basic.nack(requeue=true), which is uncounted since 4.3 and counts like a
	// reject before.
	VerbHandBack
	// VerbDeadLetter rejects the message to the queue's dead-letter exchange. RabbitMQ: basic.reject(requeue=false).
	VerbDeadLetter
	// VerbAgain hands the message to a handler of this process again.
	VerbAgain
	// VerbPublish publishes a copy and then acknowledges.
	VerbPublish
	// VerbRenew replaces the session, so that the broker requeues all its messages in order.
	VerbRenew
)

// String names the verb for a log.
func (v Verb) String() string {
	return [...]string{"none", "ack", "requeue", "hand_back", "dead_letter", "again", "publish", "renew"}[v]
}

// LostError says why a session ended unexpectedly.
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
	// LostNode: the node still answers, but does not serve the queue, as in a partition.
	LostNode LostReason = "node does not serve"
	// LostChannel: the broker closed the channel with an error.
	LostChannel LostReason = "channel closed by the broker"
	// LostConsumerTimeout: a delivery was held longer than the broker's consumer timeout.
	LostConsumerTimeout LostReason = "consumer timeout"
	// LostQueueDeleted: the queue was deleted.
	LostQueueDeleted LostReason = "queue deleted"
	// LostDetached: the subscription stopped working without notice from the broker, because the queue was deleted and
	// immediately recreated.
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
