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
		topology.DefersByRequeue: {
			Fate: FateDeferred, Verb: VerbHandBack, After: time.Second, Delay: time.Second, RetryCount: 3,
		},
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
	for deliveries, want := range map[int64]Verb{4: 0, 13: 0, 14: VerbPublish} {
		if a, ok := p.CrashLoop(deliveries); a.Verb != want || ok != (want != 0) {
			t.Errorf("delivery %d: %+v, want %s", deliveries, a, want)
		}
	}
}

func TestRefusedDeadLetterIsSoonPublishedAgain(t *testing.T) {
	t.Parallel()
	p := Policy{Delays: []time.Duration{time.Hour}, DeadLetter: &topology.ManifestTarget{}, PublishFinal: true}
	p.Capabilities = topology.Capabilities{DeliveryLimit: 13, DelayStep: time.Millisecond, MaxUnacked: topology.Day}
	a := p.Decide(Facts{}, redeliver.Reject(nil))
	for _, want := range []time.Duration{1, 2, 4, 8, 16, 32, 32} {
		if a = p.DecideUnpublished(Facts{}, a, ErrNoQueue); a.Hold != want*time.Second || a.Verb != VerbPublish {
			t.Errorf("try %d: %+v, want a wait of %d s", a.PublishFailures, a, want)
		}
	}
}
