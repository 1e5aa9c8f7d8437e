// Package rmqverify compares a topic's manifest, which lists its expected queues, exchanges and bindings, with
// RabbitMQ. It reads the management API through a shared cache, changes nothing and computes no name.
package rmqverify
