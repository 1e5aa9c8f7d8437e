package audit_test

import (
	"slices"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/audit"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/definitions"
)

// snapshotOf has consumers on all queues but hold queues.
func snapshotOf(objects rmqtopology.Objects, version string) definitions.Snapshot {
	s := definitions.Snapshot{Version: version, Bindings: objects.Bindings}
	for _, e := range objects.Exchanges {
		s.Exchanges = append(s.Exchanges, definitions.Exchange{Name: e.Name, Type: e.Type, Durable: true})
	}
	for _, q := range objects.Queues {
		defined := definitions.Queue{Name: q.Name, Type: q.Type, Durable: true, Arguments: q.Arguments}
		if q.Role != topology.RoleHold {
			defined.Consumers = new(1)
		}
		s.Queues = append(s.Queues, defined)
		if q.Policy != nil {
			s.Policies = append(s.Policies, *q.Policy)
		}
	}
	return s
}

// TestOwnTopology checks that the provider's topology has only the findings that its plan warns about. The default
// convention has none.
func TestOwnTopology(t *testing.T) {
	t.Parallel()
	for _, c := range []topology.Convention{topology.Redeliver, topology.Shove, topology.AceMQ, topology.RabbitKit, topology.Queuey} {
		t.Run(string(c), func(t *testing.T) {
			t.Parallel()
			spec := rmqtopology.Spec{Identity: rmqtopology.Identity{Topic: "orders", VHost: "/", Convention: c}}
			spec.DeadLetterQueue = spec.DeadLetterQueueName()
			if c.HasParkedQueue() {
				spec.ParkedQueue = spec.ParkedQueueName()
			}
			if c != topology.Queuey {
				spec.HoldDelays = []time.Duration{time.Minute, 2 * time.Minute}
				spec.Retry = topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 2}
			}
			objects, err := spec.Build()
			if err != nil {
				t.Fatal(err)
			}
			for _, version := range []string{"", "3.10.8", "4.3.6"} {
				var want []string
				for _, q := range objects.Queues {
					if c != topology.Redeliver && (rmqtopology.Deliveries{Queue: q}).DropsFailures(version) {
						want = append(want, "delivery-limit-drops:"+q.Name)
					}
				}
				for _, variant := range []rmqtopology.Objects{objects, objects.ViaPolicy()} {
					if got := ids(snapshotOf(variant, version)); !slices.Equal(got, want) {
						t.Errorf("version %q: got %q, want %q", version, got, want)
					}
				}
			}
			for i, q := range objects.Queues {
				s := snapshotOf(objects, "3.10.8")
				s.Queues[i].Consumers = new(1)
				if found := slices.Contains(ids(s), "hold-queue-consumed:"+q.Name); found != (q.Role == topology.RoleHold) {
					t.Errorf("%s %q is taken for a hold queue: %t", q.Role.Text(), q.Name, found)
				}
			}
		})
	}
}

func ids(s definitions.Snapshot) []string {
	var out []string
	for _, f := range audit.Run(s) {
		out = append(out, f.AuditID())
	}
	return out
}

// TestOwnVariants checks the rules about limits and bindings on two topics in one vhost, with each strategy.
func TestOwnVariants(t *testing.T) {
	t.Parallel()
	rules := []topology.Rule{
		audit.RuleWorkDrops, audit.RuleRouteMissing, audit.RuleFanout, audit.RuleAlternate,
		audit.RuleDuplicates, audit.RuleWildcard, audit.RuleRetriesOverflow,
	}
	for _, c := range []topology.Convention{
		topology.Redeliver, topology.Shove, topology.AceMQ, topology.RabbitKit, topology.Queuey,
	} {
		built := 0
		for _, strategy := range []topology.Strategy{
			topology.InPlace, topology.Hybrid, topology.Republish, topology.DeadLetterLoop,
		} {
			for _, vary := range []func(*rmqtopology.Spec){
				func(*rmqtopology.Spec) {},
				func(s *rmqtopology.Spec) { s.QueueType = rmqtopology.Classic },
				func(s *rmqtopology.Spec) { s.DeadLetterVia = rmqtopology.ViaPublish },
				func(s *rmqtopology.Spec) { s.SequenceShards, s.Sequenced = 2, true },
				func(s *rmqtopology.Spec) { s.JitterShards = 2 },
				func(s *rmqtopology.Spec) { s.HoldDelays, s.Retry = nil, topology.RetryPolicy{} },
			} {
				var all rmqtopology.Objects
				for _, topic := range []string{"mail", "orders"} {
					spec := rmqtopology.Spec{
						Identity:   rmqtopology.Identity{Topic: topic, VHost: "/", Convention: c},
						HoldDelays: []time.Duration{time.Minute}, Retry: topology.RetryPolicy{Strategy: strategy, MaxRetries: 2},
					}
					if spec.DeadLetterQueue = spec.DeadLetterQueueName(); c.HasParkedQueue() {
						spec.ParkedQueue = spec.ParkedQueueName()
					}
					vary(&spec)
					if o, err := spec.Build(); err == nil { // a convention lacks some variants
						built++
						all.Queues, all.Bindings = append(all.Queues, o.Queues...), append(all.Bindings, o.Bindings...)
						all.Exchanges = append(all.Exchanges, o.Exchanges...)
					}
				}
				for _, f := range audit.Run(snapshotOf(all, "4.3.6")) {
					if slices.Contains(rules, f.Rule) {
						t.Errorf("%s, %s: %s", c, strategy, f.Effect)
					}
				}
			}
		}
		if built == 0 {
			t.Errorf("convention %s has no valid variant", c)
		}
	}
}
