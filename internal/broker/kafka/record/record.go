// Package record reads and writes the ids and headers of Kafka's records. It does no I/O.
package record

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// headerShoveID is the header in which the shove library stores a message's id.
const headerShoveID = "Shove-Message-Id"

// ID is the id in a record's headers, or else its position as TOPIC:PARTITION:OFFSET.
func ID(r *kgo.Record) string {
	if id := headerID(r); len(id) > 0 {
		return string(id)
	}
	var buffer [64]byte
	b := append(append(buffer[:0], r.Topic...), ':')
	b = append(strconv.AppendInt(b, int64(r.Partition), 10), ':')
	return string(strconv.AppendInt(b, r.Offset, 10))
}

func headerID(r *kgo.Record) []byte {
	if id := lastHeader(r, topology.HeaderMessageID); len(id) > 0 {
		return id
	}
	return lastHeader(r, headerShoveID)
}

func lastHeader(r *kgo.Record, header string) []byte {
	for _, v := range slices.Backward(r.Headers) {
		if v.Key == header {
			return v.Value
		}
	}
	return nil
}

// Headers returns a record's headers without its id, or nil. A value is a string, or bytes if it is not UTF-8. A
// repeated header is a []any of such values. For Spring Kafka's headers, only the last value counts, and numbers are
// int64.
func Headers(r *kgo.Record) (headers map[string]any) {
	for _, h := range r.Headers {
		if h.Key == topology.HeaderMessageID {
			continue
		}
		if headers == nil {
			headers = make(map[string]any, len(r.Headers))
		}
		value := decode(h)
		switch previous := headers[h.Key].(type) {
		case nil:
		case []any:
			previous = append(previous, value)
			value = previous
		default:
			if !IsSpring(h.Key) {
				value = []any{previous, value}
			}
		}
		headers[h.Key] = value
	}
	return headers
}

func decode(h kgo.RecordHeader) any {
	if width, isBinary := springNumberWidths[h.Key]; isBinary {
		if n, ok := decodeNumber(h.Value, width); ok {
			return n
		}
		return h.Value
	}
	if utf8.Valid(h.Value) {
		return string(h.Value)
	}
	return h.Value
}

// AppendHeaders appends headers in the order of their names. It reverses [Headers], and writes other scalars as text.
func AppendHeaders(dst []kgo.RecordHeader, headers map[string]any) ([]kgo.RecordHeader, error) {
	const usualCount, usualSize = 16, 16
	names := slices.AppendSeq(make([]string, 0, usualCount), maps.Keys(headers))
	buffer := make([]byte, 0, usualSize*len(headers)) // the values share it
	slices.Sort(names)
	for _, name := range names {
		values := []any{headers[name]}
		if repeated, ok := values[0].([]any); ok {
			values = repeated
		}
		for _, value := range values {
			b, ok := value.([]byte)
			if !ok && value != nil {
				if b, ok = encode(buffer, name, value); !ok {
					return nil, fmt.Errorf("header %q is a %T, which Kafka cannot carry: use text, bytes or a number",
						name, value)
				}
				b, buffer = slices.Clip(b), b[len(b):]
			}
			dst = append(dst, kgo.RecordHeader{Key: name, Value: b})
		}
	}
	return dst, nil
}

// encode appends a value that is not bytes.
func encode(b []byte, name string, value any) ([]byte, bool) {
	if width, isBinary := springNumberWidths[name]; isBinary {
		if n, ok := topology.HeaderInteger(value); ok {
			return append(b, encodeNumber(n, width)...), true
		}
	}
	switch v := value.(type) { // a fast path for the most common types
	case string:
		return append(b, v...), true
	case int32:
		return strconv.AppendInt(b, int64(v), 10), true
	case int64:
		return strconv.AppendInt(b, v, 10), true
	}
	text, ok := topology.ScalarText(value)
	return append(b, text...), ok
}

// Copy returns a record for another topic, with the same id, key and value. It has the headers in set, and the
// original's other headers byte for byte, except the headers in unset. It has no timestamp, so the producer stamps it
// afresh.
func Copy(r *kgo.Record, topic string, set map[string]any, unset []string) (*kgo.Record, error) {
	headers := make([]kgo.RecordHeader, 0, len(r.Headers)+len(set)+1)
	for _, h := range r.Headers {
		if _, replaced := set[h.Key]; !replaced && !slices.Contains(unset, h.Key) {
			headers = append(headers, h)
		}
	}
	headers, err := AppendHeaders(headers, set)
	result := &kgo.Record{Topic: topic, Key: r.Key, Value: r.Value, Headers: headers}
	if len(headerID(result)) == 0 {
		result.Headers = append(result.Headers, kgo.RecordHeader{Key: topology.HeaderMessageID, Value: []byte(ID(r))})
	}
	return result, err
}

// SetOrigin adds a record's position, and the group that read it, to the headers for its copy.
func SetOrigin(set map[string]any, r *kgo.Record, group string, c topology.Convention) {
	set[kafkatopology.HeaderTopic], set[kafkatopology.HeaderPartition] = r.Topic, r.Partition
	set[kafkatopology.HeaderOffset], set[kafkatopology.HeaderGroup] = r.Offset, group
	if c == topology.Spring {
		setSpringOrigin(set, r, group)
	}
}

// HasOrigin reports whether a record is a copy that says where it was first read.
func HasOrigin(r *kgo.Record) bool {
	return lastHeader(r, kafkatopology.HeaderTopic) != nil || lastHeader(r, springOriginal+"topic") != nil
}

// IsSpring reports whether a header is one of Spring Kafka's.
func IsSpring(header string) bool {
	return strings.HasPrefix(header, "kafka_") || strings.HasPrefix(header, "retry_topic-")
}
