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
	// Outdate gives later consumers the manifest of this topic.
	Outdate(old rmqtopology.Spec)
}

// stale are scenes in which the topic has changed, and the consumer still has the old manifest.
func stale() []scene {
	const delay = 400 * time.Millisecond
	only := func(name string) func(variant) bool { return func(v variant) bool { return v.name != name } }
	quorum := func(s *rmqtopology.Spec) {
		s.QueueType, s.Retry.Delays = rmqtopology.Quorum, []time.Duration{delay}
	}
	delayed := func(s *rmqtopology.Spec) {
		s.Convention, s.QueueType = topology.Redeliver, rmqtopology.Quorum
		s.Retry = topology.RetryPolicy{Strategy: topology.BrokerDelayed, MaxRetries: maxRetries, DelayMin: delay, DelayMax: delay}
	}
	return []scene{
		{name: "the queue no longer delays", skip: only("in_place/quorum"), act: outdated(delayed, delay, "does not delay")},
		{name: "the queue no longer counts", skip: only("in_place/classic"), act: outdated(quorum, delay, "does not count")},
		{name: "the queue no longer delays or counts", skip: only("in_place/classic"), act: outdated(delayed, delay, "does not count")},
	}
}

// outdated checks that a message still gets its attempts and its delays, and that health names the cause.
func outdated(old func(*rmqtopology.Spec), delay time.Duration, finding string) func(*world) {
	return func(w *world) {
		spec := w.v.spec()
		old(&spec)
		spec.DeadLetterQueue = spec.DeadLetterQueueName()
		w.Broker.(Outdater).Outdate(spec)
		s := story{id: "fails", outcomes: says(redeliver.Retry(errBoom)), loose: true}
		c := w.consume(redeliver.Config{}, s)
		w.publish(s)
		w.untilEnded(s)
		if h := c.Health(); h.Status != redeliver.HealthDegraded || !strings.Contains(strings.Join(h.Reasons, "; "), finding) {
			w.t.Errorf("health is %+v, want degraded because the queue %s", h, finding)
		}
		w.find(w.doc.DeadLetter, []string{s.id})
		w.closed(c)
		pause := wait{lasts: delay}
		w.check(s, ending{fate: dead, counts: []int{0, 1, 2, 3}, waits: []wait{pause, pause, pause}})
	}
}
