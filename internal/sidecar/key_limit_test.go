package sidecar

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestAWrongKeyHeaderIsLoggedOnce(t *testing.T) {
	t.Parallel()
	for name, wantWarnings := range map[string]int{"customer": 1, "Customer_ID": 0} {
		var log strings.Builder
		header := &keyHeader{name: name, log: slog.New(slog.NewTextHandler(&log, nil))}

		header.keyOf(&redeliver.Message{Headers: map[string]any{"customer_id": "acme"}})
		for range 3 * keylessMessages {
			header.keyOf(&redeliver.Message{})
		}

		if n := strings.Count(log.String(), "check its name"); n != wantWarnings {
			t.Errorf("--key-header %s logs:\n%s", name, &log)
		}
	}
}
