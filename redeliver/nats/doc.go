// Package nats opens consumers and publishers on NATS JetStream.
//
//	manifest, err := redeliver.LoadManifest("orders.manifest.json") // the topic resource's manifest attribute
//	...
//	consumer, err := nats.Open(ctx, nats.Config{
//		URL:      os.Getenv("NATS_URL"),
//		Manifest: manifest,
//		Handler:  redeliver.JSON(handleOrder),
//	})
//	...
//	return consumer.Run(ctx) // until ctx is done
//
// See package redeliver for handlers, outcomes and configuration. [HandleDead] opens a consumer of the topic's
// dead-letter queue, and [Replay] moves messages from there back to the stream. [OpenPublisher] publishes new messages.
//
// # Binding
//
// The package creates and changes no stream or consumer. [Open] fails if one is missing, or if the user lacks a
// permission that "redeliver permissions" lists. It also refuses a durable consumer with backoff, max_deliver,
// headers_only, priority groups, push delivery or acks that are not explicit. A running consumer checks these settings
// every five seconds, and stops until they are repaired.
//
// # Connections
//
// Consumers and publishers share connections if they have the same URL and domain, and the very same TLS and Options
// values. One connection serves seven consumers, and another one publishes. Each is named after the consumer or
// publisher that opened it.
//
// # Retries
//
// A retry is a delayed nak, so it waits in the stream and survives a restart. It counts toward max_ack_pending, and
// Health reports when that is reached. A message that the stream's max_age would delete while it waits is dead-lettered
// instead.
//
// NATS counts every delivery, and that count is the retry count. A crash, a lost connection or a shutdown therefore
// spends one retry of each message that the consumer had. A deferred message waits in this process and spends none.
// After max_retries + 10 deliveries, a message is dead-lettered without calling the handler, which ends a crash loop.
//
// The consumer sends heartbeats for all its messages, so a handler may run longer than ack_wait. If the server confirms
// none within ack_wait, the handler's context is cancelled with redeliver.ErrLeaseLost as its cause, and its outcome is
// dropped.
//
// # Dead letters
//
// A dead letter is a copy that the dead-letter stream confirms before the original is acked. If the stream refuses it,
// the message waits in this process and is published again. The original's "Nats-" headers are renamed in the copy. If
// it is too large, it loses the headers that describe the failure.
//
// A dead letter records stream/consumer in x-redeliver-failed-group, if its topic has an existing_stream or a custom
// consumer. Its id also names its consumer, until it is moved. A replay compares the time of the failure with the time
// at which the server created each consumer.
package nats
