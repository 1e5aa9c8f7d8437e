// Package rmqtopology computes a topic on RabbitMQ from one [Spec]: queues with all their arguments, exchanges, bindings,
// the manifest, permissions, and what a live queue's differences and policies mean. It is pure: it does no I/O and
// knows no client.
package rmqtopology
