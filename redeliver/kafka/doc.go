// Package kafka opens consumers and publishers on Apache Kafka.
//
//	manifest, err := redeliver.LoadManifest("orders.manifest.json") // the topic resource's manifest attribute
//	...
//	consumer, err := kafka.Open(ctx, kafka.Config{
//		Brokers:  []string{"localhost:9092"},
//		Manifest: manifest,
//		Handler:  redeliver.JSON(handleOrder),
//	})
//	...
//	return consumer.Run(ctx) // until ctx is done
//
// See package redeliver for handlers, outcomes and configuration. [HandleDead] opens a consumer of the topic's
// dead-letter queue, and [Replay] sends messages from there back to the group. [OpenPublisher] publishes new messages.
//
// # Records
//
// The package creates no topic. A new group starts at the earliest offset, and reads committed records. A message's
// RoutingKey is the record's key. Its ID is the header x-message-id, or else TOPIC:PARTITION:OFFSET. Records run
// concurrently, also within a partition. In a sequenced topic, those of one key run in order, and records without a
// key count as one key. Up to 10,000 records wait behind failed ones before other keys are held up.
//
// If Kafka deletes records before the group has handled them, the consumer logs an error and health is degraded.
//
// # Retries
//
// With the in_place strategy, a failed record waits in memory while later ones run, and nothing is written to the work
// topic. The committed offset stays at the waiting record, so other tools report a growing lag. The commit's metadata
// lists the waiting records with their retry counts and due times, and the next owner of the partition continues from
// there.
//
// If many records wait, the consumer frees their bodies and fetches them again when they are due. That needs a topic
// that is not sequenced, and whose retention by time alone outlasts the wait.
//
// The metadata holds about 1,500 separate waiting records for each partition. If more wait, health is degraded: a
// restart or a rebalance would repeat some acked records among them, and restart their counts. None is lost.
//
// With the republish strategy, a failed record is copied to a hold topic, which the consumer reads when the copy is
// due. Use it for long delays, high failure rates, scaling by lag, and groups shared with other clients.
//
// # Rebalances and crashes
//
// Before it hands over a partition, the consumer waits for its running handlers, for at most
// [redeliver.Config].DrainTimeout. It then cancels their contexts with redeliver.ErrLeaseLost as the cause, and drops
// their outcomes.
//
// A crash spends no retries, and repeats the work since the last commit. For the records that may have caused the
// crash, the partition's next owner records each handler call in a commit before the call begins. After ten such calls
// that never ended, a record is dead-lettered without calling the handler.
//
// # Dead letters
//
// All in-sync replicas confirm a dead letter before its original is committed as settled. The dead letter has the
// original's key, value and headers, a new timestamp, the error, and the headers x-redeliver-original-topic,
// -partition, -offset and -group. If Kafka refuses it, the original stays unsettled, and the consumer tries again.
package kafka
