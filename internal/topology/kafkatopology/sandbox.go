package kafkatopology

import "github.com/redeliver/terraform-provider-redeliver/internal/topology"

// sandbox renames a topic's Kafka topics and groups. A new topic has no hold queues to drain.
func sandbox(m *topology.Manifest, s topology.Sandbox) {
	rename := func(q *topology.ManifestQueue) {
		k := q.Kafka
		q.Name, k.Topic, k.Group = s.Rename(q.Name), s.Rename(k.Topic), s.Rename(k.Group)
		k.ReplayTopic, k.Draining = s.Rename(k.ReplayTopic), nil
	}
	rename(&m.WorkQueue)
	for i := range m.HoldQueues {
		rename(&m.HoldQueues[i].ManifestQueue)
	}
	m.DeadLetter = Target(s.Rename(m.QueueOf(topology.RoleDeadLetter).Name))
	m.Parked = Target(s.Rename(m.QueueOf(topology.RoleParked).Name))
}
