package redeliverotel

import (
	"context"

	"go.opentelemetry.io/otel/codes"
	semconv "go.opentelemetry.io/otel/semconv/v1.37.0"
	"go.opentelemetry.io/otel/trace"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

var _ redeliver.PublishTelemetry = (*Telemetry)(nil)

// BeginPublish implements redeliver.PublishTelemetry. It starts a producer span and writes its context to the headers.
func (t *Telemetry) BeginPublish(ctx context.Context, broker string, msg *redeliver.Message) (end func(error)) {
	if t.publishTracer == nil {
		return func(error) {}
	}
	spanKind := trace.WithSpanKind(trace.SpanKindProducer)
	ctx, span := t.publishTracer.Start(ctx, "send "+msg.Topic, spanKind, trace.WithAttributes(
		systemAttribute(redeliver.Watched{System: broker}), semconv.MessagingDestinationName(msg.Topic),
		semconv.MessagingOperationName("send"),
		semconv.MessagingOperationTypeSend, semconv.MessagingMessageID(msg.ID), semconv.MessagingMessageBodySize(len(msg.Body)),
	))
	t.cfg.Propagator.Inject(ctx, carrier(msg.Headers))
	return func(err error) {
		if err != nil {
			span.SetAttributes(semconv.ErrorTypeKey.String(redeliver.ErrorType(err)))
			span.SetStatus(codes.Error, err.Error())
		}
		span.End()
	}
}
