package telemetry_test

import (
	"context"
	"log/slog"
	"slices"
	"testing"
	"time"

	"github.com/rabbitmq/amqp091-go"
	"go.opentelemetry.io/otel/sdk/metric/metricdata"
	"go.opentelemetry.io/otel/trace"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/exampletest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/rmqtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
)

// TestTelemetry follows one message with OpenTelemetry: from its producer through a retry in a hold queue to the
// dead-letter queue and out of that, in one trace.
func TestTelemetry(t *testing.T) {
	t.Parallel()
	broker := rmqtest.Shared(t)
	vhost := rmqtest.VHost(t, broker)
	w := newWorld(t)
	delays := []time.Duration{50 * time.Millisecond}
	manifest, err := redeliver.LoadManifest(exampletest.Provision(t, broker, rmqtopology.Spec{
		Identity: rmqtopology.Identity{Topic: "orders", VHost: vhost}, DeadLetterQueue: "orders-dlq", HoldDelays: delays,
		Retry: topology.RetryPolicy{Strategy: topology.Republish, Delays: delays, MaxRetries: 5},
	}))
	testkit.Must(t, err)
	// until returns a configuration, and a context that ends with the consumer's first event of a kind.
	until := func(kind redeliver.EventKind) (context.Context, rabbitmq.Config) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
		t.Cleanup(cancel)
		return ctx, rabbitmq.Config{URL: broker.AMQPURL(vhost), Manifest: manifest, Consumer: redeliver.Config{
			Telemetry: w.Telemetry, HandlerTimeout: time.Minute, Logger: slog.New(slog.NewTextHandler(t.Output(), nil)),
			OnEvent: func(e redeliver.Event) {
				if e.Kind == kind {
					cancel()
				}
			},
		}}
	}
	const producerTrace, producerSpan = "4bf92f3577b34da6a3ce929d0e0e4736", "00f067aa0ba902b7"
	rmqtest.Publish(t, broker, vhost, "", "orders", amqp091.Publishing{
		MessageId: "m1", Body: []byte("12345"), DeliveryMode: amqp091.Persistent,
		Headers: amqp091.Table{"traceparent": "00-" + producerTrace + "-" + producerSpan + "-01", "tracestate": "vendor=1"},
	})
	ctx, cfg := until(redeliver.EventDeadLettered)
	cfg.Handler = redeliver.HandlerFunc(func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		if got := trace.SpanContextFromContext(ctx); !got.IsValid() || got.TraceID().String() != producerTrace {
			t.Errorf("the handler's context has the span %v", got)
		}
		if m.RetryCount == 0 {
			return redeliver.Retry(errBoom)
		}
		return redeliver.Reject(errBoom)
	})
	consumer, err := rabbitmq.Open(ctx, cfg)
	testkit.Must(t, err)
	testkit.Must(t, consumer.Run(ctx))
	ctx, cfg = until(redeliver.EventAcked)
	consumer, err = rabbitmq.HandleDead(ctx, cfg, func(context.Context, *redeliver.DeadMessage) error { return nil })
	testkit.Must(t, err)
	testkit.Must(t, consumer.Run(ctx))

	parent, names := producerSpan, []string(nil)
	for _, span := range w.spans.Ended() {
		names = append(names, span.Name())
		if got := span.Parent(); got.SpanID().String() != parent || got.TraceID().String() != producerTrace || got.TraceState().String() != "vendor=1" {
			t.Errorf("%s has the parent %v, want %s", span.Name(), got, parent)
		}
		parent = span.SpanContext().SpanID().String()
	}
	if want := []string{"process orders", "process orders", "process orders-dlq"}; !slices.Equal(names, want) {
		t.Errorf("spans %q, want %q", names, want)
	}

	counts := make(map[string]int64)
	for _, m := range w.collect() {
		if data, ok := m.Data.(metricdata.Sum[int64]); ok {
			for _, point := range data.DataPoints {
				queue, _ := point.Attributes.Value("messaging.destination.name")
				counts[m.Name+" "+queue.AsString()] = point.Value
			}
		}
	}
	for name, want := range map[string]int64{
		"messaging.client.consumed.messages orders": 2, "redeliver.handled orders": 2, "redeliver.retried orders": 1, "redeliver.republished orders": 1,
		"redeliver.dead_lettered orders": 1, "redeliver.acked orders": 0, "redeliver.acked orders-dlq": 1,
	} {
		if counts[name] != want {
			t.Errorf("%s is %d, want %d", name, counts[name], want)
		}
	}
}
