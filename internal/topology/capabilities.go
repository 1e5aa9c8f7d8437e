package topology

import "time"

// Capabilities describe what a broker does for a consumer of one of a topic's queues. The consumer branches on these
// and never on the broker's name.
type Capabilities struct {
	// Counts says which deliveries of a message the broker counts.
	Counts CountMode
	// StoresRetryState is true if a failed message waits for its retry in the consumer, which stores the retry count
	// and due time in the broker.
	StoresRetryState bool
	// BuffersAcks is true if an ack only joins a buffer, so a worker need not be counted as free while it acks.
	BuffersAcks bool
	// Partitioned is true if a queue consists of logs that one consumer each reads in order. Neither a requeue nor a
	// smaller prefetch passes a message to another consumer.
	Partitioned bool
	// HasTombstones is true if a message without a body differs from one with an empty body.
	HasTombstones bool
	// HasBodyField is true if the body is a field of the message, which the message may lack.
	HasBodyField bool
	// DelayStep is the unit of the delay that a consumer can requeue a message with; 0 if the broker cannot delay a
	// requeue.
	DelayStep time.Duration
	// Defers says where a message waits if its handler postpones it without reporting a failure.
	Defers DeferMode
	// DeliveryLimit is the number of deliveries after which the consumer dead-letters a message without calling the
	// handler. Otherwise a message that crashes its consumer would be redelivered forever. It is 0 if the broker ends
	// such a crash loop by itself.
	DeliveryLimit int64
	// NativeLimit is the number of deliveries after which the broker dead-letters a message that was only requeued; 0 if none.
	NativeLimit int64
	// RedriveLimit is the number of deliveries, retries included, after which the broker dead-letters a message; 0 if
	// none.
	RedriveLimit int64
	// NativeDeadLetter is true if the broker moves a rejected message to the dead-letter queue by itself.
	NativeDeadLetter bool
	// DropsDeadLetters is true if the broker drops a rejected message that the dead-letter queue does not accept.
	DropsDeadLetters bool
	// DiscardByAck is true if a consumer must ack a message to discard it, because the broker does not drop a
	// rejected message even if there is no dead-letter queue.
	DiscardByAck bool
	// HasRoutingKeys is true if a message has a routing key and perhaps an exchange, which change if it is republished.
	HasRoutingKeys bool
	// NativeOrderKey is true if the routing key is also the ordering key: in a sequenced (ordered) topic, messages with
	// the same routing key must stay in order.
	NativeOrderKey bool
	// StopKeepsOrder is true if, after a consumer stops receiving, no other consumer gets the messages that follow
	// its unacked messages.
	StopKeepsOrder bool
	// FixedWindow is true if the prefetch count cannot change. A change needs a new subscription, and on a queue with a
	// single active consumer, another consumer would then take over.
	FixedWindow bool
	// ReceiveBatch is how many messages one request returns at most; 0 if the broker fills a prefetch of any size.
	ReceiveBatch int
	// MaxPriority is the highest priority that the queue tells apart; 0 if none.
	MaxPriority uint8
	// MaxUnacked is how long after its delivery a message may stay unacked.
	MaxUnacked time.Duration
	// Retention is the age at which the broker deletes a message, even one that waits for its retry; 0 is never.
	Retention time.Duration
}

// CountMode says which deliveries of a message a broker counts.
type CountMode uint8

// The count modes.
const (
	// CountsNothing: the broker counts no deliveries, so a retry count survives only in a header of a republished copy.
	CountsNothing CountMode = iota
	// CountsRequeues: a delivery counts if it is requeued as failed, or if its connection is lost.
	CountsRequeues
	// CountsDeliveries: every delivery counts, whatever becomes of it.
	CountsDeliveries
)

// DeferMode says where a message waits if its handler defers it, that is, postpones it without reporting a failure.
type DeferMode uint8

// The defer modes.
const (
	// DefersLikeRetry: the message waits where a retry would. With CountsDeliveries, that uses up one of the message's
	// retries.
	DefersLikeRetry DeferMode = iota
	// DefersInConsumer: the message waits in the consumer, because the broker would count its redelivery.
	DefersInConsumer
	// DefersByRequeue: the message waits in the broker, which can delay a requeue without counting it.
	DefersByRequeue
)

// DeferCounts reports whether a deferral spends a retry.
func (c Capabilities) DeferCounts() bool {
	return c.Counts == CountsDeliveries && c.Defers == DefersLikeRetry
}
