package kafkatopology

// The headers that say where a failed record was first read, as text.
const (
	HeaderTopic     = "x-redeliver-original-topic"
	HeaderPartition = "x-redeliver-original-partition"
	HeaderOffset    = "x-redeliver-original-offset"
	HeaderGroup     = "x-redeliver-original-group"
)

// HeaderRequeued is the last header of a copy at the end of its original's partition. It has the original's position
// and timestamp, as TOPIC:PARTITION:OFFSET:MILLISECONDS.
const HeaderRequeued = "x-redeliver-requeued"
