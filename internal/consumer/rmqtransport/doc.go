// Package rmqtransport is the RabbitMQ transport of the consumer engine: it dials, subscribes, settles and publishes
// over AMQP 0-9-1. It decides nothing about messages and declares nothing on the broker; the one declare it sends is a
// passive one, which asks whether the work queue is there. A copy is a consumed message that is republished to a hold,
// dead-letter or parked queue.
//
//	dial.go       connections: addresses, TLS, credentials that stay out of errors
//	share.go      the connections that the topics of a process share
//	subscribe.go  starting a session, on a node that reaches the queue
//	watch.go      ending a session whose node or queue has stopped serving it
//	session.go    one subscription: its own channels and delivery tags
//	resize.go     replacing the AMQP consumer to change its prefetch
//	extra_conn.go further connections, for channels on which many messages wait
//	publisher.go  copies: mandatory, persistent, confirmed, on a second connection
//	reject.go     copies that take the place of a reject
//	message.go    AMQP deliveries to messages, and messages to copies
//	errors.go     what a broker's refusal means, and what to do about it
//
// # Lock order
//
// A goroutine takes ackBatcher.sendMu, then session.consumerMu, then sharedConn.mu, then tally.mu. It unlocks
// each of them itself.
//
// # Why a session ends with its channel
//
// A delivery tag means something on one channel only. amqp091-go can recover a
// connection by itself, and when it does the recovered channel accepts an old
// tag and settles another message with it (measured, v1.16.0). So its recovery
// is not used: when a channel ends, for whatever reason, its session ends with
// it, its channels are closed, and the engine subscribes anew. A settlement
// for the old session fails in the client and reaches no broker.
//
// The consumer's connection never publishes, because RabbitMQ blocks a
// connection that published, acknowledgements included, while an alarm lasts.
//
// # Settling and resizing
//
// A copy is published as mandatory, and its original is acked after the confirm. Acks are coalesced over the longest
// settled prefix. Each target queue has its own channels, with at most 200 unconfirmed copies each, so a queue without
// a leader cannot block the connection.
//
// To resize the prefetch window, a new subscription replaces the old one. This happens only while the window is full,
// because a quorum queue would requeue and count a delivery that is in flight at the cancel. The window also shrinks if
// that is not counted, or if the queue is quiet. For slow handlers, each subscription covers only the free workers.
// Further channels are opened on a connection that has no messages yet, because a channel limit closes the connection.
//
// While retries wait, the prefetch leaves room for as many again, from 8 to 128. After a deploy or a reconnect, and in
// an outage on a quorum queue, that room grows to a quarter of the waiting retries: at most 256 messages, or about 8
// MiB. Healthy messages can fill it.
//
// # Handovers and priorities
//
// On a sequenced topic, the consumer cannot tell 13 or more handovers from crashes, and runs the affected messages one
// at a time.
//
// On a priority queue, a deferred message has the top priority until its next retry, so that it returns ahead of the
// backlog.
//
// Once a message of a sequenced topic has used half of its delivery limit, a shutdown tries to handle it first. With
// five deliveries left, a shutdown gives it a last attempt.
package rmqtransport
