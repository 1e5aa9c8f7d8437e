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
		namesReplicas := strings.Contains(strings.Join(s.Notes, ""), "add --replica")
		if remedy(s.NeedsAttention) != tt.need || namesReplicas != tt.note {
			t.Errorf("%s: needs %q, notes %q", name, s.NeedsAttention, s.Notes)
		}
	}
}

func TestStatusCountsRetries(t *testing.T) {
	t.Parallel()
	n := func(n int64) *int64 { return &n }
	for name, tt := range map[string]struct {
		strategy     topology.Strategy
		work         Queue
		known, maybe int64
	}{
		"in the consumer":     {topology.InPlace, Queue{Unacked: n(12)}, 3, 12},
		"redelivered":         {topology.InPlace, Queue{Unacked: n(12), Redelivered: 5}, 8, 7},
		"only in hold queues": {topology.Republish, Queue{Unacked: n(12)}, 3, 0},
		"counted apart":       {topology.InPlace, Queue{Unacked: n(12), Delayed: n(4), UnackedExcludesRetries: true}, 7, 0},
		"sent with a delay":   {topology.InPlace, Queue{Unacked: n(0), Delayed: n(4)}, 3, 0},
		"delayed by the broker": {
			topology.BrokerDelayed, Queue{Messages: n(9), Ready: n(1), Unacked: n(2), DelaysRetries: true}, 9, 0,
		},
	} {
		m := topology.Manifest{Broker: rmqtopology.Name}
		m.Retry.Strategy, tt.work.Role = tt.strategy, topology.RoleWork
		s := NewStatus(m, []Queue{tt.work, {Role: topology.RoleHold, Messages: n(3)}})
		if s.Retrying != tt.known || s.MaybeRetrying != tt.maybe || len(s.NeedsAttention) > 0 {
			t.Errorf("%s: %d and maybe %d are retrying; %q", name, s.Retrying, s.MaybeRetrying, s.NeedsAttention)
		}
	}
}

func TestStatusOfAQuorumQueueWithManyRetries(t *testing.T) {
	t.Parallel()
	m := topology.Manifest{Broker: rmqtopology.Name}
	m.WorkQueue.Type = rmqtopology.Quorum

	for name, tt := range map[string]struct {
		unacked int64
		out     float64
		isFull  bool
	}{
		"below the bound":   {unacked: 50_000, out: 100},
		"at the bound":      {unacked: 100_000, out: 100, isFull: true},
		"full of deferrals": {unacked: 10_000, isFull: true},
	} {
		q := Queue{Ready: new(int64(5)), Unacked: &tt.unacked, Consumers: new(2), Acked: new(3.0), Out: &tt.out}
		if isAtWaitingLimit(m, q) != tt.isFull {
			t.Errorf("%s: want %t", name, tt.isFull)
		}
	}
}
