package redistopology

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ownFieldPrefix starts the names of the fields that only this library writes.
const ownFieldPrefix = "x-redeliver-"

// Headers returns the fields in which a convention keeps a message's history on Redis.
func Headers(c topology.Convention) topology.Headers {
	if c == topology.Shove {
		return topology.Headers{RetryCount: "x-retry-count", Error: "x-death-reason", OriginalQueue: "x-original-queue"}
	}
	return c.Headers()
}

func shoveFields() []string {
	h := Headers(topology.Shove)
	return []string{h.RetryCount, h.Error, h.OriginalQueue}
}

// Message is an entry of a stream as a handler gets it.
type Message struct {
	// ID is the field [topology.HeaderMessageID], or else the entry's id.
	ID string
	// Body is nil if the entry has no body field.
	Body []byte
	// Headers are the other fields: a string each, or a []any of strings if a name repeats.
	Headers map[string]any
}

// Field is a name or a value of an entry: a string, or an interface that holds one, as in a client's reply.
type Field any

// Decode reads an entry. fields are its names and values, alternating.
func Decode[T Field](entryID, bodyField string, fields []T) Message {
	m := Message{ID: entryID}
	for i := 0; i+1 < len(fields); i += 2 {
		name, _ := any(fields[i]).(string)
		value := any(fields[i+1])
		if text, _ := value.(string); name == bodyField && m.Body == nil {
			m.Body = []byte(text)
			continue
		}
		if m.Headers == nil {
			m.Headers = make(map[string]any, len(fields)/2)
		}
		switch earlier := m.Headers[name].(type) {
		case nil:
			m.Headers[name] = value
		case []any:
			m.Headers[name] = append(earlier, value)
		default:
			m.Headers[name] = []any{earlier, value}
		}
	}
	if id := topology.HeaderText(m.Headers[topology.HeaderMessageID]); id != "" {
		m.ID = id
	}
	return m
}

// Encode returns the names and values of an entry, alternating. It adds the id unless a header has one.
func (m Message) Encode(bodyField string) ([]string, error) {
	fields := make([]string, 0, 4+2*len(m.Headers))
	if m.Body != nil {
		fields = append(fields, bodyField, string(m.Body))
	}
	if _, hasID := m.Headers[topology.HeaderMessageID]; !hasID && m.ID != "" {
		fields = append(fields, topology.HeaderMessageID, m.ID)
	}
	for _, name := range slices.Sorted(maps.Keys(m.Headers)) {
		for _, value := range topology.AsList(m.Headers[name]) {
			text, ok := topology.ScalarText(value)
			if !ok {
				return nil, fmt.Errorf("header %q: Redis has no field for a %T; use text or a number", name, value)
			}
			fields = append(fields, name, text)
		}
	}
	return fields, nil
}

// CopyHeaders returns the headers of a dead letter: the original headers, the entries of set, and the queue in
// which it failed.
func CopyHeaders(failedIn string, original, set map[string]any) map[string]any {
	headers := make(map[string]any, len(original)+len(set)+1)
	maps.Copy(headers, original)
	for name, value := range set {
		if value != "" {
			headers[name] = value
		}
	}
	headers[topology.HeaderFailedIn] = failedIn
	return headers
}

// AddedAt is the time in an entry's id; zero if its publisher chose an id that holds no time.
func AddedAt(entryID string) time.Time {
	const year2001, year2286 = 1e12, 1e13
	text, _, _ := strings.Cut(entryID, "-")
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= year2001 && ms < year2286 {
		return time.UnixMilli(ms)
	}
	return time.Time{}
}

// SealOf returns an entry's [topology.ReplayMark.Seal]. It covers every field but the mark.
func SealOf(stream string, fields []any) string {
	parts := make([]string, 0, len(fields))
	for i := 0; i+1 < len(fields); i += 2 {
		if fields[i] != topology.HeaderReplayMark {
			parts = append(parts, fmt.Sprint(fields[i]), fmt.Sprint(fields[i+1]))
		}
	}
	return topology.SealOf(stream, parts...)
}
