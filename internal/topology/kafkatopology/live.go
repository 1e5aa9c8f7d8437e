package kafkatopology

import (
	"maps"
	"slices"
)

// Cluster holds the topics and groups that are visible to the Kafka user, by name.
type Cluster struct {
	Topics map[string]Topic
	Groups map[string]Group
}

// Topic is the live state of a Kafka topic.
type Topic struct {
	Name       string
	Partitions int32
	// ReplicationFactor is the lowest number of replicas of a partition. A reassignment adds replicas while it runs.
	ReplicationFactor int16
	// Configs are the effective configs, with the broker's defaults. It is nil if the user may not read them.
	Configs map[string]string
	// Overrides are the sorted keys of the configs that are set on the topic itself.
	Overrides []string
	// Start and End are the offsets of the first record and after the last, by partition.
	Start, End []int64
}

// HasRecords reports whether a partition is not empty.
func (t Topic) HasRecords() bool { return !slices.Equal(t.Start, t.End) }

// Group is the live state of a consumer group.
type Group struct {
	Name string
	// Members is the number of running consumers, and Subscribed lists the topics that they read.
	Members    int
	Subscribed []string
	// Owners are the ids of the members that read each partition, by topic.
	Owners map[string]map[int32]string
	// Rebalancing says that partitions are being assigned.
	Rebalancing bool
	// Commits are the committed offsets, by topic and partition.
	Commits map[string]map[int32]Commit
}

// Commit is a group's position in a partition.
type Commit struct {
	Offset   int64
	Metadata string
	// Ours is true if a redeliver consumer wrote the metadata.
	Ours bool
	// Lag is the number of unfinished offsets, if a share group reports it. Offset is then only a lower bound of them,
	// because Kafka stores it one acknowledgement late.
	Lag *int64
}

// Consumes reports whether a running member of the group reads a topic.
func (g Group) Consumes(topic string) bool {
	// During a rebalance Kafka reports members without their subscriptions, so infer the answer from the committed
	// offsets.
	if g.Members > 0 && len(g.Subscribed) == 0 {
		return len(g.Commits[topic]) > 0
	}
	return slices.Contains(g.Subscribed, topic)
}

// Position is the offset at which the group continues in a partition. Without a commit, it is the partition's start
// offset.
func (g Group) Position(t Topic, partition int32) int64 {
	return max(t.Start[partition], g.Commits[t.Name][partition].Offset)
}

// Readers lists the groups that consume a topic or have offsets in it, sorted by name.
func (c Cluster) Readers(topic string) (readers []Group) {
	for _, name := range slices.Sorted(maps.Keys(c.Groups)) {
		if g := c.Groups[name]; len(g.Commits[topic]) > 0 || g.Consumes(topic) {
			readers = append(readers, g)
		}
	}
	return readers
}
