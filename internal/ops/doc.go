// Package ops defines the operations on a topic of any broker: compare it with its manifest, read its status, and peek
// at, move and purge its failed messages. The command and the web page are built on it.
//
//	topic.go    the interface that each broker implements, with its options and results
//	status.go   the state of a topic's queues, and the problems that need attention
//	urgency.go  the order of topics, worst first
//	discover.go the topics of a vhost or region, and their lookup by queue or topic name
//	origin.go   operations on a discovered queue: a replay returns each message to the topic that it failed in
//	message.go  a message that failed, and its JSON
//	retries.go  waiting retries, as one more source of messages
//	replicas.go the consumers that report and run them
//	filter.go   message filters
//	patch.go    the edit of a replayed body
//	audit.go    the result of an audit, which needs no topic
//	view.go     the JSON of the other results
//	text.go     formatting of counts, roles and policies
//
// Start with [Topic]. One package for each broker implements it, and ops/opsbrokers opens the broker that a manifest
// names. Results describe the differences between brokers, so code that prints them never checks which broker it is on.
//
// This package must not depend on the command line, a server or a broker client. The guards against message loss are in
// the lower packages that move messages.
//
// # Many topics at once
//
//   - The commands visit eight RabbitMQ queues at once, each with up to two connections, and fewer if the broker limits
//     connections. On SQS they visit ten. A replay with --rate takes one topic after another.
//   - In a large shared queue on Kafka, the topics take several turns. Each turn waits for the broker's
//     group.initial.rebalance.delay.ms, which is 3 seconds by default.
//   - --action-log records one replay for each topic, or for each turn.
//   - A selection takes about 100 bytes for each message.
//   - After a summary, a filter or a limit, the command in the note on a rename is a dry run.
//
// # Work that does not flow
//
// A status reports stopped or hung consumers, and failures without a success, on this evidence:
//
//   - RabbitMQ: A backlog has no consumers, or had no ack for a minute. For a minute, 10 or more messages were requeued
//     or stayed unacked without any ack. Nine in ten acked messages went to hold queues. Dead letters have no route if
//     the work queue has unacked messages, and its dead-letter exchange lacks a binding and returned messages in the
//     last minute.
//   - NATS: The consumer is paused, or a backlog had no delivery or ack for a minute. 10 or more messages are
//     redelivered or old, and none was acked for a minute.
//   - Redis: Messages are unread, in flight or due, and no consumer was seen for a minute. The last 10 messages all
//     wait for a retry.
//   - Kafka: A backlog has no consumers. A rebalance lasts 10 seconds. Records have been due for a minute, and their
//     consumer commits nothing for 10 seconds. The last 10 records all wait for a retry, or nine in ten of the last
//     minute went to the first hold queue.
//   - Amazon SQS: 10 or more messages are available, and none is in flight.
//
// # Counting retries
//
// If the instances' answers and the broker's count differ, a scan checks again for ten seconds, or for a minute on SQS.
// On RabbitMQ, it does not wait if the instances that answered have all of the queue's consumers.
//
// # Shared queues
//
// A message may record only its expiry in a wait queue that several topics share. It belongs to a custom topic if its
// routing key leads there, and the dead-letter queue is named after that topic.
//
// # A full NATS server
//
// To check a server's store, a status traces a message, which the server neither stores nor delivers.
package ops
