package record

import (
	"encoding/binary"

	"github.com/twmb/franz-go/pkg/kgo"
)

// HeaderSpringDue is when Spring handles a record of a retry topic, in milliseconds since 1970.
const HeaderSpringDue = "retry_topic-backoff-timestamp"

// HeaderSpringFirstSeen is the timestamp of the record that Spring retries, in milliseconds since 1970.
const HeaderSpringFirstSeen = "retry_topic-original-timestamp"

const (
	springOriginal    = "kafka_original-"
	springDLTOriginal = "kafka_dlt-original-"
)

// springNumberWidths are the widths of Spring's big-endian headers in bytes. 0 means as few bytes as the number needs.
var springNumberWidths = map[string]int{
	"retry_topic-attempts": 4, HeaderSpringDue: 0, HeaderSpringFirstSeen: 0,
	springOriginal + "partition": 4, springOriginal + "offset": 8, springOriginal + "timestamp": 8,
	springDLTOriginal + "partition": 4, springDLTOriginal + "offset": 8, springDLTOriginal + "timestamp": 8,
}

// decodeNumber reads a signed big-endian number. It also accepts fewer bytes than width, because old records store the
// attempts in one byte.
func decodeNumber(b []byte, width int) (int64, bool) {
	if len(b) == 0 || len(b) > 8 || width > 0 && len(b) > width {
		return 0, false
	}
	n := int64(int8(b[0])) //nolint:gosec // the first byte has the sign
	for _, next := range b[1:] {
		n = n<<8 | int64(next)
	}
	return n, true
}

func encodeNumber(n int64, width int) []byte {
	if width == 0 {
		// Find the fewest bytes that represent n with its sign bit.
		for width = 1; n>>(8*width-1) != n>>63; width++ {
		}
	}
	return binary.BigEndian.AppendUint64(nil, uint64(n))[8-width:] //nolint:gosec // two's complement
}

func setSpringOrigin(headers map[string]any, r *kgo.Record, group string) {
	headers[springOriginal+"topic"], headers[springDLTOriginal+"consumer-group"] = r.Topic, group
	headers[springOriginal+"partition"], headers[springOriginal+"offset"] = r.Partition, r.Offset
	headers[springOriginal+"timestamp"], headers[HeaderSpringFirstSeen] = r.Timestamp.UnixMilli(), r.Timestamp.UnixMilli()
	headers[springOriginal+"timestamp-type"] = "CreateTime"
	if r.Attrs.TimestampType() == 1 {
		headers[springOriginal+"timestamp-type"] = "LogAppendTime"
	}
}

// SpringDue reads [HeaderSpringDue]. It is 0 if the record has none.
func SpringDue(r *kgo.Record) int64 {
	due, _ := decodeNumber(lastHeader(r, HeaderSpringDue), 0)
	return due
}
