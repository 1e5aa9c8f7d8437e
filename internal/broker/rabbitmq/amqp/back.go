package amqp

import (
	"maps"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// These are the keys of [topology.HeaderOriginal], a header of the copies that a run (one move, scan or purge)
// republishes to the back of its source queue. It stores the original message's route and properties.
const (
	keyRun          = "run"
	keyExchange     = "exchange"
	keyRoutingKey   = "routing-key"
	keyUserID       = "user-id"
	keyDeliveryMode = "delivery-mode"
)

// CopyToBack returns a copy for the back of a delivery's own queue. [RestoreOriginal] recovers the delivery from it,
// except for its delivery counts.
func CopyToBack(d *amqp091.Delivery, runID string) amqp091.Publishing {
	original := amqp091.Table{
		keyRun: runID, keyExchange: d.Exchange, keyRoutingKey: d.RoutingKey, keyUserID: d.UserId,
		keyDeliveryMode: int32(d.DeliveryMode),
	}
	msg := Copy(d, nil, nil)
	msg.Expiration, msg.Headers = d.Expiration, amqp091.Table{topology.HeaderOriginal: original}
	maps.Copy(msg.Headers, Table(d.Headers))
	delete(msg.Headers, topology.HeaderDeliveryCount)
	delete(msg.Headers, topology.HeaderAcquiredCount)
	for _, name := range routingHeaders {
		if value, ok := msg.Headers[name]; ok {
			original[name] = value
			delete(msg.Headers, name)
		}
	}
	return msg
}

// routingHeaders are moved into [topology.HeaderOriginal], because they would route a copy to other queues too.
var routingHeaders = []string{topology.HeaderCC, topology.HeaderBCC}

// RestoreOriginal undoes [CopyToBack], and returns the id of the run that made the copy. It returns "" for other
// deliveries.
func RestoreOriginal(d *amqp091.Delivery) (runID string) {
	value, isCopy := d.Headers[topology.HeaderOriginal]
	if !isCopy {
		return ""
	}
	delete(d.Headers, topology.HeaderOriginal)
	original, ok := value.(amqp091.Table)
	if !ok {
		return ""
	}
	text := func(key string) string { return topology.HeaderText(original[key]) }
	d.Exchange, d.RoutingKey, d.UserId = text(keyExchange), text(keyRoutingKey), text(keyUserID)
	if mode, ok := original[keyDeliveryMode].(int32); ok && mode >= 0 && mode < int32(amqp091.Persistent) {
		d.DeliveryMode = uint8(mode)
	}
	for _, name := range routingHeaders {
		if value, ok := original[name]; ok {
			d.Headers[name] = value
		}
	}
	return text(keyRun)
}
