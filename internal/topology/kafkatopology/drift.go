package kafkatopology

import (
	"cmp"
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
	add := func(key, want, live string) {
		if !sameValue(want, live) {
			diffs = append(diffs, Difference(key, want, live))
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

// consequences explains, for each key, the effect of a live value that differs from the configured value. The field
// "lower" applies if the live value is lower, and the field "other" applies in all other cases.
var consequences = map[string]struct{ lower, other string }{
	KeyPartitions: {
		"Fewer consumers can share the records, and keys map to other partitions.",
		"Keys map to other partitions. Kafka cannot remove partitions, so set partitions to the live number.",
	},
	KeyReplicationFactor: {
		"Fewer failed brokers can lose records. Reassign the partitions, or set replication_factor to the live number.",
		"No record is at risk. If no reassignment is running, set replication_factor to the live number.",
	},
	CleanupPolicy: {
		other: "Compaction keeps only the last record of each key, read or not, and refuses records without one.",
	},
	RetentionMs: {
		"Kafka deletes records earlier, even if they are unread or wait for a retry.",
		"Kafka keeps records longer.",
	},
	RetentionBytes: {other: "Kafka deletes the oldest records of a full partition, even if they are unread."},
	MaxMessageBytes: {
		"Kafka refuses large records, so their publishers fail, or their retries and dead letters are stuck.",
		"Kafka accepts larger records, which may not fit into the topic's other queues.",
	},
	"min.insync.replicas": {
		"Kafka confirms a record that fewer brokers have, so one failure can lose it.",
		"Kafka refuses writes after fewer broker failures.",
	},
	UncleanElection: {other: "If it is true, a replica that lacks confirmed records can become the leader."},
}

// Difference describes a live value that differs from the configured value.
func Difference(key, want, live string) topology.Difference {
	c := consequences[key]
	if Limit(live) >= Limit(want) {
		c.lower = ""
	}
	return topology.Difference{
		Key: key, Want: want, Live: live, Meaning: topology.ChangesBehaviour,
		Explanation: cmp.Or(c.lower, c.other, "Kafka uses the live value."),
	}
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

// Deletes reports whether the retention limits of topic configs apply. They do not under compaction alone.
func Deletes(configs map[string]string) bool {
	return !Compacts(configs) || strings.Contains(configs[CleanupPolicy], "delete")
}

// Losses lists the configs by which a Kafka topic deletes unread records, other than by their age.
func Losses(configs map[string]string) (diffs []topology.Difference) {
	if Compacts(configs) {
		diffs = append(diffs, Difference(CleanupPolicy, "delete", configs[CleanupPolicy]))
	}
	if Deletes(configs) && Limit(configs[RetentionBytes]) < math.MaxInt64 {
		diffs = append(diffs, Difference(RetentionBytes, "-1", configs[RetentionBytes]))
	}
	return diffs
}

// TooSmall reports whether a Kafka topic that receives copies of failed records has a lower max.message.bytes than
// the work topic.
func TooSmall(targetConfigs, workConfigs map[string]string) (topology.Difference, bool) {
	want, live := workConfigs[MaxMessageBytes], targetConfigs[MaxMessageBytes]
	return Difference(MaxMessageBytes, want, live), want != "" && Limit(live) < Limit(want)
}
