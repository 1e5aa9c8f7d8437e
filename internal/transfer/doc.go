// Package transfer is the report of a run that moves messages between queues, on any broker. Each broker moves them in its
// own tree: rabbitmq/transfer, sqs/transfer.
package transfer
