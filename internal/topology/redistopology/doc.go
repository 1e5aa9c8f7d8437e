// Package redistopology computes a topic on Redis Streams: its keys, consumer groups, fields and ACL rules. It does no I/O.
//
// Every queue is a stream with one consumer group. Start at [Spec] and [FailureQueue].
//
// The audit rule redis-unread-trimmed is only a warning if the group has never read. It is only a note unless INFO
// shows that the server has loaded no snapshot, because a snapshot from before Redis 7.4 leaves the same counters.
package redistopology
