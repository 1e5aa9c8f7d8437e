package consumer

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// A copy records the original's time, so its own time is later. That is the time of failure only on a FIFO queue.
func TestFailedAtOfARedrivenCopy(t *testing.T) {
	t.Parallel()
	sentAt := time.Unix(1_800_000_000, 0)
	for queue, want := range map[string]time.Time{"orders": {}, "orders.fifo": sentAt} {
		m := redeliver.Message{Timestamp: sentAt, Headers: map[string]any{
			HeaderDeadLetterSource:   "arn:aws:sqs:us-east-1:123456789012:" + queue,
			topology.HeaderTimestamp: sentAt.Add(-time.Hour).Format(time.RFC3339),
		}}

		got := ParseDead(m, topology.Redeliver.Headers())
		if !got.FailedAt.Equal(want) || got.Timestamp.Equal(sentAt) {
			t.Errorf("from %s: published at %s, failed at %s, want %s", queue, got.Timestamp, got.FailedAt, want)
		}
	}
}
