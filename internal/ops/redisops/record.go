package redisops

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// messageOf converts a stream entry, and parses the failure details in its fields.
func messageOf(m topology.Manifest, q topology.RedisQueue, e *redistransfer.Entry) ops.Message {
	q.BodyField = bodyFieldOf(m, q, e)
	fields, h := redistopology.Decode(e.ID, q.BodyField, e.Fields), m.Headers
	// A manifest that was discovered from the broker only guesses the header names. Use the names of the shove
	// convention if the message has that convention's header for the original queue.
	if shove := redistopology.Headers(topology.Shove); m.Discovery != nil && fields.Headers[shove.OriginalQueue] != nil {
		h = shove
	}
	dead := consumer.ParseDead(redeliver.Message{ID: fields.ID, Body: fields.Body, Headers: fields.Headers, Timestamp: redistopology.AddedAt(e.ID)}, h)
	if dead.FailedAt.IsZero() {
		dead.FailedAt = dead.Timestamp
	}
	out := ops.NewMessage(m, dead)
	if m.Discovery != nil && q.BodyField != redistopology.DefaultBodyField {
		out.BodyField = q.BodyField
	}
	out.Record = func() jsonl.Record { return recordOf(q, e) }
	return out
}

func bodyFieldOf(m topology.Manifest, q topology.RedisQueue, e *redistransfer.Entry) string {
	if m.Discovery != nil {
		return redistopology.GuessBodyField(e.Fields)
	}
	return q.BodyField
}

// The properties of a record. An entry without a body has no propertyBodyField.
const (
	propertyStream    = "stream"
	propertyID        = "id"
	propertyBodyField = "body_field"
)

// recordOf converts an entry to the export format. A field that repeats is a list.
func recordOf(q topology.RedisQueue, e *redistransfer.Entry) jsonl.Record {
	r := jsonl.Record{Broker: redistopology.Name, Headers: jsonl.Headers{}, Properties: map[string]string{propertyStream: jsonl.Escape(q.Stream), propertyID: e.ID}}
	values := map[string][]string{}
	for pair := range slices.Chunk(e.Fields, 2) {
		if pair[0] == q.BodyField && r.Properties[propertyBodyField] == "" {
			r.Body, r.Properties[propertyBodyField] = []byte(pair[1]), q.BodyField
		} else {
			values[pair[0]] = append(values[pair[0]], pair[1])
		}
	}
	for name, texts := range values {
		r.Headers.SetTexts(name, texts)
	}
	return r
}

// entryOf is the reverse of recordOf, with the headers in the order of their names. If the record names no field for
// the body, the parameter bodyField supplies that name.
func entryOf(r *jsonl.Record, bodyField string) (*redistransfer.Entry, error) {
	if r.Broker != redistopology.Name {
		return nil, r.WrongBrokerError(redistopology.Name, "Redis")
	}
	if err := r.CheckProperties("Redis", propertyStream, propertyID, propertyBodyField); err != nil {
		return nil, err
	}
	e := &redistransfer.Entry{ID: r.Properties[propertyID]}
	if exportedField := r.Properties[propertyBodyField]; exportedField != "" || len(r.Body) > 0 || len(r.Headers) == 0 {
		e.Fields = []string{cmp.Or(exportedField, bodyField), string(r.Body)}
	}
	for _, escaped := range slices.Sorted(maps.Keys(r.Headers)) {
		name, nameErr := jsonl.Unescape(escaped)
		values, err := jsonl.Texts(r.Headers[escaped])
		if err = errors.Join(nameErr, err); err != nil {
			return nil, fmt.Errorf("header %.60q: %w", escaped, err)
		}
		for _, value := range values {
			e.Fields = append(e.Fields, name, value)
		}
	}
	return e, nil
}
