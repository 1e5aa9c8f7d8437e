package kafkaops

import (
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/record"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// messageOf converts a record, and parses the failure details in its headers.
func messageOf(m topology.Manifest, r *kgo.Record) ops.Message {
	msg := kafkatransport.MessageOf(r)
	// A manifest that was discovered from the broker only guesses the header names. Use the names of the shove
	// convention if the message has that convention's header for the original queue.
	if shove := kafkatopology.Headers(topology.Shove); m.Discovery != nil && msg.Headers[shove.OriginalQueue] != nil {
		m.Headers = shove
	}
	if msg.Headers[topology.HeaderTimestamp] == nil {
		msg.Timestamp = record.FirstTimestamp(r)
	}
	dead := consumer.ParseDeadOf(m, msg)
	if dead.FailedAt.IsZero() {
		dead.FailedAt = r.Timestamp
	}
	nextAttempt, isFromSpring := topology.HeaderInteger(msg.Headers[topology.Spring.Headers().RetryCount])
	// Spring's header has the number of the next attempt, so subtract 1 for the attempts made and 2 for the retries.
	if isFromSpring && nextAttempt > 1 && msg.Headers[topology.HeaderAttempts] == nil {
		dead.Attempts, dead.RetryCount = int(nextAttempt-1), int(nextAttempt-2)
	}
	out := ops.NewMessage(m, dead)
	// Restore the message id header, which the transport moves to the ID field, because filters must see every header.
	for _, h := range r.Headers {
		if h.Key == topology.HeaderMessageID {
			if out.Headers == nil {
				out.Headers = map[string]any{}
			}
			out.Headers[h.Key] = string(h.Value)
		}
	}
	out.Group, out.OriginalRoutingKey = msg.RoutingKey, msg.RoutingKey // filters see the key as the routing key
	out.HasCursor = true
	out.Partition = r.Partition
	out.Record = func() jsonl.Record { return exportRecord(r) }
	return out
}

// The properties of an exported record. An import ignores the first three, which say where the record was stored.
const (
	propertyTopic     = "topic"
	propertyPartition = "partition"
	propertyOffset    = "offset"
	propertyTimestamp = "timestamp"
	// propertyKey is absent if the key is null.
	propertyKey = "key"
	// propertyTombstone is "true" if the value is null.
	propertyTombstone = "tombstone"
	// propertyOrder lists the header names in their original order, percent-encoded and separated by commas. It is
	// absent if the names are already sorted.
	propertyOrder = "header_order"
)

// exportRecord converts a record to the export format. A header that repeats is a list, and a null value is null.
func exportRecord(r *kgo.Record) jsonl.Record {
	out := jsonl.Record{Broker: kafkatopology.Name, Headers: jsonl.Headers{}, Body: r.Value, Properties: map[string]string{
		propertyTopic: r.Topic, propertyPartition: strconv.Itoa(int(r.Partition)),
		propertyOffset: strconv.FormatInt(r.Offset, 10), propertyTimestamp: r.Timestamp.UTC().Format(time.RFC3339Nano),
	}}
	if r.Key != nil {
		out.Properties[propertyKey] = jsonl.Escape(string(r.Key))
	}
	if r.Value == nil {
		out.Properties[propertyTombstone] = "true"
	}
	values := map[string][]any{}
	var names []string
	for _, h := range r.Headers {
		var value any
		if h.Value != nil {
			value = jsonl.Escape(string(h.Value))
		}
		name := jsonl.Escape(h.Key)
		names, values[name] = append(names, name), append(values[name], value)
	}
	for name, list := range values {
		out.Headers[name] = list
		if len(list) == 1 {
			out.Headers[name] = list[0]
		}
	}
	if !slices.IsSorted(names) {
		for i, name := range names {
			names[i] = url.PathEscape(name)
		}
		out.Properties[propertyOrder] = strings.Join(names, ",")
	}
	return out
}

// importRecord is the reverse of exportRecord, for the fields that a producer can set.
func importRecord(r *jsonl.Record) (*kgo.Record, error) {
	if r.Broker != kafkatopology.Name {
		return nil, r.WrongBrokerError(kafkatopology.Name, "Kafka")
	}
	err := r.CheckProperties("Kafka",
		propertyTopic, propertyPartition, propertyOffset, propertyTimestamp, propertyKey, propertyTombstone, propertyOrder)
	if err != nil {
		return nil, err
	}
	out := &kgo.Record{Value: r.Body}
	out.Timestamp, _ = time.Parse(time.RFC3339Nano, r.Properties[propertyTimestamp]) // it is optional
	switch tombstone, isSet := r.Properties[propertyTombstone]; {
	case isSet && (tombstone != "true" || len(r.Body) > 0):
		return nil, fmt.Errorf(`property %q must be "true", with an empty body: remove it to import the body`,
			propertyTombstone)
	case isSet:
		out.Value = nil
	case r.Body == nil:
		out.Value = []byte{}
	}
	if escaped, isSet := r.Properties[propertyKey]; isSet {
		key, err := jsonl.Unescape(escaped)
		if err != nil {
			return nil, fmt.Errorf("property %q: %w", propertyKey, err)
		}
		out.Key = []byte(key)
	}
	out.Headers, err = headersOf(r)
	return out, err
}

// headersOf returns the headers in their exported order. Headers that a user added to the file come last, sorted by
// name.
func headersOf(r *jsonl.Record) (headers []kgo.RecordHeader, err error) {
	remaining := map[string][]kgo.RecordHeader{}
	for name, value := range r.Headers {
		if remaining[name], err = valuesOf(name, value); err != nil {
			return nil, fmt.Errorf("header %.60q: %w", name, err)
		}
	}
	for encoded := range strings.SplitSeq(r.Properties[propertyOrder], ",") {
		if name, err := url.PathUnescape(encoded); err == nil && len(remaining[name]) > 0 {
			headers, remaining[name] = append(headers, remaining[name][0]), remaining[name][1:]
		}
	}
	for _, name := range slices.Sorted(maps.Keys(remaining)) {
		headers = append(headers, remaining[name]...)
	}
	return headers, nil
}

func valuesOf(escaped string, value any) ([]kgo.RecordHeader, error) {
	name, err := jsonl.Unescape(escaped)
	if err != nil {
		return nil, err
	}
	list, isList := value.([]any)
	if !isList {
		list = []any{value}
	}
	headers := make([]kgo.RecordHeader, len(list))
	for i, item := range list {
		headers[i].Key = name
		switch item := item.(type) {
		case nil:
		case string:
			raw, err := jsonl.Unescape(item)
			if err != nil {
				return nil, err
			}
			headers[i].Value = []byte(raw)
		default:
			return nil, errors.New("the value is not text: write a string, null, or a list of those")
		}
	}
	return headers, nil
}
