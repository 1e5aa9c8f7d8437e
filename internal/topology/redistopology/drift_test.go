package redistopology_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func TestEachHazardHasItsOwnTitleAndARule(t *testing.T) {
	t.Parallel()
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
	for _, h := range append(q.Hazards(), redistopology.HazardsOf(redistopology.AuditServer("host", server))...) {
		titles = append(titles, h.Title)
		if !slices.Contains(redistopology.HazardRules(), h.Rule) {
			t.Errorf("DriftRules lacks %s", h.Rule)
		}
	}

	want := []string{
		`Group "a/ours" has lost pending messages`, `Group "a/ours" has missed messages`,
		`Group "a/ours" has abandoned messages`, `Group "a/ours" skips new messages`, `Group "a/idle" stops trimming`,
		"Redis at host evicts streams", "Redis at host has no append-only file",
	}
	if !slices.Equal(titles, want) {
		t.Errorf("got %q, want %q", titles, want)
	}
}
