// Package kafkatopology computes a topic on Apache Kafka: the names and configs of its Kafka topics, its groups, its manifest
// and its ACLs. Start at [Spec].
//
// The audit finding kafka-unread-deleted ends five minutes after the library's consumer has found the loss, or when
// another client commits past it.
//
// A brief retention, a refusing config and the need for all replicas are findings only for a topic that has a hold,
// replay, dead-letter or parked topic, and for those topics.
package kafkatopology
