// Package kafka has the tests that run the search of package applysearch on Apache Kafka.
package kafka
