package rmqtransport

import (
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/amqp"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// fillDelivery translates a delivery. Body and headers are not copied.
func fillDelivery(d *consumer.Delivery, delivery *amqp091.Delivery, now time.Time, quorum43 bool) {
	d.Tag = delivery.DeliveryTag
	d.Received = now
	d.Count = rmqtopology.DeliveryCount(delivery.Headers, delivery.Redelivered, quorum43)
	d.Message = MessageOf(delivery)
	if empty := amqp.EmptyOf(delivery); empty != 0 {
		d.Entry = empty
	}
}

// MessageOf is the message of a delivery. Body and headers are not copied.
func MessageOf(delivery *amqp091.Delivery) redeliver.Message {
	return redeliver.Message{
		Body:            delivery.Body,
		Headers:         amqp.PlainHeaders(delivery.Headers),
		Exchange:        delivery.Exchange,
		RoutingKey:      delivery.RoutingKey,
		ID:              delivery.MessageId,
		Type:            delivery.Type,
		ContentType:     delivery.ContentType,
		ContentEncoding: delivery.ContentEncoding,
		CorrelationID:   delivery.CorrelationId,
		ReplyTo:         delivery.ReplyTo,
		AppID:           delivery.AppId,
		UserID:          delivery.UserId,
		Expiration:      delivery.Expiration,
		Timestamp:       delivery.Timestamp,
		Priority:        delivery.Priority,
		Redelivered:     delivery.Redelivered,
	}
}

// copyOf builds the AMQP publishing that republishes a consumed message to a hold, dead-letter or parked queue.
func copyOf(c consumer.Copy) amqp091.Publishing {
	m := c.Message
	original := amqp091.Delivery{
		Headers:         m.Headers,
		ContentType:     m.ContentType,
		ContentEncoding: m.ContentEncoding,
		Priority:        m.Priority,
		CorrelationId:   m.CorrelationID,
		ReplyTo:         m.ReplyTo,
		Expiration:      m.Expiration,
		MessageId:       m.ID,
		Timestamp:       m.Timestamp,
		Type:            m.Type,
		UserId:          m.UserID,
		AppId:           m.AppID,
		Body:            m.Body,
	}
	empty, _ := c.Entry.(amqp.Empty)
	empty.Record(&original)
	publishing := amqp.Copy(&original, c.Set, c.Unset)
	if c.Priority != nil {
		publishing.Priority = *c.Priority
	}
	return publishing
}
