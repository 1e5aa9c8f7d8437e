package topology

import "time"

// HeaderTimestamp is the timestamp of a message whose copy has a newer one. Retention and give_up_after go by the
// copy's timestamp, and handlers get this one. The value is RFC 3339 text, or a timestamp on RabbitMQ.
const HeaderTimestamp = "x-redeliver-timestamp"

// TimestampText returns a value of [HeaderTimestamp]. It is "" if the timestamp is unknown.
func TimestampText(t time.Time) string {
	if t.Unix() <= 0 {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// RecordedTimestamp reads [HeaderTimestamp].
func RecordedTimestamp(headers map[string]any) (t time.Time, ok bool) {
	switch value := headers[HeaderTimestamp].(type) {
	case time.Time:
		return value, true
	case string:
		t, err := time.Parse(time.RFC3339Nano, value)
		return time.Unix(t.Unix(), int64(t.Nanosecond())), err == nil
	default:
		return t, false
	}
}
