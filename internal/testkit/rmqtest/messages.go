package rmqtest

import (
	"bytes"
	"context"
	"crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// waitTimeout bounds every wait for the broker. It can be long, because only failing tests reach it.
const waitTimeout = 90 * time.Second

// Dial opens a connection to a vhost as the administrator, and closes it when the test ends.
func Dial(t testing.TB, b *Broker, vhost string) *amqp091.Connection {
	t.Helper()
	conn, err := amqp091.Dial(b.AMQPURL(vhost))
	if err != nil {
		t.Fatalf("connecting to vhost %q: %v", vhost, err)
	}
	t.Cleanup(func() { _ = conn.CloseDeadline(time.Now().Add(10 * time.Second)) })
	return conn
}

// Channel opens a channel on a connection of its own, and closes both when the test ends.
func Channel(t testing.TB, b *Broker, vhost string) *amqp091.Channel {
	t.Helper()
	ch, err := Dial(t, b, vhost).Channel()
	if err != nil {
		t.Fatalf("opening a channel in vhost %q: %v", vhost, err)
	}
	return ch
}

// withChannel runs do with a channel and closes the connection right afterwards, because tests call helpers in loops.
func withChannel(t testing.TB, b *Broker, vhost string, do func(ch *amqp091.Channel)) {
	t.Helper()
	conn, err := amqp091.Dial(b.AMQPURL(vhost))
	if err != nil {
		t.Fatalf("connecting to vhost %q: %v", vhost, err)
	}
	defer conn.Close()
	ch, err := conn.Channel()
	if err != nil {
		t.Fatalf("opening a channel in vhost %q: %v", vhost, err)
	}
	do(ch)
}

// Publish publishes messages in order and returns when the broker has confirmed all of them. A message that is
// unroutable, or that the broker refuses, fails the test.
func Publish(t testing.TB, b *Broker, vhost, exchange, key string, msgs ...amqp091.Publishing) {
	t.Helper()
	withChannel(t, b, vhost, func(ch *amqp091.Channel) {
		if err := ch.Confirm(false); err != nil {
			t.Fatalf("publishing to exchange %q: turning confirms on: %v", exchange, err)
		}
		returns := ch.NotifyReturn(make(chan amqp091.Return, len(msgs)))
		ctx, cancel := context.WithTimeout(context.WithoutCancel(t.Context()), waitTimeout)
		defer cancel()
		confirms := make([]*amqp091.DeferredConfirmation, 0, len(msgs))
		for i, msg := range msgs {
			c, err := ch.PublishWithDeferredConfirmWithContext(ctx, exchange, key, true, false, msg)
			if err != nil {
				t.Fatalf("publishing message %d to exchange %q with key %q: %v", i, exchange, key, err)
			}
			confirms = append(confirms, c)
		}
		for i, c := range confirms {
			acked, err := c.WaitContext(ctx)
			if err != nil {
				t.Fatalf("publishing message %d to exchange %q with key %q: waiting for the confirm: %v", i, exchange, key, err)
			}
			if !acked {
				t.Fatalf("publishing message %d to exchange %q with key %q: the broker refused it", i, exchange, key)
			}
		}
		select {
		// There is no need to wait, because the broker returns an unroutable message before it confirms the message.
		case r := <-returns:
			t.Fatalf("publishing to exchange %q with key %q: returned: %d %s", exchange, key, r.ReplyCode, r.ReplyText)
		default:
		}
	})
}

// Fill puts messages into a queue through a temporary exchange. A plan would take messages on the default exchange for
// a sign of clients that publish by name.
func Fill(t testing.TB, b *Broker, vhost, queue string, msgs ...amqp091.Publishing) {
	t.Helper()
	exchange := "fill-" + rand.Text()
	withChannel(t, b, vhost, func(ch *amqp091.Channel) {
		err := errors.Join(
			ch.ExchangeDeclare(exchange, amqp091.ExchangeFanout, false, false, false, false, nil),
			ch.QueueBind(queue, "", exchange, false, nil))
		if err != nil {
			t.Fatalf("binding queue %q: %v", queue, err)
		}

		Publish(t, b, vhost, exchange, queue, msgs...)
		if err := ch.ExchangeDelete(exchange, false, false); err != nil {
			t.Fatalf("deleting exchange %q: %v", exchange, err)
		}
	})
}

// Consume subscribes to a queue, with manual acks. It returns when the management API shows the consumer with its
// connection, so the broker needs statistics.
func Consume(t testing.TB, b *Broker, vhost, queue string) (*amqp091.Channel, <-chan amqp091.Delivery) {
	t.Helper()
	ch, tag := Channel(t, b, vhost), uniqueName("ctag")
	deliveries, err := ch.Consume(queue, tag, false, false, false, false, nil)
	testkit.Must(t, err)
	testkit.WaitFor(t, func() (bool, string) {
		_, body := Request(t, b, http.MethodGet, queuePath(vhost, queue), nil)
		var shown struct {
			Consumers []struct {
				Tag string `json:"consumer_tag"`
				// Channel is an empty list at first.
				Channel json.RawMessage `json:"channel_details"`
			} `json:"consumer_details"`
		}
		testkit.Must(t, json.Unmarshal(body, &shown))
		for _, c := range shown.Consumers {
			if c.Tag == tag && bytes.Contains(c.Channel, []byte(`"connection_name"`)) {
				return true, ""
			}
		}
		return false, "the management API does not show the consumer: " + string(body)
	})
	return ch, deliveries
}

// Get takes one message from a queue and acknowledges it. It returns false when the queue is empty.
func Get(t testing.TB, b *Broker, vhost, queue string) (amqp091.Delivery, bool) {
	t.Helper()
	deliveries := getMessages(t, b, vhost, queue, 1)
	if len(deliveries) == 0 {
		return amqp091.Delivery{}, false
	}
	return deliveries[0], true
}

// Drain takes all messages that are ready in a queue, acknowledges them, and returns them in the order in
// which they came.
func Drain(t testing.TB, b *Broker, vhost, queue string) []amqp091.Delivery {
	t.Helper()
	return getMessages(t, b, vhost, queue, -1)
}

// getAttempts is how many times getMessages tries. On a busy machine, a queue may time out inside the broker. RabbitMQ
// 3.10 then closes the connection (541) and requeues any message that it took.
const getAttempts = 3

// getMessages gets and acks up to limit messages, or all ready messages if limit is negative.
func getMessages(t testing.TB, b *Broker, vhost, queue string, limit int) []amqp091.Delivery {
	t.Helper()
	for attempt := 1; ; attempt++ {
		deliveries, err := tryGetMessages(t, b, vhost, queue, limit)
		var amqpErr *amqp091.Error
		switch {
		case err == nil:
			return deliveries
		case len(deliveries) > 0, attempt == getAttempts, !errors.As(err, &amqpErr), amqpErr.Code != amqp091.InternalError:
			t.Fatalf("getting from queue %q: %v", queue, err)
		}
	}
}

func tryGetMessages(
	t testing.TB, b *Broker, vhost, queue string, limit int,
) (deliveries []amqp091.Delivery, err error) {
	t.Helper()
	withChannel(t, b, vhost, func(ch *amqp091.Channel) {
		for len(deliveries) != limit {
			d, ok, getErr := ch.Get(queue, false)
			if getErr != nil {
				err = getErr
				return
			}
			if !ok {
				break
			}
			if err := d.Ack(false); err != nil {
				t.Fatalf("acknowledging a message of queue %q: %v", queue, err)
			}
			deliveries = append(deliveries, d)
		}
		// An ack has no reply, but the broker processes everything sent on a channel before it confirms the close.
		if err := ch.Close(); err != nil {
			t.Fatalf("acknowledging the messages of queue %q: %v", queue, err)
		}
	})
	return deliveries, err
}

// Depth returns how many messages are ready in a queue, exactly: it asks by a passive declare, which neither
// lags like the management API nor counts unacknowledged messages.
func Depth(t testing.TB, b *Broker, vhost, queue string) int {
	t.Helper()
	depth := 0
	withChannel(t, b, vhost, func(ch *amqp091.Channel) {
		depth = readyCount(t, ch, queue)
	})
	return depth
}

func readyCount(t testing.TB, ch *amqp091.Channel, queue string) int {
	t.Helper()
	q, err := ch.QueueDeclarePassive(queue, true, false, false, false, nil)
	if err != nil {
		t.Fatalf("asking for the depth of queue %q: %v", queue, err)
	}
	return q.Messages
}

// WaitDepth waits until exactly want messages are ready in a queue, and fails the test when that does not
// happen.
func WaitDepth(t testing.TB, b *Broker, vhost, queue string, want int) {
	t.Helper()
	withChannel(t, b, vhost, func(ch *amqp091.Channel) {
		testkit.WaitFor(t, func() (bool, string) {
			depth := readyCount(t, ch, queue)
			return depth == want, fmt.Sprintf("queue %q has %d messages ready, want %d", queue, depth, want)
		})
	})
}
