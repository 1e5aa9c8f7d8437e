package commandsearch

import (
	"slices"
	"strings"
	"testing"
)

// TestSymfonyStamp checks that a replay keeps a message that Symfony would discard at its next failure.
func TestSymfonyStamp(t *testing.T) {
	t.Parallel()
	for _, broker := range []string{"rabbitmq", "sqs", "redis"} {
		t.Run(broker, func(t *testing.T) {
			t.Parallel()
			r := newRun(t, broker, scenario{Command: "replay"})
			stamped := letter{ID: "stamped", Kind: `Stamp\\SentToFailureTransportStamp`, topic: orders}
			r.store([]letter{stamped})
			args := r.args(r.world)
			if got := r.command(args, nil); got.code == 0 || got.Moved > 0 || !strings.Contains(got.text, "failed:retry") {
				t.Error("the replay did not refuse")
			}
			if got := r.command(append(args, "--accept-loss"), nil); got.code != 0 {
				t.Error("the advice does not work")
			}
			if got := r.bodies(orders); !slices.Equal(got, []string{stamped.body()}) {
				t.Errorf("the work queue has %q", got)
			}
		})
	}
}
