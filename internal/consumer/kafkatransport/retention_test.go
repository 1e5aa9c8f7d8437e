package kafkatransport

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func TestOnlyARetentionByTimeKeepsARecord(t *testing.T) {
	t.Parallel()
	const day, quarterHour = "86400000", "900000"
	for name, c := range map[string]struct {
		policy, ms, bytes string
		age               time.Duration
		want              bool
	}{
		"by time":              {"delete", day, "-1", 21 * time.Hour, true},
		"within the margin":    {"delete", day, "-1", 22 * time.Hour, false},
		"short retention":      {"delete", quarterHour, "-1", 6 * time.Minute, false},
		"no retention":         {"delete", "0", "-1", 0, false},
		"forever":              {"delete", "-1", "-1", 1000 * time.Hour, true},
		"size limit":           {"delete", "-1", "1000000000", 0, false},
		"compaction":           {"compact", day, "-1", 0, false},
		"compaction, and time": {"compact,delete", day, "-1", 0, false},
		"hidden size limit":    {"delete", day, "", 0, false},
	} {
		configs := map[string]string{kafkatopology.CleanupPolicy: c.policy, kafkatopology.RetentionMs: c.ms}
		if c.bytes != "" {
			configs[kafkatopology.RetentionBytes] = c.bytes
		}

		record := &kgo.Record{Timestamp: time.Now()}
		if got := retentionOf(configs).keeps(record, record.Timestamp.Add(c.age)); got != c.want {
			t.Errorf("%s: keeps = %t", name, got)
		}
	}
}
