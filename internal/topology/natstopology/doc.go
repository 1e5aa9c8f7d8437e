// Package natstopology computes a topic on NATS JetStream: its streams, consumers, settings, drift and permissions. It does no I/O.
//
// Every queue is a stream with one durable pull consumer. Start at [Spec] and [FailureQueue].
package natstopology
