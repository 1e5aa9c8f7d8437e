package rabbit

import (
	"errors"
	"fmt"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Declare creates a topic's objects, as the provider would.
func Declare(ch *amqp091.Channel, objects rmqtopology.Objects) error {
	for _, e := range objects.Exchanges {
		if err := ch.ExchangeDeclare(e.Name, e.Type, true, false, false, false, nil); err != nil {
			return err
		}
	}
	for _, q := range objects.Queues {
		if _, err := ch.QueueDeclare(q.Name, true, false, false, false, amqp091.Table(q.Arguments)); err != nil {
			return err
		}
	}
	for _, b := range objects.Bindings {
		if err := ch.QueueBind(b.Destination, b.RoutingKey, b.Source, false, amqp091.Table(b.Arguments)); err != nil {
			return err
		}
	}
	return nil
}

// Dial opens a channel on a connection of its own.
func Dial(url string) (_ *amqp091.Channel, closeConn func(), _ error) {
	conn, err := amqp091.Dial(url)
	if err != nil {
		return nil, nil, fmt.Errorf("connecting to RabbitMQ: %w", err)
	}
	ch, err := conn.Channel()
	if err != nil {
		return nil, nil, errors.Join(fmt.Errorf("opening a channel: %w", err), conn.Close())
	}
	return ch, func() { _ = conn.Close() }, nil
}

// Consume subscribes to a queue on a new channel.
func Consume(conn *amqp091.Connection, queue string, prefetch int) (*amqp091.Channel, <-chan amqp091.Delivery, error) {
	ch, err := conn.Channel()
	if err == nil {
		err = ch.Qos(prefetch, 0, false)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("opening a channel with prefetch %d: %w", prefetch, err)
	}
	deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
	return ch, deliveries, err
}
