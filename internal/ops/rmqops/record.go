package rmqops

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const timestampProperty = "timestamp"

// properties returns pointers to the fields of a delivery, keyed by their names in an exported record, except for the
// timestamp.
func properties(d *amqp091.Delivery) (texts map[string]*string, octets map[string]*uint8) {
	texts = map[string]*string{
		"message_id": &d.MessageId, "correlation_id": &d.CorrelationId, "type": &d.Type, "content_type": &d.ContentType,
		"content_encoding": &d.ContentEncoding, "reply_to": &d.ReplyTo, "expiration": &d.Expiration, "user_id": &d.UserId,
		"app_id": &d.AppId, "exchange": &d.Exchange, "routing_key": &d.RoutingKey,
	}
	return texts, map[string]*uint8{"delivery_mode": &d.DeliveryMode, "priority": &d.Priority}
}

// emptyProperties are exported even if they are empty or 0, unless the message lacks them.
var emptyProperties = map[string]amqp.Empty{
	"message_id": amqp.EmptyMessageID, "correlation_id": amqp.EmptyCorrelationID, "type": amqp.EmptyType,
	"content_type": amqp.EmptyContentType, "content_encoding": amqp.EmptyContentEncoding, "reply_to": amqp.EmptyReplyTo,
	"app_id": amqp.EmptyAppID, "priority": amqp.EmptyPriority,
}

// recordOf converts a delivery to the export format.
func recordOf(d *amqp091.Delivery) jsonl.Record {
	r := jsonl.Record{Broker: string(rmqtopology.Name), Properties: map[string]string{}, Headers: encodeTable(d.Headers), Body: d.Body}
	texts, octets := properties(d)
	for name, text := range texts {
		if *text != "" || amqp.EmptyOf(d)&emptyProperties[name] != 0 {
			r.Properties[name] = jsonl.Escape(*text)
		}
	}
	for name, n := range octets {
		if *n != 0 || amqp.EmptyOf(d)&emptyProperties[name] != 0 {
			r.Properties[name] = strconv.Itoa(int(*n))
		}
	}
	if !d.Timestamp.IsZero() {
		r.Properties[timestampProperty] = strconv.FormatInt(d.Timestamp.Unix(), 10)
	}
	return r
}

// deliveryOf is the reverse of recordOf.
func deliveryOf(r *jsonl.Record) (*amqp091.Delivery, error) {
	if r.Broker != string(rmqtopology.Name) {
		return nil, fmt.Errorf(`"broker" is %.40q: only messages with "broker": %q can be imported to RabbitMQ`, r.Broker, rmqtopology.Name)
	}
	d := &amqp091.Delivery{Body: r.Body}
	texts, octets := properties(d)
	var err error
	for name, text := range r.Properties {
		switch {
		case texts[name] != nil:
			*texts[name], err = jsonl.Unescape(text)
		case octets[name] != nil:
			*octets[name], err = parseInteger[uint8](text)
		case name == timestampProperty:
			d.Timestamp, err = parseTime(text)
		default:
			known := slices.AppendSeq(slices.AppendSeq([]string{timestampProperty}, maps.Keys(texts)), maps.Keys(octets))
			err = fmt.Errorf("AMQP has no such property: use one of %q", slices.Sorted(slices.Values(known)))
		}
		if err != nil {
			return nil, fmt.Errorf("property %.60q: %w", name, err)
		}
		if texts[name] != nil && *texts[name] == "" || octets[name] != nil && *octets[name] == 0 {
			(amqp.EmptyOf(d) | emptyProperties[name]).Record(d)
		}
	}
	d.Headers, err = decodeTable(r.Headers, 0)
	return d, err
}

func parseTime(text string) (time.Time, error) {
	seconds, err := strconv.ParseInt(text, 10, 64)
	if err != nil {
		return time.Time{}, fmt.Errorf("%.40q is not a timestamp: write whole seconds since 1970", text)
	}
	return time.Unix(seconds, 0), nil
}
