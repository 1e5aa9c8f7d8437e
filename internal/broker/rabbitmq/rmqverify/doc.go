// Package rmqverify compares a topic's manifest with RabbitMQ, through the view of the management API that all of a run share.
// It changes nothing and computes no name.
package rmqverify
