// Package rmqverify compares a topic's manifest with RabbitMQ, through the run's shared view of the management API. It
// changes nothing and computes no name.
package rmqverify
