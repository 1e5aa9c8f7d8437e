// Package memory is a RabbitMQ, Amazon SQS, NATS, Redis or Kafka in memory: a transport of the
// engine whose time passes only when a test moves it.
//
//	broker.go      queues, exchanges, and what moves between them
//	queue.go       a queue: which message is next, what waits, and what the model of a kind of broker does
//	rabbitmq.go    the model of RabbitMQ; rabbitmq_message.go has the headers that it shows a message with
//	sqs.go         the model of Amazon SQS; sqs_message.go has a message's attributes
//	nats.go        the model of NATS JetStream
//	redis.go       the model of Redis Streams
//	kafka.go       the model of Apache Kafka
//	client.go      a process that is connected: the engine's transport, and its publisher of copies
//	session.go     a subscription
//	clock.go       time, which stands still
//	activity.go    whether anything goes on
//
// It does what the settle table needs, as the broker of the emulated version
// does it, and no more: the conformance suite (internal/testkit/conformance)
// runs on it and on real brokers, and where the two disagree this package is
// wrong. It checks no permissions, keeps no lengths, expires nothing by the
// message's own expiration, and knows direct exchanges only. Of SQS it does what
// the service and the engine's transport for it do together: a lease is always
// extended in time, and a message that was given up is given back until it is
// moved.
//
// # Rest
//
// [Broker.Wait] returns when nothing goes on any more: no message is on its way
// to a consumer, no handler runs, no copy is unconfirmed. What is left waits for
// the clock, or for somebody outside. [Activity] is how that is known: whoever
// begins something adds one, and takes it off when that is done; see clock.go
// in package consumer for the engine's part.
package memory
