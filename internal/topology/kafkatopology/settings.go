package kafkatopology

import (
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// AgeLimit is the topic config that refuses records with old timestamps, since Kafka 3.6.
const AgeLimit = "message.timestamp.before.max.ms"

// The topic configs that can refuse a record, besides [MaxMessageBytes], [MinInSync] and [AgeLimit].
const (
	timestampType  = "message.timestamp.type"
	timestampAfter = "message.timestamp.after.max.ms"
	// timestampDifference sets both limits before Kafka 4.0.
	timestampDifference  = "message.timestamp.difference.max.ms"
	maxDecompressedBytes = "max.decompressed.message.bytes"
	segmentBytes         = "segment.bytes"
	internalSegmentBytes = "internal.segment.bytes"
)

// setting describes settings of a Kafka topic that have the same effect.
type setting struct {
	keys []string
	// isAlwaysManaged is false if only extra_configs can manage the settings.
	isAlwaysManaged bool
	// effect is true of every value.
	effect string
	// explain, if set, gives the exact effect of a topic's value.
	explain func(t Topic, value string) string
}

var settings = []setting{
	{
		keys: []string{KeyPartitions}, isAlwaysManaged: true,
		effect: "Keys map to other partitions, so a new record can pass an older one of its key.",
	},
	{
		keys: []string{KeyReplicationFactor}, isAlwaysManaged: true,
		effect: "Records are lost if all replicas of their partition fail.",
		explain: func(_ Topic, value string) string {
			return "Each record is stored on " + value + " of the brokers, and is lost if those fail."
		},
	},
	{
		keys: []string{CleanupPolicy}, isAlwaysManaged: true,
		effect: compactionEffect, explain: explainCleanup,
	},
	{
		keys: []string{RetentionMs}, isAlwaysManaged: true,
		effect: "Kafka deletes older records, even if they are unread.", explain: explainRetention,
	},
	{
		keys: []string{RetentionBytes}, isAlwaysManaged: true,
		effect: sizeLimitEffect, explain: explainSizeLimit,
	},
	{
		keys: []string{MaxMessageBytes}, isAlwaysManaged: true,
		effect: "Kafka refuses larger batches. A publish fails, and a failed record is not copied.", explain: explainBatch,
	},
	{
		keys:   []string{segmentBytes, internalSegmentBytes},
		effect: "Kafka refuses a batch that is larger than a segment.",
	},
	{
		keys:   []string{maxDecompressedBytes},
		effect: "Kafka refuses a compressed record that is larger than that when it is unpacked.",
	},
	{
		keys:   []string{MinInSync},
		effect: "Kafka refuses writes while fewer replicas are in sync.", explain: explainMinInSync,
	},
	{
		keys:   []string{UncleanElection},
		effect: "If it is true, a replica that lacks confirmed records can become the leader.", explain: explainElection,
	},
	{
		keys:   []string{timestampType},
		effect: "Retention counts from the publisher's or the broker's timestamp.", explain: explainTimestampType,
	},
	{
		keys:   []string{AgeLimit},
		effect: "Kafka refuses records with older timestamps.", explain: explainTimestampLimit("behind"),
	},
	{
		keys:   []string{timestampAfter},
		effect: "Kafka refuses records with later timestamps.", explain: explainTimestampLimit("ahead of"),
	},
	{
		keys:   []string{timestampDifference},
		effect: "Kafka 3 refuses records with older or later timestamps.", explain: explainTimestampLimit("away from"),
	},
	{
		keys:   []string{"compression.type", "compression.gzip.level", "compression.lz4.level", "compression.zstd.level"},
		effect: "It changes how batches are stored. The size limit also applies to the stored form.",
	},
	{
		keys:   []string{"flush.messages", "flush.ms"},
		effect: "It changes when records reach the disk, which matters only if all replicas lose power.",
	},
	{
		keys: []string{
			"delete.retention.ms", "min.cleanable.dirty.ratio", "min.compaction.lag.ms", "max.compaction.lag.ms",
		},
		effect: "It changes when compaction deletes records, and has no effect without compaction.",
	},
	{
		keys: []string{
			"segment.ms", "segment.jitter.ms", "segment.index.bytes", "index.interval.bytes", "file.delete.delay.ms",
			"preallocate", "message.format.version",
		},
		effect: "It changes only the log's files. No record is deleted before its retention ends.",
	},
	{
		keys: []string{
			"remote.storage.enable", "remote.log.copy.disable", "remote.copy.lag.ms", "remote.copy.lag.bytes",
			"local.retention.ms", "local.retention.bytes",
		},
		effect: "It changes when records move to tiered storage, where consumers can still read them.",
	},
	{
		keys:   []string{"remote.log.delete.on.disable"},
		effect: "It decides whether tiered storage may be turned off, which deletes the records that are stored there.",
	},
	{
		keys:   []string{"leader.replication.throttled.replicas", "follower.replication.throttled.replicas"},
		effect: "It slows only replicas that are catching up.",
	},
	{
		keys:   []string{"message.downconversion.enable"},
		effect: "It affects only consumers that are older than Kafka 0.11.",
	},
	{
		keys:   []string{"errors.deadletterqueue.group.enable"},
		effect: "It decides whether share groups may write their dead letters to the topic.",
	},
}

const (
	compactionEffect = "Compaction keeps only the last record of each key, read or not, and refuses records without one."
	sizeLimitEffect  = "Kafka deletes the oldest records of a full partition, even if they are unread."
	unknownEffect    = "Its effect on records is not known."
)

func settingOf(key string) setting {
	for _, s := range settings {
		if slices.Contains(s.keys, key) {
			return s
		}
	}
	return setting{effect: unknownEffect}
}

// explain says what a setting's value does to the topic's records.
func (t Topic) explain(key, value string) string {
	s := settingOf(key)
	if s.explain == nil {
		return s.effect
	}
	return s.explain(t, value)
}

func explainCleanup(t Topic, _ string) string {
	switch {
	case Compacts(t.Configs):
		return compactionEffect
	case Deletes(t.Configs):
		return "Kafka deletes records when their retention ends."
	}
	return "Kafka deletes no record, whatever the retention."
}

func explainRetention(t Topic, _ string) string {
	retention := RetentionOf(t.Configs)
	if retention == 0 {
		return "Kafka deletes no record because of its age."
	}
	return "Kafka deletes unread records after " + topology.ShowDuration(retention.Truncate(time.Millisecond)) + "."
}

func explainSizeLimit(t Topic, _ string) string {
	if !hasSizeLimit(t.Configs) {
		return "Kafka deletes no record because of a partition's size."
	}
	return sizeLimitEffect
}

func explainBatch(_ Topic, value string) string {
	return "Kafka accepts batches of up to " + value + " bytes, and refuses larger ones."
}

// explainMinInSync describes Kafka 3.7 and later, which never need more replicas than a partition has.
func explainMinInSync(t Topic, value string) string {
	switch needed := Limit(value); {
	case t.ReplicationFactor == 1:
		return "It has no effect on a topic with one replica."
	case needed == 1:
		return "Kafka can confirm a record that only one broker has, so one failure can lose it."
	case needed >= int64(t.ReplicationFactor):
		return "Kafka refuses all writes to a partition while one of its replicas is away."
	}
	return "Kafka refuses writes while fewer than " + value + " replicas are in sync."
}

func explainElection(t Topic, value string) string {
	switch {
	case !strings.EqualFold(value, "true"):
		return "A partition stops until a replica that has all confirmed records is back."
	case t.ReplicationFactor == 1:
		return "Once the topic has a second replica, a replica that lacks confirmed records can become the leader."
	}
	return "A replica that lacks confirmed records can become the leader, and those records are then lost."
}

func (t Topic) stampsRecords() bool { return t.Configs[timestampType] == "LogAppendTime" }

func explainTimestampType(t Topic, _ string) string {
	if t.stampsRecords() {
		return "Kafka replaces each record's timestamp with the time of its arrival."
	}
	return "Retention counts from the publisher's timestamp, so a record with an old one is deleted early."
}

func explainTimestampLimit(direction string) func(Topic, string) string {
	return func(t Topic, value string) string {
		if t.stampsRecords() || Limit(value) > topology.MaxDelay.Milliseconds() {
			return "It refuses no record."
		}

		limit := topology.ShowDuration(time.Duration(Limit(value)) * time.Millisecond)
		return "Kafka refuses a record whose timestamp is more than " + limit + " " + direction + " the broker's clock."
	}
}
