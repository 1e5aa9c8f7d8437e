package nats_test

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

func publish(subject string, n int) step { return publishWith(subject, n, nil) }

func publishWith(subject string, n int, header nats.Header) step {
	return func(t *testing.T, b *broker, topic *topic) {
		for range n {
			msg := &nats.Msg{Subject: named(subject, topic), Header: header, Data: []byte("a message")}
			_, err := b.js.PublishMsg(t.Context(), msg)
			testkit.Must(t, err)
		}
	}
}

func publishFails(subject string) step {
	return func(t *testing.T, b *broker, topic *topic) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		if _, err := b.js.Publish(ctx, named(subject, topic), []byte("a message")); err == nil {
			t.Error("the publish succeeded")
		}
	}
}

func callFails(operation, body string) step {
	return func(t *testing.T, b *broker, topic *topic) {
		if b.try(t, topic, operation, body) == nil {
			t.Errorf("%s succeeded", operation)
		}
	}
}

// holds waits until a stream has n messages.
func holds(stream string, n int) step {
	return func(t *testing.T, b *broker, topic *topic) {
		testkit.WaitFor(t, func() (bool, string) {
			got := b.count(t, named(stream, topic))
			return got == n, fmt.Sprintf("%d messages, want %d", got, n)
		})
	}
}

// handler settles a delivered message.
type handler func(t *testing.T, b *broker, msg *nats.Msg)

func answer(text string) handler {
	return func(t *testing.T, b *broker, msg *nats.Msg) {
		_, err := b.conn.RequestWithContext(t.Context(), msg.Reply, []byte(text))
		testkit.Must(t, err)
	}
}

func keep(*testing.T, *broker, *nats.Msg) {}

func expectNoBody(t *testing.T, _ *broker, msg *nats.Msg) {
	if len(msg.Data) > 0 {
		t.Errorf("the message has the body %q", msg.Data)
	}
}

// delivers checks that a stream's consumer makes n deliveries, and then none for a second.
func delivers(stream string, n int, handle handler) step {
	return func(t *testing.T, b *broker, topic *topic) {
		subject := named("$JS.API.CONSUMER.MSG.NEXT."+stream+"."+stream+"-consumer", topic)
		inbox, err := b.conn.SubscribeSync(b.conn.NewInbox())
		testkit.Must(t, err)
		defer func() { _ = inbox.Unsubscribe() }()

		for i := range n + 1 {
			wait := 30 * time.Second
			if i == n {
				wait = time.Second
			}

			testkit.Must(t,
				b.conn.PublishRequest(subject, inbox.Subject, fmt.Appendf(nil, `{"batch":1,"expires":%d}`, wait)))
			msg, err := inbox.NextMsg(2 * wait)
			isDelivery := err == nil && msg.Reply != ""
			if isDelivery != (i < n) {
				t.Fatalf("pull %d of %d deliveries: %+v, %v", i+1, n, msg, err)
			}
			if isDelivery {
				handle(t, b, msg)
			}
		}
	}
}

// drains acks the n messages that a stream's consumer delivers.
func drains(stream string, n int) step { return delivers(stream, n, answer("+ACK")) }
