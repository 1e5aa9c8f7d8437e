package redeliverotel

import (
	semconv "go.opentelemetry.io/otel/semconv/v1.37.0"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// errorType returns the error.type attribute for an outcome, or "" if the outcome is not a failure.
func errorType(o redeliver.Outcome) string {
	switch o.Kind() {
	case redeliver.OutcomeAck, redeliver.OutcomeDefer:
		return ""
	}
	if err := o.Err(); err != nil {
		return redeliver.ErrorType(err)
	}
	return semconv.ErrorTypeOther.Value.AsString()
}
