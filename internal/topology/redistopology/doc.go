// Package redistopology computes a topic on Redis Streams: its keys, consumer groups, fields and ACL rules. It does no I/O.
//
// Every queue is a stream with one consumer group. Start at [Spec] and [FailureQueue].
package redistopology
