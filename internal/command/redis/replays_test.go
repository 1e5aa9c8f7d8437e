package redis_test

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestReplayIsCounted(t *testing.T) {
	f := setup(t, redistest.Options{})
	source := f.m.DeadLetter.Redis.Stream
	f.dead(source, "orders", "a")
	f.do("xadd", source, "*", topology.HeaderReplays, 2, "payload", "b", topology.HeaderFailedIn, "orders")
	f.Run("dlq replay orders.json", 0, "2 replayed")
	for i, m := range f.stored(f.m.WorkQueue.Redis.Stream) {
		if got, want := m.Headers[topology.HeaderReplays], []string{"1", "3"}[i]; got != want {
			t.Errorf("message %d has %q replays, want %s", i, got, want)
		}
	}
}
