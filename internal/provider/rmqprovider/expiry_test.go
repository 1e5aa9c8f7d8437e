package rmqprovider_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"strconv"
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

// waitingRetries gives a classic queue without a dead-letter exchange ten retries that wait in the library's consumer,
// and whose TTL has passed. The returned function counts the messages that have run again.
func waitingRetries(c *commandLine) (countRetried func() int) {
	b := c.b
	manifest, err := redeliver.ParseManifest([]byte(c.Must("output", "-raw", "manifest")))
	testkit.Must(b.t, err)

	var mu sync.Mutex
	calls := map[string]int{}
	count := func(least int) (n int) {
		mu.Lock()
		defer mu.Unlock()
		for _, got := range calls {
			if got >= least {
				n++
			}
		}
		return n
	}
	handle := func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if string(m.Body) != "retry" {
			return redeliver.Ack()
		}
		mu.Lock()
		defer mu.Unlock()
		if calls[m.ID]++; calls[m.ID] == 1 {
			return redeliver.Retry(errors.New("not yet"))
		}
		return redeliver.Ack()
	}
	consumer, err := rabbitmq.Open(b.t.Context(), rabbitmq.Config{
		URL: b.broker.AMQPURL(b.vhost), Manifest: manifest, Handler: redeliver.HandlerFunc(handle),
		Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
	})
	testkit.Must(b.t, err)
	var running sync.WaitGroup
	b.t.Cleanup(running.Wait)
	running.Go(func() { _ = consumer.Run(b.t.Context()) })

	for i := range 10 {
		rmqtest.Publish(b.t, b.broker, b.vhost, "amq.direct", "jobs",
			amqp091.Publishing{MessageId: fmt.Sprint("retry-", i), Body: []byte("retry"), Expiration: "1000"})
		testkit.WaitFor(b.t, func() (bool, string) { return count(1) == i+1, "a message has not run" })
	}
	time.Sleep(time.Second) // the TTL passes
	return func() int { return count(2) }
}

func retryingJobs(delay, more string) string {
	return failedQueue + jobsTopic(customWithoutDLQ+`retry = { max_retries = 3, delays = ["`+delay+`"] }
  `+more) + `output "manifest" { value = redeliver_rabbitmq_topic.jobs.manifest }`
}

// A migration asks consumers to requeue their waiting retries, and RabbitMQ then drops those whose TTL has passed.
func TestMigrationKeepsRequeuedMessagesWithATTL(t *testing.T) {
	// The new name has no consumer, so its route keeps the messages when their restarted TTL ends.
	renamed := strings.Replace(retryingJobs("5m", routeArgument), `= "jobs"`, `= "tasks"`, 1)
	for name, edit := range map[string]struct{ after, queue, kill string }{
		"new arguments": {after: retryingJobs("5m", toQuorum)},
		"new route":     {after: retryingJobs("5m", toQuorum+routeArgument)},
		"killed":        {after: retryingJobs("5m", toQuorum), kill: `DELETE /api/queues/.*/jobs$`},
		"rename":        {after: renamed, queue: "tasks"},
	} {
		t.Run(name, func(t *testing.T) {
			b := setup(t)
			p := newProxy(t, b.broker, "")
			c := b.commandLine(b.throughProxy(p) + retryingJobs("5m", ""))
			c.Apply()
			countRetried := waitingRetries(c)

			c.Configure(b.throughProxy(p) + edit.after)
			if edit.kill != "" {
				c.killBefore(p, edit.kill)
			}
			c.Apply()

			testkit.WaitFor(t, func() (bool, string) {
				kept := countRetried() + rmqtest.Depth(t, b.broker, b.vhost, "failed")
				if edit.queue != "" {
					kept += rmqtest.Depth(t, b.broker, b.vhost, edit.queue)
				}
				return kept == 10, fmt.Sprintf("%d of 10 are kept", kept)
			})
			mustEqual(t, "the policies", b.policyNames(), "")
			tftest.ExpectNot(t, strings.Join(b.objects(), "\n"), "migrating")
		})
	}
}

// A user that may not write policies cannot give the old queue a route, so the retries keep waiting in the consumer.
func TestMigrationWithoutPoliciesRequeuesNoMessageWithATTL(t *testing.T) {
	b := setup(t)
	user, password := rmqtest.User(t, b.broker, b.vhost, ".*", ".*", ".*", "management")
	provider := b.blockAt(b.broker.ManagementURL(), user, password, fmt.Sprintf("amqp_endpoints = [%q]", b.amqpEndpoint()))
	c := b.commandLine(provider + retryingJobs("7s", ""))
	c.Apply()
	countRetried := waitingRetries(c)

	b.startFlow("60000")
	c.Configure(provider + retryingJobs("7s", toQuorum))
	c.Apply()
	mustEqual(t, "the retries that ran", countRetried(), 10)
}

// A policy that could not be written gives the old queue no route either.
func TestMigrationRequeuesNoMessageIfItsPolicyFails(t *testing.T) {
	b := setup(t)
	p := newProxy(t, b.broker, "")
	c := b.commandLine(b.throughProxy(p) + retryingJobs("15s", ""))
	c.Apply()
	countRetried := waitingRetries(c)

	p.answer(func(w http.ResponseWriter, r *http.Request) bool {
		return r.Method == http.MethodPut && strings.HasPrefix(r.URL.Path, "/api/policies/") && notHere(w, r)
	})
	c.Configure(b.throughProxy(p) + retryingJobs("15s", toQuorum))
	c.Apply()
	mustEqual(t, "the retries that ran", countRetried(), 10)
}
