// Package kafkatransport is the engine's transport for Apache Kafka. A failed record waits in the engine while later ones run.
// Each commit names the lowest unsettled offset, and its metadata lists the unsettled records after it.
//
//	broker.go     subscribing, and health
//	session.go    deliveries: receive, begin, wait, settle
//	partition.go  the records of one partition, and the state to commit
//	crash.go      which records are tracked after a crash
//	load.go       how many entries and bytes are unsettled
//	backlog.go    when a sequenced partition has too many unsettled records
//	balance.go    which member gets which partition
//	member.go     the membership in one group: partitions come and go
//	membership.go whether that membership may have expired
//	fetch.go      polling, and pausing full partitions
//	read_ahead.go how many bytes a session buffers
//	fetch_size.go how many bytes a fetch asks for
//	fetch_gate.go which fetches a full session refuses
//	shed.go       retries that wait without their records
//	retention.go  whether Kafka keeps a record for its wait
//	refetch.go    fetching shed records again
//	sweep.go      the order of those fetches
//	commit.go     commits, one at a time
//	watch.go      problems that no fetch reports: deleted records and topics, and partitions without a leader
//	producer.go   confirmed writes to one topic
//	publisher.go  copies for hold, dead-letter and parked queues
//	sender.go     new messages
//	errors.go     checks and errors of binding
//
// # Crashes
//
// A partition's first commit marks it as open, and a clean handover clears the mark. An owner that finds the mark
// tracks the records that the previous owner may have reached: it commits each handler call before the call begins. A
// record that crashes the process thus builds up a crash count, by which the engine isolates and finally dead-letters
// it.
//
// If more than 10,000 retries wait, a crash of a retry can go uncounted, because each restart watches only a sample of
// them.
//
// # Long lists of waiting records
//
// A commit gets less exact as its list grows. Up to about 600 waiting records, it is exact. Up to about 1,500, some
// waits end at once. Beyond that, due times are rounded down, until all records get the earliest due time, from which
// on status and the backlog count them as due. Next the newer records get the lowest retry count among them. Finally
// the commit keeps only the longest ranges of acked records.
//
// # Fetches
//
// While its workers keep up, a consumer fetches up to 10 MiB more in each round trip. Fetches shrink if the workers
// fall behind, or if waiting records use the memory. If all topics together exceed their shares by 8 MiB, a busy topic
// accepts only fetches of up to 32 KiB from a partition. It fetches larger batches again when its workers need them.
//
// Shed records are fetched over separate connections, about 1 MiB at a time. Each fetch also keeps the neighbours that
// are due soon, in up to 16 MiB for the whole process. The application's fetch options do not apply to these fetches.
package kafkatransport
