package redeliverotel_test

import (
	"context"
	"log"
	"os"

	"go.opentelemetry.io/otel/metric"
	"go.opentelemetry.io/otel/trace"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/rabbitmq"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverotel"
)

// The application's providers come from the OpenTelemetry SDK, with readers and exporters of its choice.
var (
	meters metric.MeterProvider
	traces trace.TracerProvider
)

// All consumers of a process share one telemetry.
func Example() {
	ctx := context.Background()
	telemetry, err := redeliverotel.New(redeliverotel.Config{MeterProvider: meters, TracerProvider: traces})
	if err != nil {
		log.Fatal(err)
	}
	manifest, err := redeliver.LoadManifest("orders.json")
	if err != nil {
		log.Fatal(err)
	}
	consumer, err := rabbitmq.Open(ctx, rabbitmq.Config{
		URL:      os.Getenv("AMQP_URL"),
		Manifest: manifest,
		Handler: redeliver.HandlerFunc(func(ctx context.Context, _ *redeliver.Message) redeliver.Outcome {
			trace.SpanFromContext(ctx).AddEvent("shipped") // the span of this message
			return redeliver.Ack()
		}),
		Consumer: redeliver.Config{Telemetry: telemetry},
	})
	if err != nil {
		log.Fatal(err)
	}
	if err := consumer.Run(ctx); err != nil {
		log.Fatal(err)
	}
}
