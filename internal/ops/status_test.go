package ops

import (
	"strings"
	"testing"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func TestStatusOfFullConsumers(t *testing.T) {
	t.Parallel()
	for name, tt := range map[string]struct {
		ready, unacked int64
		acked          float64
		need, note     bool
	}{
		"at the bound":             {ready: 5, unacked: 20_100, acked: 3, need: true},
		"below the bound":          {ready: 5, unacked: 5_000, acked: 3},
		"many fast consumers":      {ready: 5, unacked: 20_100, acked: 50_000},
		"no backlog":               {unacked: 20_100},
		"at a bound of their own ": {ready: 5, unacked: 144, note: true},
	} {
		q := Queue{
			Role: topology.RoleWork, Name: "orders", Messages: new(tt.ready + tt.unacked), Ready: &tt.ready, Unacked: &tt.unacked,
			Consumers: new(2), Acked: &tt.acked,
		}
		s := NewStatus(topology.Manifest{Broker: rmqtopology.Name}, []Queue{q})
		remedy := func(lines []string) bool { return strings.Contains(strings.Join(lines, ""), "shorten the delays") }
		if remedy(s.NeedsAttention) != tt.need || remedy(s.Notes) != tt.note {
			t.Errorf("%s: needs %q, notes %q", name, s.NeedsAttention, s.Notes)
		}
	}
}
