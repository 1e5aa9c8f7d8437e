package rmqprovider_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// customEstate has three topics that share one dead-letter queue: one rejects to it, one retries through a dead-letter
// loop, and one republishes to two hold queues with equal delays.
const customEstate = `
resource "redeliver_rabbitmq_exchange" "dlx" {
  name = "DLX"
  type = "direct"
}
resource "redeliver_rabbitmq_dead_letter_queue" "all" {
  name                 = "graveyard"
  convention           = "custom"
  extra_arguments      = { "x-message-ttl" = 604800000 }
  acknowledge_warnings = ["messages_dropped"]
  bindings             = [{ exchange = redeliver_rabbitmq_exchange.dlx.name, routing_key = "plain" }]
}
resource "redeliver_rabbitmq_topic" "plain" {
  name              = "plain-dlq"
  convention        = "custom"
  queue_type        = "quorum"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all.name
  retry             = { max_retries = 2, delays = ["10ms"] }
  extra_arguments   = { "x-dead-letter-exchange" = redeliver_rabbitmq_exchange.dlx.name, "x-dead-letter-routing-key" = "plain" }
}
resource "redeliver_rabbitmq_hold_ladder" "wait" {
  name            = "wait"
  convention      = "custom"
  delays          = ["20ms"]
  extra_arguments = { "x-dead-letter-exchange" = "" }
  bindings        = [{ exchange = redeliver_rabbitmq_exchange.dlx.name, routing_key = "loop" }]
}
resource "redeliver_rabbitmq_topic" "loop" {
  name              = "loop"
  convention        = "custom"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all.name
  hold_queues       = [redeliver_rabbitmq_hold_ladder.wait.queues[0]]
  retry             = { strategy = "dead_letter_loop", max_retries = 2 }
  extra_arguments   = { "x-dead-letter-exchange" = redeliver_rabbitmq_exchange.dlx.name, "x-dead-letter-routing-key" = "loop" }
}
resource "redeliver_rabbitmq_hold_ladder" "first" {
  name            = "first"
  convention      = "custom"
  queue_type      = "quorum"
  delays          = ["20ms"]
  extra_arguments = { "x-dead-letter-exchange" = "", "x-dead-letter-routing-key" = "copies" }
}
resource "redeliver_rabbitmq_hold_ladder" "second" {
  name            = "second"
  convention      = "custom"
  delays          = ["20ms"]
  extra_arguments = { "x-dead-letter-exchange" = "" }
  bindings        = [{ exchange = "amq.direct", routing_key = "copies" }]
}
resource "redeliver_rabbitmq_topic" "copies" {
  name              = "copies"
  convention        = "custom"
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.all.name
  retry             = { strategy = "republish", max_retries = 2 }
  hold_queues = [
    redeliver_rabbitmq_hold_ladder.first.queues[0],
    merge(redeliver_rabbitmq_hold_ladder.second.queues[0], { exchange = "amq.direct", routing_key = "copies" }),
  ]
}
`

// TestTopicCustom applies topology that follows no convention and runs consumers on it with the least permissions.
func TestTopicCustom(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + customEstate)
	tftest.ExpectNot(t, c.Apply(), "Warning")
	state := c.State()
	for _, topic := range []string{"plain", "loop", "copies"} {
		b.consumeCustom(fmt.Sprint(state["redeliver_rabbitmq_topic."+topic].Values["manifest"]))
	}

	// A deleted binding is drift, and the plan that repairs it finds the routes whole.
	b.request("DELETE", "bindings/%s/e/DLX/q/wait/loop", nil)
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	c.Apply("-destroy")
	b.mustHave()
}

// consumeCustom fails one message twice and another one always. It checks their retry counts and where they end.
func (b *bundle) consumeCustom(text string) {
	t := b.t
	t.Helper()
	manifest, err := redeliver.ParseManifest([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	doc := topology.ManifestOf(manifest)
	may, err := rmqtopology.Permissions(doc, topology.AccessConsumer)
	if err != nil {
		t.Fatal(err)
	}
	user, password := rmqtest.User(t, b.broker, b.vhost, may.Configure, may.Write, may.Read)
	rmqtest.Publish(t, b.broker, b.vhost, "", doc.WorkQueue.Name, amqp091.Publishing{MessageId: "recovers"}, amqp091.Publishing{MessageId: "hopeless"})
	var mu sync.Mutex
	counts, ended := map[string]string{}, make(chan struct{}, 10)
	consumer, err := rabbitmq.Open(t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURLAs(b.vhost, user, password), Manifest: manifest,
		Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			mu.Lock()
			defer mu.Unlock()
			if counts[m.ID] += fmt.Sprint(m.RetryCount); m.ID == "recovers" && m.RetryCount == 2 {
				return redeliver.Ack()
			}
			return redeliver.Retry(errors.New("not yet"))
		}),
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler), OnEvent: func(e redeliver.Event) {
			if e.Kind == redeliver.EventAcked || e.Kind == redeliver.EventDeadLettered {
				ended <- struct{}{}
			}
		}},
	})
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	go func() { done <- consumer.Run(t.Context()) }()
	for range 2 {
		select {
		case <-ended:
		case <-time.After(2 * time.Minute):
			t.Fatalf("topic %s: a message did not end", doc.Topic)
		}
	}
	rmqtest.WaitDepth(t, b.broker, b.vhost, "graveyard", 1)
	if err := errors.Join(consumer.Close(), <-done); err != nil {
		t.Error(err)
	}
	if want := map[string]string{"recovers": "012", "hopeless": "012"}; !maps.Equal(counts, want) {
		t.Errorf("topic %s: retry counts are %v, want %v", doc.Topic, counts, want)
	}
	if dead := rmqtest.Drain(t, b.broker, b.vhost, "graveyard"); len(dead) != 1 || dead[0].MessageId != "hopeless" {
		t.Errorf("topic %s: dead letters are %v", doc.Topic, dead)
	}
}

// TestCustomRefusals: a plan refuses a change that would lose messages, or that makes no sense.
func TestCustomRefusals(t *testing.T) {
	b := setup(t)
	c := b.commandLine(b.provider + customEstate)
	c.Apply()
	for _, test := range []struct {
		old, new string
		says     []string
	}{
		{`routing_key = "plain" }]`, `routing_key = "other" }]`, []string{`Dead letters of queue "plain-dlq" are lost`, "routes to no queue"}},
		{`routing_key = "loop" }]`, `routing_key = "other" }]`, []string{`Dead letters of queue "loop" are lost`}},
		{`{ exchange = "amq.direct", routing_key = "copies" }),`, `{ exchange = "amq.direct" }),`, []string{`Retries do not reach hold queue "second"`}},
		{`, { exchange = "amq.direct", routing_key = "copies" }),`, `),`, []string{`Dead letters of queue "second" are lost`}},
		{`delays          = ["20ms"]`, `delays = ["1s", "2s"]`, []string{"one ladder for each delay"}},
		{`name                 = "graveyard"`, `topic = "plain"`, []string{"set name"}},
		{`convention           = "custom"`, `topic = "plain"`, []string{"computes the bindings"}},
		{`convention           = "custom"`, ``, []string{"Missing topic"}},
	} {
		c.Configure(b.provider + strings.Replace(customEstate, test.old, test.new, 1))
		tftest.Expect(t, c.PlanFails(), test.says...)
	}
	c.Configure(b.provider + strings.Replace(customEstate, `["20ms"]`, `["1s"]`, 1)) // a loop's delay may change
	tftest.Expect(t, c.Apply(), `Queue "wait" will be recreated`, "0 added, 2 changed, 0 destroyed")
	b.reject("loop")
	b.holdsEach("loop", 1)
	b.publish("graveyard", 1)
	b.waitCounted("graveyard", 1)
	tftest.Expect(t, c.PlanFails("-destroy"), "graveyard")
}

// TestCustomMigrates changes the arguments of a queue in a dead-letter loop, with its messages.
func TestCustomMigrates(t *testing.T) {
	b := setup(t)
	config := strings.Replace(customEstate, `name              = "loop"`, `name = "loop"
  on_argument_change = "migrate"
  allow_default_exchange_loss = true
  bindings           = [{ exchange = "amq.topic", routing_key = "#" }]`, 1)
	c := b.commandLine(b.provider + config)
	c.Apply()
	b.publish("loop", 20)
	c.Configure(b.provider + strings.Replace(config, `"x-dead-letter-routing-key" = "loop"`, `"x-dead-letter-routing-key" = "loop", "x-max-priority" = 5`, 1))
	tftest.Expect(t, c.Apply(), "0 added, 1 changed, 0 destroyed")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "loop", 20)
	if b.argumentsOf("loop")["x-max-priority"] == nil {
		t.Error("the queue lacks the new argument")
	}
}

// TestChangeToCustom keeps the queues and messages of a topic that leaves its convention.
func TestChangeToCustom(t *testing.T) {
	b := setup(t)
	const config = `
resource "redeliver_rabbitmq_dead_letter_queue" "jobs" {
  topic      = "jobs"
  name       = "jobs-dlq"
  convention = %[1]q
}
resource "redeliver_rabbitmq_topic" "jobs" {
  name              = "jobs"
  convention        = %[1]q
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.jobs.name
  retry             = { max_retries = 0 }
  %[2]s
}`
	c := b.commandLine(b.provider + fmt.Sprintf(config, "shove", ""))
	c.Apply()
	b.publish("jobs", 3)
	c.Configure(b.provider + fmt.Sprintf(config, "custom", `extra_arguments = { "x-dead-letter-exchange" = "", "x-dead-letter-routing-key" = "jobs-dlq" }`))
	tftest.Expect(t, c.Apply(), "0 added, 2 changed, 0 destroyed")
	tftest.Expect(t, c.Plan(), "No changes")
	rmqtest.WaitDepth(t, b.broker, b.vhost, "jobs", 3)
}
