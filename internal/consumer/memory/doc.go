// Package memory is a RabbitMQ, Amazon SQS, NATS, Redis or Kafka in memory: a transport of the
// engine whose time passes only when a test moves it.
//
//	broker.go      queues, exchanges, and what moves between them
//	queue.go       a queue: which message is next, delays, and the interface of a broker's model
//	rabbitmq.go    the model of RabbitMQ; rabbitmq_message.go has the headers that the broker adds
//	sqs.go         the model of Amazon SQS; sqs_message.go has a message's attributes
//	nats.go        the model of NATS JetStream
//	redis.go       the model of Redis Streams
//	kafka.go       the model of Apache Kafka
//	client.go      a process that is connected: the engine's transport, and its publisher of copies
//	session.go     a subscription
//	clock.go       the clock that tests move
//	turns.go       one event at a time, so that a simulation repeats
//	activity.go    the count of work in progress
//
// It emulates only the behavior that settling messages needs, for the chosen broker version: the conformance suite
// (internal/testkit/conformance) runs on it and on real brokers, and if the two disagree this package is wrong. It
// checks no permissions, enforces no length limits, ignores per-message expiration, and knows direct exchanges only.
// For SQS it models the service and sqstransport together: a lease is always extended in time, and a rejected message
// is released repeatedly until the redrive policy moves it.
//
// # Waiting until idle
//
// [Broker.Wait] returns when everything is idle: no message is on its way to a consumer, no handler runs, no copy is
// unconfirmed. Any remaining work waits for the clock or for the test. The activity counter tracks this: each task adds
// one when it starts and subtracts one when it ends. See clock.go in package consumer for the engine's part.
package memory
