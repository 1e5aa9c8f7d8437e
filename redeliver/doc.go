// Package redeliver consumes topics whose retry topology is managed by Terraform (provider redeliver/redeliver).
// Terraform provisions the queues, their arguments and the retry policy, and records them in a [Manifest] that this
// package follows. This package and its subpackages never declare, change or delete topology on a broker.
//
// A consumer needs a [Handler] and a manifest. The handler returns an [Outcome] for each message, and the library
// applies it:
//
//	Ack()                done
//	Retry(err)           retry after the policy's next delay; counts toward max_retries
//	RetryAfter(d, err)   the same, but not before d
//	Reject(err)          failed permanently: send to the dead-letter queue
//	Defer()              not ready: redeliver after the first delay, without counting
//	DeferFor(d)          the same, but not before d
//	Park(err)            unreadable: send to the parked queue, if there is one
//
// [FromError] converts an ordinary error to an outcome, and [Permanent] marks errors that should not be retried. [JSON]
// decodes bodies for the handler and parks those that do not decode; [Typed] does the same with your own [Codec].
// [Chain] wraps a handler in [Middleware]. A [Group] runs several consumers with one shutdown, which [ShutdownSignals]
// can start.
//
// This package has the types that all brokers share. Each broker has a package of its own, with complete examples:
//
//   - RabbitMQ: [github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq]
//   - Amazon SQS: [github.com/redeliver/terraform-provider-redeliver/redeliver/sqs]
//   - Apache Kafka: [github.com/redeliver/terraform-provider-redeliver/redeliver/kafka]
//   - NATS JetStream: [github.com/redeliver/terraform-provider-redeliver/redeliver/nats]
//   - Redis Streams: [github.com/redeliver/terraform-provider-redeliver/redeliver/redis]
//
// In each of them, Open opens a consumer, which runs up to [Config].Workers handlers at once. OpenPublisher opens a
// [Publisher], which sends [Outgoing] messages to the topic of the same manifest.
//
// # Delivery is at least once
//
// A message is acknowledged after its handler returns, so a crash or a lost connection in between redelivers it.
// Handlers must tolerate duplicates. If the broker has taken a message back, such as after a lost connection, its
// handler's context is cancelled with [ErrLeaseLost]. The outcome is dropped and counted ([Stats].Dropped).
//
// # Where a retry waits
//
// The manifest's strategy decides, and the handler does not need to know. A waiting message uses no worker. With the
// default strategy, in_place, a retry publishes no copy:
//
//   - On RabbitMQ, the message waits unacknowledged in this process, so a restart ends the wait. A quorum queue counts
//     the retries. On a classic queue this process counts them, and the count is lost if the process stops.
//   - On Kafka, the record waits in this process. The group's commits store its count and due time.
//   - On Amazon SQS, NATS and Redis, the message waits in the broker. On a FIFO queue it waits in this process.
//
// By default, the consumer keeps receiving while up to 100,000 retries wait in it ([Config].MaxHeld). On Kafka, a
// restart repeats acked records if more than a few thousand scattered retries wait in one partition. Use more
// partitions then, or republish. RabbitMQ has these other strategies, and Kafka has the first:
//
//   - republish: the message waits as a copy in a hold queue. The broker confirms the copy before the message is
//     acknowledged. The count is in a header, which consumers in other languages can read.
//   - hybrid: short waits are in place, and long waits are in a hold queue.
//   - broker_delayed: the message waits in the work queue itself (RabbitMQ 4.3, quorum).
//   - dead_letter_loop: the message waits in an existing retry queue, to which the work queue dead-letters.
//
// With any strategy, a consumer may publish dead letters and parked messages, so it can need more than read permission.
// The command "redeliver permissions" lists what a manifest needs.
//
// # When everything fails
//
// If 64 messages in a row return Retry with an error and none succeeds, the consumer assumes that a dependency, such as
// a database, is down. It still tries new messages, but keeps each retry back for up to a minute, until a message
// succeeds. A last attempt waits for steady successes, for up to an hour. Most outages thus dead-letter nothing.
// [Health] and the log report an outage, and [Outage] tunes this.
//
// # Order
//
// In a sequenced topic, messages with the same key ([Config].Sequence) are handled one at a time and in order,
// including retries. Other keys continue until the consumer is full: see [Config].MaxHeld. NATS and Redis have no
// sequenced topics.
//
// # Monitoring
//
// [Stats] has the counters, and [Config].OnEvent reports each event as it happens. [HealthHandler] serves [Health] to
// probes and operators, and [HealthProbes] does so before the broker is up. [Config].Telemetry connects Prometheus
// (package redeliver/redeliverprom) or OpenTelemetry (package redeliver/redeliverotel). Package
// redeliver/redelivertest runs handlers against an in-memory broker with a fake clock.
package redeliver
