package kafkatopology

import (
	"cmp"
	"slices"
	"strconv"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A new Terraform resource gets safe defaults: replicas, and an age limit for the records of a work topic. They depend
// on what the cluster has and accepts, so no manifest states them.

// The replicas of a new Kafka topic, and how many of them must have a confirmed record.
const (
	SafeReplicas = 3
	SafeInSync   = "2"
)

// maxAgeMargin is how long consumers have to read the oldest record that a topic accepts, if its retention is long.
const maxAgeMargin = topology.Day

// DefaultAgeLimit returns the [AgeLimit] of a work topic with these configs. Without that limit, Kafka confirms a
// record that is older than the retention, and deletes it at once. The result is "" if no record is deleted by age.
func DefaultAgeLimit(configs map[string]string) string {
	retention := RetentionOf(configs)
	if retention == 0 || Compacts(configs) {
		return ""
	}

	margin := min(maxAgeMargin, retention/2)
	limit := max(retention-margin, minTimestampSlack)
	return strconv.FormatInt(limit.Milliseconds(), 10)
}

// StatesAgeLimit reports whether configs have a limit for old timestamps.
func StatesAgeLimit(configs map[string]string) bool {
	return cmp.Or(configs[AgeLimit], configs[timestampDifference]) != ""
}

// AgeLimitOf returns the age in milliseconds above which the effective configs of a topic refuse a record.
func AgeLimitOf(configs map[string]string) int64 {
	return min(Limit(configs[AgeLimit]), Limit(configs[timestampDifference]))
}

// HasSafeDefault reports whether a config is set on the topic as a new resource sets it.
func (t Topic) HasSafeDefault(key string) bool {
	if !slices.Contains(t.Overrides, key) {
		return false
	}

	switch key {
	case MinInSync:
		return t.ReplicationFactor >= SafeReplicas && t.Configs[key] == SafeInSync
	case AgeLimit:
		return t.Configs[key] == DefaultAgeLimit(t.Configs)
	}
	return false
}

// LacksAgeLimit reports whether a work topic confirms records that are past its retention, although its broker could
// refuse them.
func (t Topic) LacksAgeLimit() bool {
	_, isOffered := t.Configs[AgeLimit]
	if !isOffered || t.stampsRecords() || DefaultAgeLimit(t.Configs) == "" {
		return false
	}
	return AgeLimitOf(t.Configs) > max(RetentionOf(t.Configs), minTimestampSlack).Milliseconds()
}
