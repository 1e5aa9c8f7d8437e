package rabbitmq_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"

	"github.com/rabbitmq/amqp091-go"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// A message keeps its route, and the id that shove gives it, through a retry, the dead-letter queue and a replay.
func TestOriginSurvivesCopies(t *testing.T) {
	t.Parallel()
	for _, strategy := range []topology.Strategy{topology.InPlace, topology.Republish} {
		t.Run(string(strategy), func(t *testing.T) {
			t.Parallel()
			w := newWorld(t, func(s *rmqtopology.Spec) {
				s.Retry.Strategy, s.Retry.MaxRetries = strategy, 1
				s.Bindings = []rmqtopology.Binding{{Source: "amq.topic", RoutingKey: "order.*"}}
				if strategy == topology.Republish {
					s.HoldDelays = s.Retry.Delays
				}
			})
			var seen []string
			c := w.consume(redeliver.Config{Workers: 1}, func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				seen = append(seen, fmt.Sprint(m.ID, " ", m.OriginalExchange, " ", m.OriginalRoutingKey))
				return redeliver.Retry(errors.New("boom"))
			})
			rmqtest.Publish(t, w.broker, w.vhost, "amq.topic", "order.created", amqp091.Publishing{Headers: amqp091.Table{"x-message-id": "a"}})
			c.await(redeliver.EventDeadLettered, 1)
			w.waitDepth("orders-dlq", 1)

			report, err := rabbitmq.Replay(t.Context(), rabbitmq.Config{URL: w.broker.AMQPURL(w.vhost), Manifest: w.manifest}, redeliver.ReplayOptions{
				Filter: func(d *redeliver.DeadMessage) bool {
					return d.ID == "a" && d.OriginalExchange == "amq.topic" && d.OriginalRoutingKey == "order.created"
				},
			})
			if err != nil || report.Replayed != 1 {
				t.Fatalf("replay: %+v, %v", report, err)
			}
			c.await(redeliver.EventDeadLettered, 2)
			c.mustStop()
			if want := slices.Repeat([]string{"a amq.topic order.created"}, 4); !slices.Equal(seen, want) {
				t.Errorf("the handler saw %q, want %q", seen, want)
			}
		})
	}
}
