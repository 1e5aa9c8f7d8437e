package record

import (
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// WithTimestamp returns the headers of a failed record for its copy, which the producer stamps afresh. They include
// [topology.HeaderTimestamp], unless the timestamp is unknown.
func WithTimestamp(r *kgo.Record) []kgo.RecordHeader {
	text := topology.TimestampText(FirstTimestamp(r))
	if text == "" || lastHeader(r, topology.HeaderTimestamp) != nil {
		return r.Headers
	}
	return append(slices.Clip(r.Headers), kgo.RecordHeader{Key: topology.HeaderTimestamp, Value: []byte(text)})
}

// FirstTimestamp returns the timestamp that Spring has recorded in a failed record, or else the record's own.
func FirstTimestamp(r *kgo.Record) time.Time {
	for _, name := range []string{HeaderSpringFirstSeen, springOriginal + "timestamp", springDLTOriginal + "timestamp"} {
		if ms, ok := decodeNumber(lastHeader(r, name), 0); ok && ms > 0 {
			return time.UnixMilli(ms)
		}
	}
	return r.Timestamp
}
