package rmqprovider_test

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

const lengthLimit = `extra_arguments = { "x-max-length" = 100000 }`

// slowRetries is a bound topic whose retries outlast a test.
func slowRetries(more string) string {
	return strings.Replace(pair(`bindings = [{ exchange = "amq.topic", routing_key = "order.*" }]`+"\n"+more),
		`["5s"]`, `["10m"]`, 1)
}

// busyTopic has a publisher and a consumer that keeps up. The message "fails" waits for its retry.
type busyTopic struct {
	*bundle
	c *commandLine
	// stop ends the publisher, and returns how many messages it has sent.
	stop func() int

	mu    sync.Mutex
	calls map[string]int
}

func newBusyTopic(b *bundle, exchange, key string) *busyTopic {
	t := b.t
	x := &busyTopic{bundle: b, c: b.commandLine(b.provider + slowRetries("")), calls: map[string]int{}}
	x.c.Apply()
	text, _ := x.c.State()["redeliver_rabbitmq_topic.orders"].Values["manifest"].(string)
	manifest, err := redeliver.ParseManifest([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	user, password := rmqtest.User(t, b.broker, b.vhost, "^$", "^$", "^orders$")
	consumer, err := rabbitmq.Open(t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURLAs(b.vhost, user, password), Manifest: manifest, Handler: redeliver.HandlerFunc(x.handle),
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() { _ = consumer.Run(t.Context()) })
	rmqtest.Publish(t, b.broker, b.vhost, "amq.topic", "order.made", amqp091.Publishing{MessageId: "fails"})
	x.awaitCalls("fails", 1)

	ctx, cancel := context.WithCancel(t.Context())
	ch, sent := rmqtest.Channel(t, b.broker, b.vhost), make(chan int, 1)
	running.Go(func() {
		n := 0
		for ; sleep.For(ctx, 200*time.Millisecond) == nil; n++ {
			_ = ch.PublishWithContext(t.Context(), exchange, key, false, false, amqp091.Publishing{MessageId: fmt.Sprint(n)})
		}
		sent <- n
	})
	x.stop = func() int {
		cancel()
		return <-sent
	}
	return x
}

func (x *busyTopic) handle(_ context.Context, m *redeliver.Message) redeliver.Outcome {
	x.mu.Lock()
	defer x.mu.Unlock()
	x.calls[m.ID]++
	if m.ID == "fails" {
		return redeliver.Retry(errors.New("down"))
	}
	return redeliver.Ack()
}

func (x *busyTopic) awaitCalls(id string, want int) {
	x.t.Helper()
	testkit.WaitFor(x.t, func() (bool, string) {
		x.mu.Lock()
		defer x.mu.Unlock()
		return x.calls[id] == want, fmt.Sprintf("message %s ran %d times, want %d", id, x.calls[id], want)
	})
}

func (x *busyTopic) handlesEachOnce() {
	x.t.Helper()
	for i := range x.stop() {
		x.awaitCalls(fmt.Sprint(i), 1)
	}
}

// followLimitAdvice sets the attribute that an error prints, and checks the limit.
func (b *bundle) followLimitAdvice(c *commandLine, out string, config func(more string) string) {
	b.t.Helper()
	tftest.Expect(b.t, out, `Remove "x-max-length" from extra_arguments`)
	c.Configure(b.provider + config(regexp.MustCompile(`max_length = \d+`).FindString(out)))
	c.Apply()

	if got := b.policies()["redeliver:orders"].Definition["max-length"]; got != 100000.0 {
		b.t.Errorf("max-length is %v", got)
	}
	tftest.ExpectNot(b.t, c.Plan("-detailed-exitcode"), "Warning")
}

// addHostPolicy adds the default policy of Amazon MQ.
func (b *bundle) addHostPolicy() {
	b.request(http.MethodPut, "policies/%s/host", json.RawMessage(
		`{"pattern": ".*", "apply-to": "queues", "definition": {"max-length": 8000000, "overflow": "reject-publish"}}`))
}

func TestTopicIsEditedWhileARetryWaits(t *testing.T) {
	b := setup(t)
	b.addHostPolicy()
	x := newBusyTopic(b, "amq.topic", "order.made")
	tftest.ExpectNot(t, x.c.Plan(), "Warning")

	x.c.Configure(b.provider + slowRetries(lengthLimit+"\n"+`timeouts = { update = "4m" }`))
	out := x.c.Apply()
	tftest.Expect(t, out, "Consumers pause for up to 20 seconds")
	tftest.ExpectNot(t, out, "default exchange")
	x.awaitCalls("fails", 2)
	x.handlesEachOnce()
}

func TestTopicWithPublishersByName(t *testing.T) {
	b := setup(t)
	b.addHostPolicy()
	x := newBusyTopic(b, "", "orders")
	x.c.Configure(b.provider + slowRetries(lengthLimit))
	b.awaitPublishes("exchanges/%s/amq.default")

	// The apply still watches the queue, in case the acknowledgement is wrong.
	x.c.Configure(b.provider + slowRetries(lengthLimit+"\n"+acknowledgement(t, x.c.PlanFails())))
	_, out, _ := strings.Cut(x.c.ApplyFails(), "Error:")
	tftest.Expect(t, out, "through the default exchange", "rolled back", "allow_default_exchange_loss")
	b.mustBeGone(migratingQueue, migratingSwitch)
	b.followLimitAdvice(x.c, out, slowRetries)
	x.handlesEachOnce()
}

func TestSequencedTopicGetsAdviceThatWorks(t *testing.T) {
	b := setup(t)
	const sequenced = "sequenced = true\n"
	c := b.commandLine(b.provider + pair(sequenced))
	c.Apply()
	b.subscribeToOrders()
	c.Configure(b.provider + pair(sequenced+lengthLimit))
	b.followLimitAdvice(c, c.PlanFails(), func(more string) string { return pair(sequenced + more) })
}

func (b *bundle) subscribeToOrders() {
	b.t.Helper()
	_, err := rmqtest.Channel(b.t, b.broker, b.vhost).Consume("orders", "", false, false, false, false, nil)
	if err != nil {
		b.t.Fatal(err)
	}
}
