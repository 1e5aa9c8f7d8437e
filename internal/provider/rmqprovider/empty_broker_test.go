package provider

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// emptyBrokerLine is a working directory with the configuration of the guide "From an empty broker", with short delays.
func emptyBrokerLine(t *testing.T) *commandLine {
	t.Helper()
	b := setup(t)
	guide, err := os.ReadFile("../../templates/guides/empty_broker.md")
	if err != nil {
		t.Fatal(err)
	}
	c := b.accessLine(regexp.MustCompile("(?s)```terraform\n(.*?)```").FindStringSubmatch(string(guide))[1])
	c.edit(`["5s", "30s"]`, `["5ms", "30ms"]`)
	c.copyModule("rabbitmq-topic", "modules/rabbitmq-topic")
	c.must("get")
	return c
}

// TestEndToEndFromAnEmptyBroker creates a vhost, a topic, a user and its permissions in one apply, consumes as that user, and
// destroys everything in one apply.
func TestEndToEndFromAnEmptyBroker(t *testing.T) {
	c := emptyBrokerLine(t)
	out := c.apply()
	expect(t, out, `read = "^charges$"`, `write = "^$"`, "5 added")
	expectNot(t, out, "Warning", servicePassword)
	expectNot(t, c.read("terraform.tfstate"), servicePassword, "password_hash")
	c.failsIntoTheDeadLetterQueue()
	expectNot(t, c.apply("-destroy"), "has queues")
	c.b.mustBeGone(paymentsVHost, serviceUser)
}

// TestPermissionsFollowTheStrategy changes the strategy and the permissions that it needs in one apply.
func TestPermissionsFollowTheStrategy(t *testing.T) {
	testtier.Full(t)
	c := emptyBrokerLine(t)
	c.apply()
	c.plan("-detailed-exitcode")
	c.edit("max_retries = 3", `strategy = "republish", max_retries = 3`)
	expect(t, c.apply(), `write = "^$" -> "^charges-retry$"`, "1 added, 2 changed, 0 destroyed")
	c.failsIntoTheDeadLetterQueue()
	c.plan("-detailed-exitcode")
	c.edit(`strategy = "republish", `, "")
	expect(t, c.apply(), "0 added, 2 changed, 1 destroyed")
	c.failsIntoTheDeadLetterQueue()
	c.apply("-destroy")
	c.b.mustBeGone(paymentsVHost, serviceUser)
}

// failsIntoTheDeadLetterQueue has the service's user retry one message three times, and takes it from the dead-letter queue.
func (c *commandLine) failsIntoTheDeadLetterQueue() {
	b, t, vhost := c.b, c.b.t, c.b.payments()
	t.Helper()
	manifest, err := redeliver.ParseManifest([]byte(strings.TrimSpace(c.must("output", "-raw", "manifest"))))
	if err != nil {
		t.Fatal(err)
	}
	var calls atomic.Int64
	consumer, err := rabbitmq.Open(t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURLAs(vhost, b.service(), servicePassword), Manifest: manifest,
		Handler: redeliver.JSON(func(context.Context, struct{}, *redeliver.Message) redeliver.Outcome {
			calls.Add(1)
			return redeliver.Retry(errors.New("declined"))
		}),
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
	})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- consumer.Run(t.Context()) }()
	rmqtest.Publish(t, b.broker, vhost, "amq.topic", "charge.created", amqp091.Publishing{Body: []byte("{}"), DeliveryMode: amqp091.Persistent})
	rmqtest.WaitDepth(t, b.broker, vhost, "charges-dlq", 1)
	if err := errors.Join(consumer.Close(), <-done); err != nil {
		t.Error(err)
	}
	mustEqual(t, "calls of the handler", calls.Load(), 4)
	mustEqual(t, "dead letters", len(rmqtest.Drain(t, b.broker, vhost, "charges-dlq")), 1)
	rmqtest.WaitDepth(t, b.broker, vhost, "charges-dlq", 0)
}
