package telemetry_test

import (
	"context"
	"testing"

	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverotel"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redelivertest"
)

func TestTraceLeadsFromPublisherToHandler(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"rabbitmq", "sqs", "nats", "redis"} {
		var caller trace.SpanContext
		var ctx context.Context
		w := newWorld(t, func(cfg *redeliverotel.Config) {
			ctx, _ = cfg.TracerProvider.Tracer("test").Start(t.Context(), "request")
			caller = trace.SpanContextFromContext(ctx)
		})
		b := redelivertest.New(t, redelivertest.Manifest(t, redelivertest.Topic{Broker: broker}))
		err := b.Publisher(redeliver.PublisherConfig{Telemetry: w}).Publish(ctx,
			redeliver.Outgoing{OrderingKey: "invalid here"}, redeliver.Outgoing{Body: []byte("order")})
		b.Consume(redeliver.Config{Telemetry: w}, redeliver.HandlerFunc(func(context.Context, *redeliver.Message) redeliver.Outcome { return redeliver.Ack() }))
		b.Wait()
		spans := w.spans.Ended()
		if err == nil || len(spans) != 3 {
			t.Fatalf("%s: %d spans, error %v", broker, len(spans), err)
		}
		failed, sent, handled := spans[0], spans[1], spans[2]
		if failed.Status().Code != codes.Error || sent.Status().Code != codes.Unset || sent.Name() != "send orders" || sent.SpanKind() != trace.SpanKindProducer {
			t.Errorf("%s: failed %v; sent %q, %v, %v", broker, failed.Status(), sent.Name(), sent.SpanKind(), sent.Status())
		}
		if sent.Parent().SpanID() != caller.SpanID() || handled.Parent().SpanID() != sent.SpanContext().SpanID() {
			t.Errorf("%s: the spans are not a chain", broker)
		}
	}
}
