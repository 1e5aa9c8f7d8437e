package redeliverotel_test

import (
	"log"
	"os"
	"strings"
	"testing"

	"go.opentelemetry.io/otel/trace/noop"

	"github.com/redeliver/terraform-provider-redeliver/redeliver/redeliverotel"
)

//nolint:paralleltest // it replaces the default logger's output
func TestZeroConfigWarnsOnce(t *testing.T) {
	var logged strings.Builder
	log.SetOutput(&logged)
	defer log.SetOutput(os.Stderr)
	for i, cfg := range []redeliverotel.Config{{TracerProvider: noop.NewTracerProvider()}, {}} {
		if _, err := redeliverotel.New(cfg); err != nil || strings.Count(logged.String(), "records nothing") != i {
			t.Fatalf("call %d returned %v, and the log is %q", i, err, logged.String())
		}
	}
}
