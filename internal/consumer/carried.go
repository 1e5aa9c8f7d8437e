package consumer

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// restored returns a message as applications and operators see it: the fields that travelled in a header are back in
// their places. It does not modify stored, from which copies are made, and returns it if no field travelled that way.
func restored(stored *redeliver.Message) *redeliver.Message {
	if !mayCarryFields(stored) {
		return stored
	}
	contentType := firstHeader(stored, topology.ContentTypeHeaders)
	encoding := firstHeader(stored, topology.ContentEncodingHeaders)
	header, ok := stored.Headers[topology.HeaderFields]
	if !ok && stored.Headers[topology.HeaderTimestamp] == nil && contentType == "" && encoding == "" {
		return stored
	}
	m := new(*stored)
	m.Headers = topology.WithCarriedHeaders(m.Headers)
	if timestamp, ok := topology.RecordedTimestamp(m.Headers); ok {
		m.Timestamp = timestamp
	}
	f := topology.CarriedFieldsOf(topology.CarriedValues(header))
	m.Type, m.Priority = cmp.Or(m.Type, f.Type), cmp.Or(f.Priority, m.Priority)
	m.ContentType = cmp.Or(m.ContentType, f.ContentType, contentType)
	m.ContentEncoding = cmp.Or(m.ContentEncoding, f.ContentEncoding, encoding)
	m.CorrelationID, m.ReplyTo = cmp.Or(m.CorrelationID, f.CorrelationID), cmp.Or(m.ReplyTo, f.ReplyTo)
	m.MessageGroup = cmp.Or(m.MessageGroup, f.MessageGroup)
	m.Exchange, m.OriginalExchange = cmp.Or(m.Exchange, f.Exchange), cmp.Or(f.Exchange, m.OriginalExchange)
	// A routing key of the broker stays, because it orders the message.
	m.RoutingKey, m.OriginalRoutingKey = cmp.Or(m.RoutingKey, f.RoutingKey), cmp.Or(f.RoutingKey, m.OriginalRoutingKey)
	return m
}

// mayCarryFields rules out most messages, faster than a lookup of each header that [restored] reads.
func mayCarryFields(m *redeliver.Message) bool {
	for name := range m.Headers {
		if name == topology.HeaderFields || name == topology.HeaderTimestamp ||
			strings.HasPrefix(name, "content") || strings.HasPrefix(name, "Content") {
			return true
		}
	}
	return false
}

// firstHeader returns the text of the first of some headers that has one.
func firstHeader(m *redeliver.Message, names []string) string {
	for _, name := range names {
		if text := topology.LastHeaderText(m.Headers[name]); text != "" {
			unquoted, _ := strconv.Unquote(text) // Spring Cloud Stream writes a JSON string
			return cmp.Or(unquoted, text)
		}
	}
	return ""
}

// Restored returns a stored message with the fields that travelled in a header.
func Restored(stored redeliver.Message) redeliver.Message { return *restored(&stored) }
