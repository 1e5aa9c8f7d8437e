package consumer

import (
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

func TestDeferModes(t *testing.T) {
	t.Parallel()
	for mode, want := range map[topology.DeferMode]Action{
		topology.DefersInConsumer: {Fate: FateDeferred, Verb: VerbAgain, Hold: time.Second, Delay: time.Second, RetryCount: 3},
		topology.DefersByHandBack: {Fate: FateDeferred, Verb: VerbHandBack, After: time.Second, Delay: time.Second, RetryCount: 3},
	} {
		p := Policy{MaxRetries: 3, Delays: []time.Duration{time.Second}}
		p.Capabilities = topology.Capabilities{Counts: topology.CountsDeliveries, DelayStep: time.Millisecond, Defers: mode, MaxUnacked: time.Hour}
		if got := p.Decide(Facts{RetryCount: 3}, redeliver.Defer()); got != want {
			t.Errorf("mode %d: %+v, want %+v", mode, got, want)
		}
	}
}

func TestCrashLoop(t *testing.T) {
	t.Parallel()
	p := Policy{Capabilities: topology.Capabilities{DeliveryLimit: 13}, DeadLetter: &topology.ManifestTarget{}, PublishFinal: true}
	for deliveries, want := range map[int64]Verb{4: 0, 7: 0, 8: VerbAgain, 13: VerbAgain, 14: VerbPublish} {
		if a, ok := p.CrashLoop(Facts{Random: 0.5}, deliveries); a.Verb != want || ok != (want != 0) || (a.Hold > 0) != (want == VerbAgain) {
			t.Errorf("delivery %d: %+v, want %s", deliveries, a, want)
		}
	}
}
