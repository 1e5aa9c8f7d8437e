package rmqprovider_test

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
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// emptyBrokerLine is a working directory with the example "From an empty broker", with short delays.
func emptyBrokerLine(t *testing.T) *commandLine {
	t.Helper()
	b := setup(t)
	guide, err := os.ReadFile("../../../templates/guides/least_privilege.md")
	if err != nil {
		t.Fatal(err)
	}
	c := b.accessLine(regexp.MustCompile("(?s)```terraform\n(.*?)```").FindStringSubmatch(string(guide))[1])
	c.Edit(`["5s", "30s"]`, `["5ms", "30ms"]`)
	c.Copy("../../../modules/rabbitmq-topic", "modules/rabbitmq-topic")
	c.Must("get")
	return c
}

// TestEndToEndFromAnEmptyBroker creates a vhost, a topic, a user and its permissions in one apply, consumes as that user, and
// destroys everything in one apply.
func TestEndToEndFromAnEmptyBroker(t *testing.T) {
	c := emptyBrokerLine(t)
	out := c.Apply()
	tftest.Expect(t, out, `read = "^charges$"`, `write = "^charges-retry$"`, "5 added")
	tftest.ExpectNot(t, out, "Warning", tftest.ServicePassword)
	tftest.ExpectNot(t, c.Read("terraform.tfstate"), tftest.ServicePassword, "password_hash")
	c.failsIntoTheDeadLetterQueue()
	tftest.ExpectNot(t, c.Apply("-destroy"), "has queues")
	c.b.mustBeGone(paymentsVHost, serviceUser)
}

// TestPermissionsFollowTheStrategy changes the strategy and the permissions that it needs in one apply.
func TestPermissionsFollowTheStrategy(t *testing.T) {
	const (
		rejects     = "dead_letter_via = \"reject\"\n  retry = { "
		republishes = `retry = { strategy = "republish", `
	)
	c := emptyBrokerLine(t)
	c.Edit("retry    = { ", rejects)
	c.Apply()
	c.Plan("-detailed-exitcode")
	c.Edit(rejects, republishes)
	tftest.Expect(t, c.Apply(), `write = "^$" -> "^charges-retry$"`, "1 added, 2 changed, 0 destroyed")
	c.failsIntoTheDeadLetterQueue()
	c.Plan("-detailed-exitcode")
	c.Edit(republishes, rejects)
	tftest.Expect(t, c.Apply(), "0 added, 2 changed, 1 destroyed")
	c.failsIntoTheDeadLetterQueue()
	c.Apply("-destroy")
	c.b.mustBeGone(paymentsVHost, serviceUser)
}

// failsIntoTheDeadLetterQueue has the service's user retry one message three times, and takes it from the dead-letter queue.
func (c *commandLine) failsIntoTheDeadLetterQueue() {
	b, t, vhost := c.b, c.b.t, c.b.payments()
	t.Helper()
	manifest, err := redeliver.ParseManifest([]byte(strings.TrimSpace(c.Must("output", "-raw", "manifest"))))
	if err != nil {
		t.Fatal(err)
	}
	var calls atomic.Int64
	consumer, err := rabbitmq.Open(t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURLAs(vhost, b.service(), tftest.ServicePassword), Manifest: manifest,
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
