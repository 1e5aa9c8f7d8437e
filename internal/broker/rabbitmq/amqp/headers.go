package amqp

import (
	"math"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// copyHeaders returns the result of topology.CopyHeaders, with maps converted to amqp091.Table recursively.
func copyHeaders(headers map[string]any, expiration, userID string, set map[string]any, unset []string) amqp091.Table {
	made := topology.CopyHeaders(headers, expiration, userID, set, unset)
	for name, value := range made {
		made[name] = table(value)
	}
	return made
}

// Copy returns a publishing with a delivery's body, properties and headers. It omits the headers in unset and those
// that topology.CopyHeaders drops, and adds the headers in set. The map set is reused as the copy's header table.
func Copy(d *amqp091.Delivery, set map[string]any, unset []string) amqp091.Publishing {
	return amqp091.Publishing{
		Headers:         copyHeaders(d.Headers, d.Expiration, d.UserId, set, unset),
		ContentType:     d.ContentType,
		ContentEncoding: d.ContentEncoding,
		DeliveryMode:    amqp091.Persistent,
		Priority:        d.Priority,
		CorrelationId:   d.CorrelationId,
		ReplyTo:         d.ReplyTo,
		MessageId:       d.MessageId,
		Timestamp:       d.Timestamp,
		Type:            d.Type,
		AppId:           d.AppId,
		Body:            d.Body,
	}
}

// Table is the reverse of PlainHeaders. It copies the headers only if a value may have to be converted.
func Table(headers map[string]any) amqp091.Table {
	for _, value := range headers {
		switch value.(type) {
		case map[string]any, amqp091.Table, []any, int:
			return table(headers).(amqp091.Table)
		}
	}
	return headers
}

// PlainHeaders is headers without the client library's types. The common case, no
// nested table, costs nothing.
func PlainHeaders(headers amqp091.Table) map[string]any {
	if headers == nil {
		return nil
	}
	for _, value := range headers {
		if nests(value) {
			return plain(headers).(map[string]any)
		}
	}
	return headers
}

func nests(value any) bool {
	switch value.(type) {
	case amqp091.Table, []any:
		return true
	default:
		return false
	}
}

// plain converts tables to maps recursively.
func plain(value any) any {
	switch v := value.(type) {
	case amqp091.Table:
		made := make(map[string]any, len(v))
		for key, inner := range v {
			made[key] = plain(inner)
		}
		return made
	case []any:
		made := make([]any, len(v))
		for i, inner := range v {
			made[i] = plain(inner)
		}
		return made
	default:
		return value
	}
}

// table is the reverse of plain. It also widens an int that amqp091-go would truncate to 32 bits.
func table(value any) any {
	switch v := value.(type) {
	case int:
		if v < math.MinInt32 || v > math.MaxInt32 {
			return int64(v)
		}
		return value
	case amqp091.Table:
		return table(map[string]any(v))
	case map[string]any:
		made := make(amqp091.Table, len(v))
		for name, inner := range v {
			made[name] = table(inner)
		}
		return made
	case []any:
		made := make([]any, len(v))
		for i, inner := range v {
			made[i] = table(inner)
		}
		return made
	default:
		return value
	}
}
