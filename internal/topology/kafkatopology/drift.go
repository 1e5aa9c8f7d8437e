package kafkatopology

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The keys of differences that are not topic configs.
const (
	KeyPartitions        = "partitions"
	KeyReplicationFactor = "replication_factor"
)

// Diff lists the managed settings in which a Kafka topic differs from its desired configuration. It compares effective
// values, and skips a config that the broker does not report.
func Diff(want topology.KafkaQueue, live Topic) (diffs []topology.Difference) {
	add := func(key, want, value string) {
		if !sameValue(want, value) {
			diffs = append(diffs, live.Difference(key, want, value))
		}
	}
	if want.Partitions > 0 {
		add(KeyPartitions, fmt.Sprint(want.Partitions), fmt.Sprint(live.Partitions))
	}
	if want.ReplicationFactor > 0 {
		add(KeyReplicationFactor, fmt.Sprint(want.ReplicationFactor), fmt.Sprint(live.ReplicationFactor))
	}
	for _, key := range slices.Sorted(maps.Keys(want.Configs)) {
		if value, reported := live.Configs[key]; reported {
			add(key, want.Configs[key], value)
		}
	}
	return diffs
}

// sameValue ignores how Kafka spells a value: it reports "0.50" as "0.5", "TRUE" as "true" and "a, b" as "a,b".
func sameValue(a, b string) bool {
	normalise := func(text string) string {
		text = strings.ToLower(strings.ReplaceAll(text, " ", ""))
		if n, err := strconv.ParseInt(text, 10, 64); err == nil {
			return strconv.FormatInt(n, 10)
		}
		if f, err := strconv.ParseFloat(text, 64); err == nil {
			return strconv.FormatFloat(f, 'f', -1, 64)
		}
		return text
	}
	return normalise(a) == normalise(b)
}

// Limit reads a number in which -1 stands for no limit. It is the largest number if there is no limit or no number.
func Limit(text string) int64 {
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return math.MaxInt64
	}
	return n
}

// Difference describes a value of the topic that differs from the wanted value.
func (t Topic) Difference(key, want, live string) topology.Difference {
	d := topology.Difference{
		Key: key, Want: want, Live: live, Meaning: topology.ChangesBehaviour, Explanation: t.explain(key, live),
	}

	switch key {
	case RetentionMs, RetentionBytes:
		d.Loss = topology.LossIf(Deletes(t.Configs) && d.IsLowerLimit())
	case CleanupPolicy:
		d.Loss = topology.LossIf(Compacts(t.Configs))
	case UncleanElection:
		d.Loss = topology.LossIf(strings.EqualFold(live, "true"))
	}
	return d
}

// Unmanaged lists the configs that are set on a Kafka topic and that are absent from want.Configs.
func Unmanaged(want topology.KafkaQueue, live Topic) []string {
	return slices.DeleteFunc(slices.Clone(live.Overrides), func(key string) bool {
		_, managed := want.Configs[key]
		return managed
	})
}

// Compacts reports whether topic configs turn compaction on.
func Compacts(configs map[string]string) bool {
	return strings.Contains(configs[CleanupPolicy], "compact")
}

// Deletes reports whether the retention limits of topic configs apply. They do not under compaction alone, or under an
// empty policy.
func Deletes(configs map[string]string) bool {
	policy, isReported := configs[CleanupPolicy]
	return !isReported || strings.Contains(strings.ToLower(policy), "delete")
}

func hasSizeLimit(configs map[string]string) bool {
	return Deletes(configs) && Limit(configs[RetentionBytes]) < math.MaxInt64
}

// isTooSmall reports whether a Kafka topic that receives copies of failed records has a lower max.message.bytes than
// the work topic.
func isTooSmall(targetConfigs, workConfigs map[string]string) bool {
	want := workConfigs[MaxMessageBytes]
	return want != "" && Limit(targetConfigs[MaxMessageBytes]) < Limit(want)
}
