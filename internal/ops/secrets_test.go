package ops

import (
	"fmt"
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/consumer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestCredentialsInAStoredErrorAreMasked(t *testing.T) {
	t.Parallel()
	const failure = "cannot reach postgres://shop:hunter2@db/shop"
	headers := map[string]any{
		"x-exception-message": failure, "x-exception-stacktrace": []byte("java.lang.Error: " + failure + "\n\tat A.b"),
	}
	msg := NewMessage(topology.Manifest{}, consumer.ParseDead(redeliver.Message{Headers: headers}, topology.Headers{}))
	key := msg.Key()

	var csv strings.Builder
	testkit.Must(t, (&csvWriter{out: &csv}).write(&msg))
	view := NewMessageView(&msg, true)

	for place, text := range map[string]string{
		"summary": fmt.Sprintf("%+v", defaultGrouping.groupOf(&msg)), "CSV": csv.String(), "view": fmt.Sprintf("%+v", view),
	} {
		if strings.Contains(text, "hunter2") || !strings.Contains(text, "cannot reach postgres://") {
			t.Errorf("the %s: %s", place, text)
		}
	}

	// The key selects the stored message, and an export keeps its bytes.
	if view.Key != key || !strings.Contains(csv.String(), key) || msg.Headers["x-exception-message"] != failure {
		t.Errorf("the message has changed: key %s, want %s, and headers %v", view.Key, key, msg.Headers)
	}
}
