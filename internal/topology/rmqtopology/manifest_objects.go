package rmqtopology

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ObjectsOf returns the objects that a manifest needs on the broker, in creation order: its queues with their stated
// arguments, and the convention's exchanges and bindings. The result is empty for another broker's manifest.
func ObjectsOf(m topology.Manifest) Objects {
	if m.Broker != Name {
		return Objects{}
	}
	s := specOf(m)
	scheme := schemeOf(s.Convention)
	var out Objects
	for _, failure := range []struct {
		role   topology.Role
		target *topology.ManifestTarget
	}{{topology.RoleDeadLetter, m.DeadLetter}, {topology.RoleParked, m.Parked}} {
		if failure.target != nil {
			out.add(s.failureQueue(failure.role, failure.target.Name))
			out.applyManifestQueue(failure.target.ManifestQueue)
		}
	}
	for _, hold := range m.HoldQueues {
		out.Queues = append(out.Queues, Queue{
			Role: topology.RoleHold, Name: hold.Name, Delay: time.Duration(hold.Delay),
			Tier: hold.Tier, Shard: hold.Shard, Custom: s.isCustom(),
		})
		out.applyManifestQueue(hold.ManifestQueue)
		if m.RetryExchange != "" {
			out.addExchange(scheme.exchange(m.RetryExchange))
			out.Bindings = append(out.Bindings, bindQueue(m.RetryExchange, hold.Name, hold.Name))
		}
	}
	out.add(s.workObjects())
	for _, queue := range m.WorkQueues() {
		out.applyManifestQueue(queue)
	}
	return out
}

// applyManifestQueue copies the type and arguments of a manifest's queue to the queue with the same name.
func (o *Objects) applyManifestQueue(source topology.ManifestQueue) {
	for i := range o.Queues {
		if o.Queues[i].Name == source.Name {
			o.Queues[i].Type, o.Queues[i].Arguments = source.Type, source.Arguments
		}
	}
}

// specOf reconstructs the parts of a manifest's spec that decide its exchanges and bindings.
func specOf(m topology.Manifest) Spec {
	s := Spec{
		Identity:  Identity{Topic: m.Topic, VHost: m.VHost, Convention: m.Convention, ConsumerGroup: m.ConsumerGroup},
		QueueType: m.WorkQueue.Type, Sequenced: m.Sequence != nil,
	}
	if m.DeadLetter != nil {
		s.DeadLetterQueue = m.DeadLetter.Name
	}
	if m.Sequence != nil {
		s.SequenceShards = len(m.Sequence.Shards)
	}
	for _, b := range m.Bindings {
		s.Bindings = append(s.Bindings, Binding{Source: b.Exchange, RoutingKey: b.RoutingKey, Arguments: b.Arguments})
	}
	return s
}

// RetrySpec reconstructs the parts of a manifest's spec that decide how its retries wait.
func RetrySpec(m topology.Manifest) Spec {
	s := specOf(m)
	s.Retry = topology.RetryPolicy{
		Strategy:   m.Retry.Strategy,
		MaxRetries: m.Retry.MaxRetries,
		HoldFrom:   time.Duration(m.Retry.HoldFrom),
		Jitter:     m.Retry.Jitter,
	}
	for _, delay := range m.Retry.Delays {
		s.Retry.Delays = append(s.Retry.Delays, time.Duration(delay))
	}
	return s
}
