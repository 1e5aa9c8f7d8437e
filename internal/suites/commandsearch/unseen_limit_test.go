package commandsearch

import (
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testproc"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// exhaust has an operator policy give every queue a delivery limit of 20, which five messages of a topic then reach.
func (w *rabbitMQ) exhaust(topic string) (bodies []string) {
	const limit = 20
	path := "/api/operator-policies/" + url.PathEscape(w.vhost) + "/host"
	policy := map[string]any{"pattern": ".*", "apply-to": "queues", "definition": map[string]int{"delivery-limit": limit}}
	if status, answer := rmqtest.Request(w.t, w.broker, http.MethodPut, path, policy); status >= http.StatusBadRequest {
		w.t.Fatalf("PUT %s: %s", path, answer)
	}

	for i := range 5 {
		bodies = append(bodies, letter{ID: fmt.Sprint(i)}.body())
		rmqtest.Publish(w.t, w.broker, w.vhost, "", topic, amqp091.Publishing{Body: []byte(bodies[i])})
	}

	ch := rmqtest.Channel(w.t, w.broker, w.vhost)
	defer ch.Close()
	deliveries, err := ch.Consume(topic, "", false, false, false, false, nil)
	testkit.Must(w.t, err)
	for range len(bodies) * (limit + 1) {
		testkit.Must(w.t, (<-deliveries).Reject(true))
	}
	rmqtest.WaitDepth(w.t, w.broker, w.vhost, w.queue(deadLetters), len(bodies))
	return bodies
}

// TestReadingWithoutTheAPIDestroysNothing reads dead letters that are at a limit which only a policy sets.
func TestReadingWithoutTheAPIDestroysNothing(t *testing.T) {
	t.Parallel()
	const library = "the library's dry run"
	for command, code := range map[string]int{
		library:                                 0,
		"dlq replay orders.json":                0, // the messages are another topic's
		"dlq summary orders.json":               2,
		"dlq summary orders.json --accept-loss": 0,
		"dlq export orders.json all.jsonl --other-topics --accept-loss": 0,
	} {
		t.Run(command, func(t *testing.T) {
			t.Parallel()
			r := newRun(t, "rabbitmq", scenario{})
			want := r.world.(*rabbitMQ).exhaust(mails)

			if command == library {
				m, err := redeliver.ParseManifest(r.manifest().Encode())
				testkit.Must(t, err)
				_, err = r.replay(t.Context(), m, options{DryRun: true, OtherTopics: true})
				testkit.Must(t, err)
			} else {
				ports, err := testproc.Ports(1)
				testkit.Must(t, err)
				r.expect(fmt.Sprint(command, " --management-url http://127.0.0.1:", ports[0]), code)
			}

			if got := r.bodies(deadLetters); !slices.Equal(slices.Sorted(slices.Values(got)), want) {
				t.Errorf("O3: the queue has %q", got)
			}
		})
	}
}
