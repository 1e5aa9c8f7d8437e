// Package kafkatransfer scans, moves and purges the records of a dead-letter or parked queue on Kafka. It knows neither
// Terraform nor consumers.
//
// Kafka cannot delete one record. A run marks records as done in the queue's cursor, which is the committed state of
// the queue's group, and later runs skip them. A record is marked as done only after all in-sync replicas have its
// copy. A run that changes the queue is the group's only member. A scan joins no group and changes nothing. Start
// reading at [Open].
package kafkatransfer
