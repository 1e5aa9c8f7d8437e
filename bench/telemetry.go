package main

import (
	"context"

	sdkmetric "go.opentelemetry.io/otel/sdk/metric"
	sdktrace "go.opentelemetry.io/otel/sdk/trace"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverotel"
)

// consumerWithTelemetry is our consumer with metrics and traces on, and every message sampled. The telemetry is
// discarded, because the cost of exporting depends on the exporter.
func consumerWithTelemetry(cfg redeliver.Config) loop {
	return func(ctx context.Context, t *topic, m *meter) error {
		telemetry, err := redeliverotel.New(redeliverotel.Config{
			MeterProvider: sdkmetric.NewMeterProvider(sdkmetric.WithReader(sdkmetric.NewManualReader())),
			TracerProvider: sdktrace.NewTracerProvider(sdktrace.WithSampler(sdktrace.AlwaysSample()),
				sdktrace.WithSpanProcessor(discardProcessor{})),
		})
		if err != nil {
			return err
		}
		cfg := cfg
		cfg.Telemetry = telemetry
		return consumer(cfg, redeliver.Ack())(ctx, t, m)
	}
}

// discardProcessor is a span processor that discards spans.
type discardProcessor struct{}

var _ sdktrace.SpanProcessor = discardProcessor{}

func (discardProcessor) OnStart(context.Context, sdktrace.ReadWriteSpan) {}
func (discardProcessor) OnEnd(sdktrace.ReadOnlySpan)                     {}
func (discardProcessor) Shutdown(context.Context) error                  { return nil }
func (discardProcessor) ForceFlush(context.Context) error                { return nil }
