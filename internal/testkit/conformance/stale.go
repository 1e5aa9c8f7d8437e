package conformance

import (
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Outdater is a broker that can give its consumers a manifest that no longer matches its queues.
type Outdater interface {
	// Outdate makes later consumers use the manifest built from the spec old. Existing queues stay unchanged.
	Outdate(old rmqtopology.Spec)
}

// staleManifestScenes returns the test cases in which the topic has changed, and the consumer still has the old
// manifest.
func staleManifestScenes() []scene {
	const delay = 400 * time.Millisecond
	skipAllBut := func(name string) func(variant) bool { return func(v variant) bool { return v.name != name } }
	useQuorum := func(s *rmqtopology.Spec) {
		s.QueueType, s.Retry.Delays = rmqtopology.Quorum, []time.Duration{delay}
	}
	useBrokerDelay := func(s *rmqtopology.Spec) {
		s.Convention, s.QueueType = topology.Redeliver, rmqtopology.Quorum
		s.Retry = topology.RetryPolicy{Strategy: topology.BrokerDelayed, MaxRetries: maxRetries, DelayMin: delay, DelayMax: delay}
	}
	return []scene{
		{
			name: "the queue no longer delays", skip: skipAllBut("in_place/quorum"),
			run: checkOutdatedManifest(useBrokerDelay, delay, "does not delay"),
		},
		{
			name: "the queue no longer counts", skip: skipAllBut("in_place/classic"),
			run: checkOutdatedManifest(useQuorum, delay, "does not count"),
		},
		{
			name: "the queue no longer delays or counts", skip: skipAllBut("in_place/classic"),
			run: checkOutdatedManifest(useBrokerDelay, delay, "does not count"),
		},
	}
}

// checkOutdatedManifest returns a test whose consumer has the manifest that configureOld describes. It checks that a
// message still gets its attempts and its delays, and that the consumer reports degraded health with wantReason.
func checkOutdatedManifest(configureOld func(*rmqtopology.Spec), delay time.Duration, wantReason string) func(*world) {
	return func(w *world) {
		spec := w.v.spec()
		configureOld(&spec)
		spec.DeadLetterQueue = spec.DeadLetterQueueName()
		w.Broker.(Outdater).Outdate(spec)
		s := story{id: "fails", outcomes: outcomeList(redeliver.Retry(errBoom)), variesBetweenRuns: true}
		c := w.consume(redeliver.Config{}, s)
		w.publish(s)
		w.untilEnded(s)
		if h := c.Health(); h.Status != redeliver.HealthDegraded ||
			!strings.Contains(strings.Join(h.Reasons, "; "), wantReason) {
			w.t.Errorf("health is %+v, want degraded because the queue %s", h, wantReason)
		}
		w.awaitMessages(w.manifest.DeadLetter, []string{s.id})
		w.closeAndCheckEmpty(c)
		pause := wait{duration: delay}
		w.check(s, expectation{state: stateDeadLettered, retryCounts: []int{0, 1, 2, 3}, waits: []wait{pause, pause, pause}})
	}
}
