package redistopology_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/findingtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestEachHazardHasItsOwnTitleAndARule(t *testing.T) {
	t.Parallel()
	examples := findingtest.Collect(t, "Redis: hazards")
	q := redistopology.LiveQueue{
		Role: topology.RoleWork,
		Want: topology.RedisQueue{Stream: "a", Group: "ours"},
		Live: redistopology.Stream{Name: "a", Expiry: time.Hour, Length: 5000, Groups: []redistopology.Group{
			{Name: "ours", AckedFirst: true, Missed: 1, Trimmed: 1, Abandoned: 1, Skips: true},
			{Name: "idle"},
			{Name: "busy", Active: 1, Missed: 1},
		}},
	}
	server := redistopology.ServerSettings{redistopology.AppendOnly: "no", redistopology.EvictionPolicy: "allkeys-lru"}

	var titles []string
	examples.Add(append(q.Hazards(), redistopology.AuditServer("host", server)...)...)
	for _, h := range append(q.Hazards(), redistopology.HazardsOf(redistopology.AuditServer("host", server))...) {
		titles = append(titles, h.Title)
		if !slices.Contains(redistopology.HazardRules(), string(h.Rule)) {
			t.Errorf("DriftRules lacks %s", h.Rule)
		}
	}

	want := []string{
		"A group has lost pending messages", "A group has missed messages", "A group has abandoned messages",
		"A group skips new messages", "A group stops trimming", "Redis evicts streams", "Redis has no append-only file",
	}
	if !slices.Equal(titles, want) {
		t.Errorf("got %q, want %q", titles, want)
	}
}
