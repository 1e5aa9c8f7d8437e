// Package rabbitmq opens consumers and publishers on RabbitMQ.
//
//	manifest, err := redeliver.LoadManifest("orders.manifest.json") // the topic resource's manifest attribute
//	...
//	consumer, err := rabbitmq.Open(ctx, rabbitmq.Config{
//		URL:      os.Getenv("AMQP_URL"),
//		Manifest: manifest,
//		Handler:  redeliver.JSON(handleOrder),
//	})
//	...
//	return consumer.Run(ctx) // until ctx is done
//
// See the package example for a complete program, and package redeliver for handlers, outcomes and configuration.
//
// [HandleDead] opens a consumer of the topic's dead-letter queue, and [Replay] moves messages from there back to the
// work queue. [OpenPublisher] publishes new messages to the topic.
//
// # Permissions
//
// A consumer declares nothing, and needs read permission on the work queue. With dead_letter_via = "publish", which is
// the default, it records errors in dead letters if it may write to their exchange: configure "^$", write
// "^orders-retry$", read "^orders$". Otherwise it logs one warning, and rejects messages without their error. Parking
// needs the same permission. Without it, the consumer logs one warning, and dead-letters unreadable messages.
//
// [Open] checks that the consumer may write if it cannot do without. This applies to the strategies republish, hybrid
// and dead_letter_loop, to dead_letter_via = "publish" under the conventions queuey and custom, and to park = "publish"
// without a dead-letter queue. The provider function build_permissions returns what a manifest needs.
//
// A queue without at-least-once dead-lettering, such as a classic queue, drops a rejected message if its dead-letter
// route is broken. With the role confirming_consumer, the consumer publishes a confirmed copy instead.
//
// # Connections
//
// Consumers and publishers share connections if they have the same URL, Addresses, vhost and ConnectionName, and the
// very same TLS and Credentials values. One connection consumes, with a channel for each queue.
//
// Copies and new messages use a second connection. Each target queue of a consumer has a channel on it, with up to 200
// unconfirmed copies. With a larger [redeliver.Config].Prefetch, a busy queue uses up to five channels until it is
// idle, and its copies can be reordered. Allow for them in the channel limit of the user or the node: the broker closes
// a connection that exceeds it, and unconfirmed copies may be duplicated. After reaching that limit, a consumer uses
// one channel per queue.
//
// If more than 64 messages wait in a consumer, the process opens up to eight further connections with 16 channels
// each, one for about 2,000 messages. If the broker refuses those, a queue's messages stay on one channel, which is
// slower.
//
// # When the connection is lost
//
// The consumer reconnects and resubscribes by itself, with backoff of up to 30 seconds. The broker redelivers
// unacknowledged messages, and those acknowledged in the last five milliseconds (see [redeliver.Config].AckEach). On a
// quorum queue that uses one retry of each, even if it was not started, which is why [redeliver.Config].Prefetch is
// small by default. The log distinguishes a lost connection from a deleted queue and from a consumer timeout.
//
// If a quorum queue is deleted and immediately recreated, RabbitMQ before 4.3 stops delivering to its consumers without
// notifying them. An idle consumer therefore checks its queue every 10 seconds, and resubscribes if two checks find
// undelivered messages. This works only if there are more than [redeliver.Config].Prefetch messages, because the broker
// counts that many as delivered. It does not work for the inactive consumers of a sequenced topic. Restart consumers
// after such an incident.
package rabbitmq
