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

func TestDefaultAgeLimit(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ policy, retention, want string }{
		{"delete", "604800000", "518400000"}, // a day less
		{"delete", "3600000", "1800000"},     // half
		{"delete", "60000", "300000"},        // a wrong clock is tolerated
		{"delete", "-1", ""},
		{"compact", "604800000", ""},
		{"compact,delete", "604800000", ""},
	} {
		topic := Topic{Configs: map[string]string{CleanupPolicy: c.policy, RetentionMs: c.retention}}
		if got := DefaultAgeLimit(topic.Configs); got != c.want {
			t.Errorf("%+v: the limit is %q", c, got)
		}
		if topic.LacksAgeLimit() {
			t.Errorf("%+v: the topic lacks a limit that its broker does not offer", c)
		}

		topic.Configs[AgeLimit] = "9223372036854775807"
		if got := topic.LacksAgeLimit(); got != (c.want != "") {
			t.Errorf("%+v: without a limit, LacksAgeLimit is %t", c, got)
		}

		topic.Configs[AgeLimit] = c.want
		if topic.LacksAgeLimit() {
			t.Errorf("%+v: the topic lacks the limit that it has", c)
		}
	}
}
