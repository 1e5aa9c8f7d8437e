// Package rmqverify compares a topic's manifest, which lists its expected queues, exchanges and bindings, with
// RabbitMQ. It reads the management API through a shared cache, and changes nothing. It takes the objects' names from
// the manifest instead of deriving them.
package rmqverify
