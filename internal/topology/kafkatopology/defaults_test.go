package kafkatopology

import (
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func TestSafeDefaultGetsNoNote(t *testing.T) {
	t.Parallel()
	s := subjectWith(Use{Role: topology.RoleWork}, "min.insync.replicas=2")
	if j := Judge(s); len(j.Risks)+len(j.Tolerated) > 0 {
		t.Errorf("three replicas: %+v", j)
	}

	s.ReplicationFactor = 2
	if j := Judge(s); len(j.Tolerated) != 1 {
		t.Errorf("two replicas: %+v", j)
	}
}

func TestWithdrawnAgeLimit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		policy, retention, limit string
		want                     bool
	}{
		{"delete", "604800000", "518400000", true}, // a day less
		{"delete", "3600000", "1800000", true},     // half
		{"delete", "60000", "300000", true},        // at least five minutes
		{"delete", "604800000", "518400001", false},
		{"delete", "-1", "300000", false},
		{"compact,delete", "604800000", "518400000", false},
	} {
		topic := Topic{Configs: map[string]string{CleanupPolicy: c.policy, RetentionMs: c.retention, AgeLimit: c.limit}}
		if topic.HasWithdrawnAgeLimit() {
			t.Errorf("%+v: the broker's default counts as the provider's limit", c)
		}

		topic.Overrides = []string{AgeLimit}
		if got := topic.HasWithdrawnAgeLimit(); got != c.want {
			t.Errorf("%+v: HasWithdrawnAgeLimit is %t", c, got)
		}
	}
}
