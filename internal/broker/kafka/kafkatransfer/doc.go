// Package kafkatransfer scans, moves and purges the records of a dead-letter or parked queue on Kafka. It knows neither
// Terraform nor consumers.
//
// Kafka cannot delete one record. A move or purge instead marks records as done in the queue's cursor, which is the
// committed state of the queue's consumer group, and later operations skip them. A move marks a record only after it
// has written the record to the target topic, and all in-sync replicas have it. A move or purge locks the cursor by
// being the group's only member. A scan joins no group and changes nothing.
//
// The cursor lists the skipped records, and is small. A run that fills it requeues them: it copies them to the end of
// their partition, and marks the originals as done. Start reading at [Open].
//
// If a replay or import is too large for its target, it tries the highest levels of gzip and zstd. A replay then leaves
// out the headers that describe the failure.
//
// Skipped records that the offsets cannot list are copied to the end of their partition. A copy keeps its id, key,
// headers and times. It also has the header x-redeliver-requeued, which the commands and HandleDead hide.
package kafkatransfer
