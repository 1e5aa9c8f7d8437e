package kafkatransport

import (
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// MessageOf converts a record to a handler's message. The routing key is the record's key. The body of a tombstone is
// nil.
func MessageOf(r *kgo.Record) (m redeliver.Message) {
	fillMessage(&m, r)
	m.Tombstone = r.Value == nil
	return m
}

// fillMessage sets the fields of m from a record. It fills m in place, because the Message struct is too large to copy
// for each delivery.
func fillMessage(m *redeliver.Message, r *kgo.Record) {
	r = record.Restored(r)
	m.ID, m.Body, m.Headers = record.ID(r), r.Value, record.Headers(r)
	m.RoutingKey = string(r.Key)
	if r.Timestamp.Unix() >= 0 { // -1 ms means that the producer set no timestamp
		m.Timestamp = r.Timestamp
	}
}
