// Package rmqtopology computes a RabbitMQ topic from one [Spec]: its queues with all their arguments, exchanges,
// bindings, manifest and permissions. The package also explains how a live queue's differences and policies affect
// messages. It does no I/O and imports no client.
//
// # Decisions that may surprise
//
// x-queue-type = classic is always set, because a vhost's default queue type would otherwise make it a quorum queue.
//
// Other libraries' conventions get exactly those libraries' arguments, because their applications redeclare their
// queues.
//
// The manifest describes hold and dead-letter queues as the contract computes them. A topic does not know their
// extra_arguments.
package rmqtopology
