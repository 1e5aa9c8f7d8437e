package rmqprovider_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

const (
	ordersAddress = "redeliver_rabbitmq_topic.orders"
	shortest      = `
resource "redeliver_rabbitmq_dead_letter_queue" "orders" { topic = "orders" }
resource "redeliver_rabbitmq_topic" "orders" {
  name              = "orders"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name
  # more
}
`
)

func (c *commandLine) ordersManifest() string {
	return fmt.Sprint(c.State()[ordersAddress].Values["manifest"])
}

// expectVia compares the topic's dead_letter_via with want, which is "" for null, and its manifest with that.
func (c *commandLine) expectVia(want string) {
	c.b.t.Helper()
	values := c.State()[ordersAddress].Values
	got, _ := values["dead_letter_via"].(string)
	publishes := strings.Contains(fmt.Sprint(values["manifest"]), `"final": "publish"`)
	if got != want || publishes != (want == "publish") {
		c.b.t.Fatalf("dead_letter_via is %q, want %q, with the manifest %s", got, want, values["manifest"])
	}
}

// failOrders rejects n new messages as a user with this write permission. It returns the dead letters and the log.
func (b *bundle) failOrders(manifestText, write string, n int) ([]amqp091.Delivery, string) {
	b.t.Helper()
	return b.endOrders(manifestText, write, redeliver.Reject(fmt.Errorf("card %d is declined", 7)), n, "orders-dlq")
}

// endOrders gives n new messages an outcome as a user with this write permission, and expects them all in one queue. It
// returns that queue's messages and the log.
func (b *bundle) endOrders(
	manifestText, write string, outcome redeliver.Outcome, n int, queue string,
) ([]amqp091.Delivery, string) {
	b.t.Helper()
	manifest, err := redeliver.ParseManifest([]byte(manifestText))
	testkit.Must(b.t, err)

	var log strings.Builder
	user, password := rmqtest.User(b.t, b.broker, b.vhost, "^$", write, "^orders$")
	consumer, err := rabbitmq.Open(b.t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURLAs(b.vhost, user, password), Manifest: manifest,
		Handler:  redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return outcome }),
		Consumer: redeliver.Config{Logger: slog.New(slog.NewTextHandler(&log, nil))},
	})
	testkit.Must(b.t, err)
	done := make(chan error, 1)
	go func() { done <- consumer.Run(b.t.Context()) }()

	rmqtest.Fill(b.t, b.broker, b.vhost, "orders", make([]amqp091.Publishing, n)...)
	rmqtest.WaitDepth(b.t, b.broker, b.vhost, queue, n)
	testkit.Must(b.t, consumer.Close())
	testkit.Must(b.t, <-done)
	return rmqtest.Drain(b.t, b.broker, b.vhost, queue), log.String()
}

func TestNewTopicRecordsErrors(t *testing.T) {
	checkRecordsErrors(t, "")
}

func TestNewTopicRecordsErrorsWithARouteInAPolicy(t *testing.T) {
	checkRecordsErrors(t, `settings_via = "policy"`)
}

// checkRecordsErrors fails messages of a new topic with this attribute, with and without write permission.
func checkRecordsErrors(t *testing.T, attribute string) {
	t.Helper()
	b := setup(t)
	c := b.commandLine(b.provider + strings.Replace(shortest, "# more", attribute, 1))
	tftest.ExpectNot(t, c.Apply(), "Warning:")
	c.expectVia("publish")

	dead, _ := b.failOrders(c.ordersManifest(), "^orders-retry$", 20)
	for _, d := range dead {
		tftest.Expect(t, fmt.Sprint(d.Headers), "card 7 is declined")
	}

	dead, log := b.failOrders(c.ordersManifest(), "^$", 20)
	if len(dead) != 20 || strings.Count(log, "may not publish") != 1 || strings.Contains(log, "could not be") {
		t.Errorf("with read permission alone, there are %d of 20 dead letters, and the log is:\n%s", len(dead), log)
	}
}

func TestDeadLetterViaFollowsTheConfiguration(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + shortest)
	c.Apply()
	manifest := c.ordersManifest()

	c.Must("state", "rm", ordersAddress)
	c.Must("import", ordersAddress, b.idIn("orders"))
	c.expectVia("publish")

	// The first update after an import also sets the delays, which the broker does not show.
	c.Apply()

	for attribute, want := range map[string]string{`dead_letter_via = "reject"`: "reject", "adopt_existing = true": ""} {
		c.Edit("# more", attribute)
		tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
		c.expectVia(want)

		c.Edit(attribute, "# more")
		tftest.Expect(t, c.Apply(), "They need other permissions", "0 added, 1 changed, 0 destroyed")
		if got := c.ordersManifest(); got != manifest {
			t.Errorf("after the removal of %s, the manifest is\n%s\nwant\n%s", attribute, got, manifest)
		}
	}
}

func TestDeadLetterViaYieldsToOtherAttributes(t *testing.T) {
	const queue = "dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.orders.name"

	t.Run("no dead-letter queue", func(t *testing.T) {
		b := setup(t)
		c := b.commandLine(b.provider + shortest)
		c.Apply()
		c.Edit(queue, "allow_message_loss = true")
		c.Apply()
		c.expectVia("")
	})
	t.Run("a strategy that always publishes", func(t *testing.T) {
		b := setup(t)
		c := b.commandLine(b.provider + orders(`dead_letter_via = "reject"`))
		c.Apply()
		c.Edit(`dead_letter_via = "reject"`, `retry = { strategy = "republish" }`)
		c.Apply()
		tftest.Expect(t, c.Plan(), "No changes")
	})
	t.Run("an unknown dead-letter queue", func(t *testing.T) {
		b := setup(t)
		topic := strings.Replace(shortest, queue, "dead_letter_queue = terraform_data.name.output", 1)
		c := b.commandLine(b.provider + topic + `
resource "terraform_data" "name" {
  input = redeliver_rabbitmq_dead_letter_queue.orders.name
}`)
		c.Apply()
		c.expectVia("publish")
	})
	t.Run("another convention", func(t *testing.T) {
		b := setup(t)
		c := b.commandLine(b.provider + shovePair(""))
		c.Apply()
		c.expectVia("")
	})
}

// expectParkedIn parks five messages as a user with this write permission, and counts them on the broker. It returns
// the consumer's log.
func (b *bundle) expectParkedIn(queue, manifest, write string) string {
	b.t.Helper()
	messages, log := b.endOrders(manifest, write, redeliver.Park(errors.New("version 9")), 5, queue)
	if len(messages) != 5 {
		b.t.Errorf("%s has %d of 5 unreadable messages", queue, len(messages))
	}

	for _, other := range []string{"orders", "orders-dlq", "orders-parked"} {
		rmqtest.WaitDepth(b.t, b.broker, b.vhost, other, 0)
	}
	return log
}

func TestParkFollowsDeadLetterVia(t *testing.T) {
	const acknowledgement = `acknowledge_warnings = ["unused_parked_queue"]`
	b := setup(t)
	c := b.commandLine(b.provider + orders("# more"))
	tftest.ExpectNot(t, c.Apply(), "Nothing is parked")
	b.expectParkedIn("orders-parked", c.ordersManifest(), "^orders-retry$")

	log := b.expectParkedIn("orders-dlq", c.ordersManifest(), "^$")
	if strings.Count(log, "may not publish to the parked queue") != 1 {
		t.Errorf("with read permission alone, the log is:\n%s", log)
	}

	c.Edit("# more", acknowledgement)
	tftest.ExpectNot(t, c.Apply(), "Nothing is parked")
	b.expectParkedIn("orders-dlq", c.ordersManifest(), "^orders-retry$")

	c.Edit(acknowledgement, `dead_letter_via = "reject"`)
	tftest.Expect(t, c.Apply(), "Nothing is parked")
	b.expectParkedIn("orders-dlq", c.ordersManifest(), "^orders-retry$")
}

func TestParkWaitsForUnknownAcknowledgements(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + orders("acknowledge_warnings = [terraform_data.name.output]") + `
resource "terraform_data" "name" { input = "unused_parked_queue" }`)
	c.Apply()

	if park := c.State()[ordersAddress].Values["park"]; park != "reject" {
		t.Errorf("park is %v", park)
	}
}

func TestModuleParks(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.block("") + `
module "orders" {
  source       = "./topic"
  name         = "orders"
  vhost        = "` + b.vhost + `"
  parked_queue = true
}
output "manifest" { value = module.orders.manifest }`)
	c.Copy("../../../modules/rabbitmq-topic", "topic")
	c.Must("get")
	tftest.ExpectNot(t, c.Apply(), "Warning:")

	manifest := c.Must("output", "-raw", "manifest")
	b.expectParkedIn("orders-parked", manifest, "^orders-retry$")
	b.expectParkedIn("orders-dlq", manifest, "^$")
}
