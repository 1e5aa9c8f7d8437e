// Package rmqtopology computes a RabbitMQ topic from one [Spec]: its queues with all their arguments, exchanges,
// bindings, manifest and permissions. The package also explains how a live queue's differences and policies affect
// messages. It does no I/O and imports no client.
package rmqtopology
