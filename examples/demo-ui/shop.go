package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"time"

	amqp "github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// topic is a topic of the shop, with its traffic.
type topic struct {
	name string
	// publishInterval is the pause between messages.
	publishInterval time.Duration
	// handle is nil if the topic has no consumer.
	handle func(e event, msg *redeliver.Message) redeliver.Outcome
	// hasDrift gives the last hold queue another TTL than its manifest has.
	hasDrift bool
	// isSlowForOneCustomer makes the calls for largeCustomer take slowCallTime.
	isSlowForOneCustomer bool
}

const (
	largeCustomer = "acme"
	slowCallTime  = 10 * time.Second
)

var customerOf = redeliver.KeyFromHeader("customer")

type event struct {
	Order int `json:"order"`
}

var shopTopics = []topic{
	{name: "orders", publishInterval: 100 * time.Millisecond, handle: handleOrder, hasDrift: true},
	{name: "invoices", publishInterval: time.Second},
	{name: "payments", publishInterval: 200 * time.Millisecond, handle: failOnce},
	{name: "shipping", publishInterval: 500 * time.Millisecond, handle: failOnce},
	{name: "emails", publishInterval: 300 * time.Millisecond, handle: failOnce, isSlowForOneCustomer: true},
}

// handleOrder fails in several ways. A replayed order succeeds, as if the cause had been fixed.
func handleOrder(e event, msg *redeliver.Message) redeliver.Outcome {
	switch {
	case msg.RetryCount == 0 && time.Since(msg.Timestamp) > 10*time.Second:
	case e.Order%7 == 0:
		return redeliver.Retry(fmt.Errorf("charging order %d: the payment service timed out after 5s", e.Order))
	case e.Order%19 == 0:
		return redeliver.Reject(fmt.Errorf("article %d does not exist", e.Order%977))
	case e.Order%53 == 0:
		return redeliver.Reject(errors.New("the shipping address has no country"))
	case e.Order%101 == 0:
		return redeliver.Park(errors.New("unknown schema version 3"))
	}
	return redeliver.Ack()
}

func failOnce(e event, msg *redeliver.Message) redeliver.Outcome {
	if e.Order%5 == 0 && msg.RetryCount == 0 {
		return redeliver.Retry(errors.New("connection reset"))
	}
	return redeliver.Ack()
}

// prepare writes the manifest to a file. If hasDrift is set, it also declares the last hold queue with a wrong TTL.
// "redeliver dev up" later keeps that queue and declares the rest.
func (t topic) prepare(conn *amqp.Connection, file string) error {
	m, err := rmqtopology.Spec{
		Identity:        rmqtopology.Identity{Topic: t.name, VHost: "/"},
		DeadLetterQueue: t.name + "-dlq", ParkedQueue: t.name + "-parked",
		HoldDelays: []time.Duration{2 * time.Second, 5 * time.Second, 15 * time.Second},
		Retry:      topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 4},
	}.Manifest()
	if err != nil {
		return err
	}
	if err := os.WriteFile(file, m.Encode(), 0o600); err != nil || !t.hasDrift {
		return err
	}
	ch, err := conn.Channel()
	if err != nil {
		return err
	}
	defer ch.Close()
	q := m.HoldQueues[2]
	q.Arguments[rmqtopology.ArgMessageTTL] = 12_000
	_, err = ch.QueueDeclare(q.Name, true, false, false, false, amqp.Table(q.Arguments))
	return err
}

func (t topic) publish(ctx context.Context, conn *amqp.Connection) error {
	ch, err := conn.Channel()
	for order := 41_000; err == nil; order++ {
		select {
		case <-ctx.Done():
			return nil
		case now := <-time.After(t.publishInterval):
			customer := fmt.Sprint("c-", order*31%900)
			if order%12 == 0 {
				customer = largeCustomer
			}
			err = ch.PublishWithContext(ctx, "", t.name, false, false, amqp.Publishing{
				MessageId: fmt.Sprintf("%s-%d", t.name, order), ContentType: "application/json", Timestamp: now, DeliveryMode: amqp.Persistent,
				Headers: amqp.Table{"customer": customer},
				Body:    fmt.Appendf(nil, `{"order":%d,"customer":%q,"total":%d.90,"currency":"EUR"}`, order, customer, order%180),
			})
		}
	}
	return err
}

// open opens the topic's consumer, which must have a handler.
func (t topic) open(ctx context.Context, url, file string, token func() (string, error)) (*rabbitmq.Consumer, error) {
	manifest, err := redeliver.FollowManifest(ctx, redeliver.ManifestFile(file), 0)
	if err != nil {
		return nil, err
	}

	handle := func(ctx context.Context, e event, msg *redeliver.Message) redeliver.Outcome {
		if t.isSlowForOneCustomer && customerOf(msg) == largeCustomer {
			if err := sleep.For(ctx, slowCallTime); err != nil {
				return redeliver.Retry(err)
			}
		}
		return t.handle(e, msg)
	}
	return rabbitmq.Open(ctx, rabbitmq.Config{
		URL: url, Manifest: manifest, Handler: redeliver.JSON(handle),
		Consumer: redeliver.Config{
			Logger:      slog.New(slog.DiscardHandler),
			ActionToken: token,
			KeyLimit:    redeliver.KeyLimit{Key: customerOf, Workers: 2},
		},
	})
}
