// Package natstransport is the transport of the consumer engine and of the publisher for NATS JetStream. It creates no
// streams or durable consumers. A lease is an unsettled delivery, which the server does not redeliver while it gets
// heartbeats.
//
//	broker.go      one queue: binding, and the checks of its live settings
//	errors.go      why binding failed
//	share.go       the connections that the topics of a process share
//	silence.go     how they notice a frozen server
//	session.go     a subscription
//	connection.go  its connection, which it replaces while its leases last
//	pull.go        the prefetch window: it asks for no more messages than the engine takes
//	lease.go       heartbeats for the messages that the engine has
//	settle.go      acks and naks, pipelined and confirmed
//	message.go     a delivery as the engine sees it
//	link.go        confirmed publishing on a connection that is redialled
//	publisher.go   publishing failed messages to the dead-letter and parked queues
//	sender.go      new messages
//
// It uses the pull protocol directly. The client's own iterators buffer messages that nothing sends heartbeats for, and
// its confirmed ack takes one round trip for each message.
//
// # Rules
//
// Heartbeats and settlements are sent under one lock, because a heartbeat after a nak would replace its delay.
//
// A dead letter's id comes from the original's stream, consumer, sequence and time, so a repeated copy is dropped.
package natstransport
