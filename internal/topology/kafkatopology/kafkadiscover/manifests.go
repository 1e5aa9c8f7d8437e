package kafkadiscover

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Manifest describes the topic's live state.
func (t Topic) Manifest() topology.Manifest {
	work := &topology.KafkaQueue{Topic: t.Topic, Existing: true, Group: t.Group(), ReplayTopic: t.Replay}
	m := topology.Manifest{
		Broker: kafkatopology.Name, Topic: t.Topic, Convention: t.Convention, ConsumerGroup: t.ConsumerGroup,
		WorkQueue:  topology.ManifestQueue{Name: t.WorkName(), Kafka: work},
		DeadLetter: kafkatopology.Target(t.DeadLetterQueue), Parked: kafkatopology.Target(t.ParkedQueue),
		Retry: topology.ManifestRetry{Strategy: topology.InPlace}, Headers: kafkatopology.Headers(t.Convention),
	}
	for tier, hold := range t.Holds {
		q := topology.ManifestQueue{Name: hold.Topic, Kafka: &topology.KafkaQueue{Topic: hold.Topic, Group: hold.Group}}
		m.Retry.Strategy = topology.Republish
		m.HoldQueues = append(m.HoldQueues,
			topology.ManifestHoldQueue{ManifestQueue: q, Delay: topology.Duration(hold.Delay), Tier: tier})
	}
	m = topology.StreamManifest(m)
	m.Discovery = &topology.Discovery{ByName: []string{t.DeadLetterQueue, t.ParkedQueue}}
	return m
}

// Manifests describes each topic, and each dead-letter or parked queue that belongs to no topic.
func (f Found) Manifests() []topology.Manifest {
	topics := make([]topology.Manifest, len(f.Topics))
	for i, t := range f.Topics {
		topics[i] = t.Manifest()
	}
	blank := Topic{}.Manifest()
	return topology.WithStandaloneQueues(topics, slices.Sorted(maps.Keys(f.Failures)),
		func(name string) topology.Manifest {
			return blank.Standalone(f.Failures[name], kafkatopology.Target(name).ManifestQueue)
		})
}

// Plain returns a manifest with only a work queue for each Kafka topic that is not a queue in [Found.Manifests]. Such a
// Kafka topic may contain another library's dead letters, or be the Kafka topic in which they failed.
func (f Found) Plain() (manifests []topology.Manifest) {
	hasTopic := map[string]bool{}
	for _, t := range f.Topics {
		for _, name := range append(t.KafkaTopics()[1:], t.WorkName()) {
			hasTopic[name] = true
		}
	}
	for _, name := range slices.Sorted(maps.Keys(f.Cluster.Topics)) {
		if !hasTopic[name] && f.Failures[name] == "" {
			manifests = append(manifests, Topic{Identity: kafkatopology.Identity{Names: topology.Names{Topic: name}}}.Manifest())
		}
	}
	return manifests
}
