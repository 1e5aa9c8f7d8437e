package kafkatopology

// The headers that say where a failed record was first read, as text.
const (
	HeaderTopic     = "x-redeliver-original-topic"
	HeaderPartition = "x-redeliver-original-partition"
	HeaderOffset    = "x-redeliver-original-offset"
	HeaderGroup     = "x-redeliver-original-group"
)
