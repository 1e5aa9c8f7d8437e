package rmqprovider_test

import (
	"context"
	"fmt"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// flow is a confirming publisher to "amq.direct" with the key "jobs", and the consumers of its messages.
type flow struct {
	b           *bundle
	stopSending func()

	mu        sync.Mutex
	confirmed []string
	// arrivals has the queue from which each message was taken.
	arrivals map[string]string
}

// startFlow publishes twenty messages a second. The parameter expiration is their TTL in milliseconds, or "".
func (b *bundle) startFlow(expiration string) *flow {
	f := &flow{b: b, arrivals: map[string]string{}}
	ch := rmqtest.Channel(b.t, b.broker, b.vhost)
	testkit.Must(b.t, ch.Confirm(false))

	ctx, cancel := context.WithCancel(b.t.Context())
	var sender sync.WaitGroup
	sender.Go(func() {
		for i := 0; sleep.For(ctx, 50*time.Millisecond) == nil; i++ {
			message := amqp091.Publishing{
				MessageId: strconv.Itoa(i), Expiration: expiration, DeliveryMode: amqp091.Persistent,
			}
			confirmation, err := ch.PublishWithDeferredConfirm("amq.direct", "jobs", false, false, message)
			if err == nil && confirmation.Wait() {
				f.mu.Lock()
				f.confirmed = append(f.confirmed, message.MessageId)
				f.mu.Unlock()
			}
		}
	})

	f.stopSending = func() {
		cancel()
		sender.Wait()
	}
	b.t.Cleanup(f.stopSending)
	return f
}

// consume subscribes to a queue, and does so again after a pause whenever it is cancelled.
func (f *flow) consume(queue string, pause time.Duration) {
	t := f.b.t
	subscribe := func() {
		conn, err := amqp091.Dial(f.b.broker.AMQPURL(f.b.vhost))
		if err != nil {
			return
		}
		defer conn.Close()
		defer context.AfterFunc(t.Context(), func() { _ = conn.Close() })()

		ch, err := conn.Channel()
		if err != nil {
			return
		}
		deliveries, err := ch.Consume(queue, "", false, false, false, false, nil)
		if err != nil {
			return
		}
		for d := range deliveries {
			f.mu.Lock()
			f.arrivals[d.MessageId] = queue
			f.mu.Unlock()
			_ = d.Ack(false) // a failure ends the deliveries
		}
	}

	var consumer sync.WaitGroup
	consumer.Go(func() {
		for subscribe(); sleep.For(t.Context(), pause) == nil; {
			subscribe()
		}
	})
	t.Cleanup(consumer.Wait)

	testkit.WaitFor(t, func() (bool, string) {
		q, err := rmqtest.Channel(t, f.b.broker, f.b.vhost).QueueDeclarePassive(queue, true, false, false, false, nil)
		return err == nil && q.Consumers > 0, "no consumer"
	})
}

// mustArrive stops the publisher, and waits until a consumer has had every confirmed message.
func (f *flow) mustArrive() {
	f.stopSending()
	counts := map[string]int{}
	testkit.WaitFor(f.b.t, func() (bool, string) {
		f.mu.Lock()
		defer f.mu.Unlock()
		clear(counts)
		for _, id := range f.confirmed {
			counts[f.arrivals[id]]++
		}
		return len(f.confirmed) > 0 && counts[""] == 0, fmt.Sprintf("%d of %d are lost", counts[""], len(f.confirmed))
	})
	f.b.t.Logf("%d messages arrived: %v", len(f.confirmed), counts)
}

const failedQueue = `
resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  convention = "custom"
  name       = "failed"
  bindings   = [{ exchange = "amq.fanout", routing_key = "" }]
}
`

// jobsTopic is the topic of a [flow].
func jobsTopic(more string) string {
	return `
resource "redeliver_rabbitmq_topic" "jobs" {
  name     = "jobs"
  bindings = [{ exchange = "amq.direct", routing_key = "jobs" }]
  ` + more + `
}
`
}

const (
	customWithDLQ = `convention = "custom"
  retry = { max_retries = 0 }
  dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.failed.name
  `
	customWithoutDLQ = `convention = "custom"
  allow_message_loss = true
  `
	toQuorum      = "queue_type = \"quorum\"\n"
	routeArgument = "extra_arguments = { \"x-dead-letter-exchange\" = \"amq.fanout\" }\n"
	routeSetting  = `"dead-letter-exchange" = "amq.fanout"`
)

// TestMigrationKeepsMessagesWithATTL migrates a classic queue without a dead-letter exchange, whose consumer keeps up.
func TestMigrationKeepsMessagesWithATTL(t *testing.T) {
	const afterPolicy = "depends_on = [redeliver_rabbitmq_policy.route]\n"
	const queueyDLQ = `resource "redeliver_rabbitmq_dead_letter_queue" "failed" {
  convention = "queuey"
  topic = "jobs"
}`
	const queuey = "convention = \"queuey\"\n dead_letter_queue = redeliver_rabbitmq_dead_letter_queue.failed.name\n"
	policy := policyConfig("route", "^jobs$", 0, routeSetting)

	for name, edit := range map[string]struct{ before, after, deadLetters string }{
		"no dead-letter queue": {jobsTopic(customWithoutDLQ), jobsTopic(customWithoutDLQ + toQuorum), ""},
		"new route": {
			failedQueue + jobsTopic(customWithoutDLQ),
			failedQueue + jobsTopic(customWithDLQ+toQuorum+routeArgument), "failed",
		},
		"route in a policy": {
			failedQueue + policy + jobsTopic(customWithDLQ+afterPolicy),
			failedQueue + policy + jobsTopic(customWithDLQ+afterPolicy+toQuorum), "failed",
		},
		"convention without a route": {
			queueyDLQ + jobsTopic(queuey), queueyDLQ + jobsTopic(queuey+"max_priority = 5"), "jobs.dead",
		},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			c := b.commandLine(b.provider + edit.before)
			c.Apply()

			f := b.startFlow("3000")
			f.consume("jobs", 2*time.Second)
			c.Configure(b.provider + edit.after)
			c.Apply()

			if edit.deadLetters != "" {
				f.consume(edit.deadLetters, time.Second)
			}
			f.mustArrive()
			c.Plan("-detailed-exitcode")
		})
	}
}
