package migration

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

func TestPublishersByNameKeepTheQueue(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"orders", "sales"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			o := y.options()
			o.Queue.Role, o.Queue.Name = topology.RoleWork, name
			if name != "orders" {
				o.From = "orders"
				testkit.Must(t, o.Client.CreateQueue(t.Context(), y.vhost, o.Queue))
			}
			sent := 0
			publish := func() {
				rmqtest.Publish(t, y.b, y.vhost, "", "orders", amqp091.Publishing{})
				sent++
			}
			publish()
			result := make(chan error, 1)
			go func() {
				_, err := Run(t.Context(), o)
				result <- err
			}()
			for len(result) == 0 && sleep.For(t.Context(), 500*time.Millisecond) == nil {
				publish()
			}
			if err := <-result; !NeedsIdle(err) {
				t.Fatalf("got %v, want a refusal", err)
			}
			y.runTo(o) // a backlog that came by name is no obstacle
			rmqtest.WaitDepth(t, y.b, y.vhost, name, sent)
		})
	}
}

// Another client of the vhost publishes by name, to the queue "replies".
func TestRecreateNeedsASignOfArrivals(t *testing.T) {
	t.Parallel()
	const backlog = 3
	for name, c := range map[string]struct {
		// prepare returns the ids of the messages that stay in the queue.
		prepare func(*yard) []string
		// edit changes the broker's answers about the queue's counters.
		edit func(counters map[string][]sample)
		// isBrief makes the broker report that it keeps samples for ten minutes.
		isBrief   bool
		isRefused bool
	}{
		"no message ever":           {},
		"a message was sent":        {prepare: (*yard).passMessage, isRefused: true},
		"only a delivery shows":     {prepare: (*yard).passMessage, edit: forget("publish_details"), isRefused: true},
		"the last one is hours old": {prepare: (*yard).passMessage, edit: age},
		"its age is unknown":        {prepare: (*yard).passMessage, edit: age, isBrief: true, isRefused: true},
		"the backlog is hours old":  {prepare: func(y *yard) []string { return y.fillAndCount(backlog) }, edit: age},
		"the counters lag or were reset": {
			prepare: func(y *yard) []string { return y.fill(backlog) }, edit: forget("publish_details"), isRefused: true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			y.replyByName()
			var ids []string
			if c.prepare != nil {
				ids = c.prepare(y)
			}

			o := y.optionsOfAnEdit()
			o.Client = y.client(y.editStatistics(c.edit, c.isBrief), y.b.Address())
			live, err := o.Client.Queue(t.Context(), y.vhost, "orders")
			testkit.Must(t, err)

			planErr := Check(t.Context(), o, live)
			_, applyErr := Run(t.Context(), o)
			for _, err := range []error{planErr, applyErr} {
				if _, isRefused := errors.AsType[*rmqplan.UsedNameError](err); isRefused != c.isRefused {
					t.Fatalf("refused: %v, want %v; the error is %v", isRefused, c.isRefused, err)
				}
			}

			want := y.before()
			if !c.isRefused {
				testkit.Must(t, errors.Join(planErr, applyErr))
				want = y.after()
			}
			y.settled(want)
			y.exactly(y.deliveries(), ids, 0)
		})
	}
}

// optionsOfAnEdit are those with which the provider edits a work queue.
func (y *yard) optionsOfAnEdit() Options {
	o := y.options()
	o.Queue.Role = topology.RoleWork
	o.NeedsUnusedName = true
	return o
}

// replyByName publishes to another queue by its name, and waits until the statistics show that.
func (y *yard) replyByName() {
	y.t.Helper()
	_, err := rmqtest.Channel(y.t, y.b, y.vhost).QueueDeclare("replies", true, false, false, false, nil)
	testkit.Must(y.t, err)
	rmqtest.Publish(y.t, y.b, y.vhost, "", "replies", amqp091.Publishing{})

	client := y.options().Client
	testkit.WaitFor(y.t, func() (bool, string) {
		published, err := client.PublishedByName(y.t.Context(), y.vhost)
		return published.Lately > 0, fmt.Sprint("no message by name is counted; the error is ", err)
	})
}

func (y *yard) fillAndCount(count int) []string {
	y.t.Helper()
	ids := y.fill(count)
	y.awaitCounter("publish_details")
	return ids
}

// passMessage lets one message pass through the queue.
func (y *yard) passMessage() []string {
	y.t.Helper()
	ids := y.fillAndCount(1)
	y.exactly(y.deliveries(), ids, 0)
	y.awaitCounter("deliver_get_details")
	return nil
}

type sample struct {
	Value int64 `json:"sample"`
}

// countersOf returns the samples of a queue's counters, newest first.
func (y *yard) countersOf(query string) map[string][]sample {
	var queue struct {
		Stats struct {
			Published struct{ Samples []sample } `json:"publish_details"`
			Delivered struct{ Samples []sample } `json:"deliver_get_details"`
		} `json:"message_stats"`
	}
	_, answer := y.request(http.MethodGet, "queues/%s/orders?"+query, nil)
	testkit.Must(y.t, json.Unmarshal(answer, &queue))

	return map[string][]sample{
		"publish_details":     queue.Stats.Published.Samples,
		"deliver_get_details": queue.Stats.Delivered.Samples,
	}
}

func (y *yard) awaitCounter(name string) {
	y.t.Helper()
	testkit.WaitFor(y.t, func() (bool, string) {
		samples := y.countersOf("msg_rates_age=600&msg_rates_incr=5")[name]
		return len(samples) > 0 && samples[0].Value > 0, name + " shows no message"
	})
}

func forget(name string) func(map[string][]sample) {
	return func(counters map[string][]sample) { delete(counters, name) }
}

// age makes all that was counted older than the first sample.
func age(counters map[string][]sample) {
	for _, samples := range counters {
		for i := range samples {
			samples[i] = samples[0]
		}
	}
}

// editStatistics returns the address of a management API whose statistics differ from the broker's.
func (y *yard) editStatistics(edit func(map[string][]sample), isBrief bool) string {
	g := newGate(y.t, y.b, 0, nil)
	g.answer = func(w http.ResponseWriter, r *http.Request) bool {
		if isBrief && r.URL.Path == "/api/overview" {
			fmt.Fprintf(w, `{"rabbitmq_version": %q, "sample_retention_policies": {"basic": [600]}}`, y.b.Version())
			return true
		}

		asksForCounters := strings.HasSuffix(r.URL.Path, "/orders") && r.URL.Query().Has("msg_rates_age")
		if edit == nil || !asksForCounters {
			return false
		}

		counters := y.countersOf(r.URL.RawQuery)
		edit(counters)
		var fields []string
		for name, samples := range counters {
			fields = append(fields, fmt.Sprintf(`%q: {"samples": %s}`, name, text(samples)))
		}
		fmt.Fprintf(w, `{"message_stats": {%s}}`, strings.Join(fields, ","))
		return true
	}
	return g.management
}

// The statistics list a consumer only some time after it has subscribed.
func TestUseOfNameSeesAConsumerThatHasJustStarted(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		arguments amqp091.Table // nil if there is no consumer
		want      NameUse
	}{
		"no consumer":     {nil, NameUnused},
		"our consumer":    {amqp091.Table{rmqtopology.ArgReleases: true}, NameIdle},
		"another library": {amqp091.Table{}, NameUsed},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			y := newYard(t, rmqtest.Shared(t), rmqtopology.Classic)
			o := y.options()
			o.Queue.Name = "orders-dlq"
			o.Queue.Role = topology.RoleDeadLetter
			testkit.Must(t, o.Client.CreateQueue(t.Context(), y.vhost, o.Queue))

			o.From = "orders-dlq"
			o.Queue.Name = "errors"
			o.Feeders = []string{"orders"}
			if c.arguments != nil {
				_, err := rmqtest.Channel(t, y.b, y.vhost).Consume("orders", "", false, false, false, false, c.arguments)
				testkit.Must(t, err)
			}

			if got, err := UseOfName(t.Context(), o); got != c.want || err != nil {
				t.Errorf("got %v and the error %v, want %v", got, err, c.want)
			}
		})
	}
}
