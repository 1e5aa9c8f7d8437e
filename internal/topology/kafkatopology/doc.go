// Package kafkatopology computes a topic on Apache Kafka: the names and configs of its Kafka topics, its groups, its manifest
// and its ACLs. Start at [Spec].
package kafkatopology
