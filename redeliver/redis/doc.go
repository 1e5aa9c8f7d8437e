// Package redis opens consumers and publishers on Redis Streams. It needs Redis 7.0 or later, or Valkey.
//
//	manifest, err := redeliver.LoadManifest("orders.manifest.json") // the topic resource's manifest attribute
//	...
//	consumer, err := redis.Open(ctx, redis.Config{
//		URL:      os.Getenv("REDIS_URL"),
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
// The package creates no stream or group. [Open] fails if one is missing, if a key is not a stream, or if the user
// lacks a permission that "redeliver permissions" lists. In a cluster, a topic's streams need the same hash tag. Health
// is degraded while a stream has an expiry, and after another client has used the group.
//
// An entry's body field is the message's body, and its other fields are the headers. The message's ID is the field
// x-message-id, or else the entry's id.
//
// # Connections
//
// Consumers and publishers share up to 16 connections if they have the same URL and Credentials, and the very same TLS
// value. Topics in a cluster, and publishers with WaitForReplicas, share none. With sentinels, publishers share only
// with each other. An idle consumer sends about one command a second, and may take 50 seconds to notice an expiry or to
// trim what another group has acked.
//
// # Retries
//
// A retried or deferred message stays pending in the group for up to 30 days, and survives a restart. The retry count
// is the entry's delivery count. A deferral or a shutdown spends no retry. A crash spends one retry of each message
// that the consumer had. After max_retries + 10 deliveries, a message is dead-lettered without calling the handler,
// which ends a crash loop.
//
// A lease is the time for which a delivered message is reserved for its consumer. The consumer renews its leases, so a
// handler may run longer than the topic's lease. If it cannot renew one in time, the handler's context is cancelled
// with redeliver.ErrLeaseLost as its cause, and its outcome is dropped.
//
// # Dead letters
//
// One script adds a dead letter and acks its original. The dead letter has all fields of the original. If Redis refuses
// it, the message stays pending, and the consumer tries again.
//
// # Trimming
//
// Consumers delete the oldest entries of the topic's own stream once every group has acked them. A waiting retry blocks
// that trimming, so consumers then delete each later entry as they ack it. They do not delete those entries if the
// stream has another group or keep_acked is set. An existing stream, which the topic did not create, is never trimmed.
// If another client deletes a pending entry, the consumer logs the message as lost, and health is degraded.
//
// # The age of a group
//
// A replay compares the time of a failure with the time at which each group got its name. A dead letter records
// stream/group in x-redeliver-failed-group, if its topic has an existing_stream or a custom group. An empty consumer
// named redeliver-waiting-9999999999999.TIME records the group's time. The provider leaves it when it renames a group
// or adds one to an existing stream. If it is missing, the group's next consumer adds it, and the group counts as new.
// Consumers add no record to the groups redeliver and shove.
//
// # Sentinel
//
// A write is confirmed when every replica that the sentinels may promote has it.
//
//   - If a replica does not answer within a second, the write is confirmed only if the sentinels still name this
//     master. Publishing pauses for a few seconds, and then goes on without that replica until it returns.
//   - Otherwise a publisher resends the message, which can duplicate it. A command stops, and counts it as unconfirmed.
//     That also happens if a replica and more than half of the sentinels fail together.
//   - A replica with replica-priority 0 is never promoted, so a write does not wait for it. Beside other replicas, that
//     needs the ACL rule +role, which shows which replicas have answered. A user without it waits for all replicas.
package redis
