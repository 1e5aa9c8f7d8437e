package kafkatopology

import (
	"slices"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The replicas of a new Kafka topic, and how many of them must have a confirmed record. They depend on what the cluster
// has and accepts, so no manifest states them.
const (
	SafeReplicas = 3
	SafeInSync   = "2"
)

// HasSafeDefault reports whether a config is set on the topic as the provider sets it on a new one.
func (t Topic) HasSafeDefault(key string) bool {
	isSafe := t.ReplicationFactor >= SafeReplicas && t.Configs[key] == SafeInSync
	return key == MinInSync && isSafe && slices.Contains(t.Overrides, key)
}

// HasWithdrawnAgeLimit reports whether a work topic has exactly the [AgeLimit] that the provider once computed from its
// retention. That limit stops MirrorMaker 2, and fails fresh records in a batch with an old one, so a plan removes it.
func (t Topic) HasWithdrawnAgeLimit() bool {
	retention := RetentionOf(t.Configs)
	if retention == 0 || Compacts(t.Configs) || !slices.Contains(t.Overrides, AgeLimit) {
		return false
	}

	margin := min(topology.Day, retention/2)
	limit := max(retention-margin, minTimestampSlack)
	return t.Configs[AgeLimit] == strconv.FormatInt(limit.Milliseconds(), 10)
}
