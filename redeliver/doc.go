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
// To open a consumer, see package redeliver/rabbitmq or redeliver/sqs; their examples are complete programs. This
// package has the types that all brokers share: outcomes, [Message], handlers, [Config], [Stats], [Event] and the
// errors.
//
// A [Publisher] sends [Outgoing] messages to the topic of the same manifest. Both
// packages open one with OpenPublisher.
//
// # Delivery is at least once
//
// A message is acknowledged after its handler returns, so a crash or a lost connection in between redelivers it.
// Handlers must tolerate duplicates. If the broker has taken a message back, such as after a lost connection, its
// handler's context is cancelled with [ErrLeaseLost]. The outcome is dropped and counted ([Stats].Dropped).
//
// # Where a retry waits
//
// The manifest's strategy decides, and the handler does not need to know.
//
//   - in_place, the default: unacknowledged in this process. The message uses no worker, and by default the consumer
//     keeps receiving while up to 10,000 wait ([Config].MaxHeld). Nothing is published, so the user needs only read
//     permission on one queue. On a quorum queue the broker counts the retries, so all consumers see the same count. A
//     classic queue does not count: the same process handles the retry, and the count is lost if the process stops.
//   - broker_delayed: in the work queue itself (RabbitMQ 4.3, quorum). Nothing is published.
//   - republish: as a copy in a hold queue. The broker confirms the copy before the message is acknowledged. The count
//     is in a header of the topic's convention, which consumers in other languages can read.
//   - hybrid: short waits in place, long ones in a hold queue.
//
// On Amazon SQS, in_place means in the queue itself: the message is invisible for the delay. SQS counts every delivery,
// including deferred ones.
//
// # When everything fails
//
// If 64 messages in a row return Retry with an error and none succeeds, the consumer assumes that a dependency, such as
// a database, is down. It still tries new messages, but keeps each retry back for up to a minute, until a message
// succeeds. A short outage thus dead-letters nothing. [Health] and the log report it, and [Outage] tunes it.
//
// # Order
//
// In a sequenced topic, messages with the same key ([Config].Sequence) are handled one at a time and in order,
// including retries. Other keys continue while up to 10,000 messages wait, including those behind a failing one.
//
// # Monitoring
//
// [Stats] has the counters, and [Config].OnEvent reports each event as it happens. [HealthHandler] serves [Health] to
// probes and operators. [Config].Telemetry connects OpenTelemetry (package redeliver/redeliverotel). Package
// redeliver/redelivertest runs handlers against an in-memory broker with a fake clock.
package redeliver
