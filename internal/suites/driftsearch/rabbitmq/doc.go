// Package rabbitmq holds no code: its test runs the drift search on RabbitMQ.
//
// The settings come from the forms of the broker's management UI. The kind of each change comes from the promises: what
// the configuration owns is managed, and the rest is a hazard if it deletes, duplicates or stops messages.
package rabbitmq
