package kafkatopology

import (
	"fmt"
	"math"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The audit rules of Kafka.
const (
	RuleCompacted       topology.AuditRule = "kafka-compacted"
	RuleExpires         topology.AuditRule = "kafka-dlq-expires"
	RuleSizeLimit       topology.AuditRule = "kafka-size-limit"
	RuleShortRetention  topology.AuditRule = "kafka-retention-below-delay"
	RuleMessageSize     topology.AuditRule = "kafka-message-size"
	RuleOneReplica      topology.AuditRule = "kafka-one-replica"
	RuleMinInSync       topology.AuditRule = "kafka-min-insync-replicas"
	RuleUncleanElection topology.AuditRule = "kafka-unclean-election"
	RuleBacklogExpires  topology.AuditRule = "kafka-backlog-expires"
	RuleUnreadDeleted   topology.AuditRule = "kafka-unread-deleted"
	RuleGroupSkips      topology.AuditRule = "kafka-group-skips"
)

// AuditRules lists the audit rules of Kafka.
func AuditRules() []topology.AuditRule {
	return []topology.AuditRule{
		RuleCompacted, RuleExpires, RuleSizeLimit, RuleShortRetention, RuleMessageSize, RuleOneReplica, RuleMinInSync,
		RuleUncleanElection, RuleBacklogExpires, RuleUnreadDeleted, RuleGroupSkips,
	}
}

// MinInSync is the topic config that says how many replicas must have a confirmed record.
const MinInSync = "min.insync.replicas"

// GroupObject names a group of a Kafka topic in a finding.
func GroupObject(topic, group string) string { return topic + "/" + group }

type findings struct {
	object string
	list   []topology.Finding
}

func (f *findings) add(applies bool, rule topology.AuditRule, severity topology.Severity, consequence, fix string) {
	if applies {
		f.list = append(f.list,
			topology.Finding{Rule: rule, Severity: severity, Object: f.object, Consequence: consequence, Fix: fix})
	}
}

// Use is what a Kafka topic is for. It is the zero value if no group reads the topic and its name says nothing.
type Use struct {
	Role topology.Role
	// Source is the work topic whose copies it receives, if that is known. A replay topic has the work queue's role and a
	// source.
	Source Topic
	// Delay is that of a hold queue, if it is known.
	Delay time.Duration
}

// AuditTopic reports the settings by which a Kafka topic on a cluster of so many brokers loses records.
func AuditTopic(t Topic, use Use, brokers int) []topology.Finding {
	f, subject := findings{object: t.Name}, fmt.Sprintf("Kafka topic %q", t.Name)
	f.add(t.ReplicationFactor == 1 && brokers > 1, RuleOneReplica, topology.SeverityWarning,
		fmt.Sprintf("%s has one replica on a cluster of %d brokers, so one failed disk loses its records.",
			subject, brokers),
		"Reassign its partitions to more replicas.")
	f.add(t.ReplicationFactor > 1 && t.Configs[MinInSync] == "1", RuleMinInSync, topology.SeverityWarning,
		subject+" can confirm a record that only one broker has.", "Use three replicas, and set "+MinInSync+" to 2.")
	f.add(t.Configs[UncleanElection] == "true", RuleUncleanElection, topology.SeverityWarning,
		subject+" can elect a leader that lacks confirmed records.", "Set "+UncleanElection+" to false.")
	if use.Role == "" {
		return f.list
	}
	copies, retention := use.Role != topology.RoleWork || use.Source.Name != "", RetentionOf(t.Configs)
	f.add(Deletes(t.Configs) && Limit(t.Configs[RetentionBytes]) < math.MaxInt64, RuleSizeLimit, topology.SeverityWarning,
		fmt.Sprintf("%s deletes the oldest records of a partition at %s bytes, even if they are unread.", subject,
			t.Configs[RetentionBytes]), "Set "+RetentionBytes+" to -1.")
	f.add(copies && Compacts(t.Configs), RuleCompacted, topology.SeverityError,
		subject+" holds failed records, but keeps only the last one of each key and refuses those without a key.",
		"Set "+CleanupPolicy+" to delete.")
	f.add(copies && use.Role != topology.RoleHold && retention > 0, RuleExpires, topology.SeverityWarning,
		fmt.Sprintf("%s deletes failed records after %s, even if they are unread.", subject,
			topology.FormatDuration(retention)),
		"Set "+RetentionMs+" to -1, or alert on its depth well within that time.")
	f.add(retention > 0 && use.Delay > topology.WaitsUntil(retention), RuleShortRetention, topology.SeverityError,
		fmt.Sprintf("%s deletes records after %s, but a retry waits there for %s.", subject,
			topology.FormatDuration(retention), topology.FormatDuration(use.Delay)),
		"Raise "+RetentionMs+" to the delay plus the longest outage of its consumers.")
	size, small := TooSmall(t.Configs, use.Source.Configs)
	f.add(small, RuleMessageSize, topology.SeverityError,
		fmt.Sprintf("%s refuses copies of large records from %q, because it accepts %s bytes and not %s.", subject,
			use.Source.Name, size.Live, size.Want),
		fmt.Sprintf("Set %s to %s plus %d for headers.", MaxMessageBytes, size.Want, HeaderBytes))
	return f.list
}

// ExpiringAge is the age at which a record has used four fifths of the time between its delay and its retention. It is
// 0 without a retention.
func ExpiringAge(retention, delay time.Duration) time.Duration {
	return retention - max(0, retention-delay)/5
}

// AuditBacklog reports a group with so many unsettled records that have reached [ExpiringAge].
func AuditBacklog(t Topic, group string, expiring int64) []topology.Finding {
	f := findings{object: GroupObject(t.Name, group)}
	f.add(expiring > 0, RuleBacklogExpires, topology.SeverityWarning,
		fmt.Sprintf("Group %q has not handled up to %d records of Kafka topic %q that are near or past its "+
			"retention of %s.", group, expiring, t.Name, topology.FormatDuration(RetentionOf(t.Configs))),
		"Raise "+RetentionMs+" until its consumers have caught up, or delete the group if it is unused.")
	return f.list
}

// Missed is what a group's commits say about records that it never gets.
type Missed struct {
	// Deleted counts the unsettled offsets before the start of their partitions.
	Deleted int64
	// PastEnd says that a commit is beyond the end of its partition.
	PastEnd bool
}

// AuditGroup reports the records that a group has missed, or is going to.
func AuditGroup(topic, group string, m Missed) []topology.Finding {
	f := findings{object: GroupObject(topic, group)}
	f.add(m.Deleted > 0, RuleUnreadDeleted, topology.SeverityError,
		fmt.Sprintf("Kafka deleted up to %d records of topic %q before group %q handled them.", m.Deleted, topic, group),
		"Publish them again, and raise the topic's retention.")
	f.add(m.PastEnd, RuleGroupSkips, topology.SeverityError,
		fmt.Sprintf("Group %q has committed past the end of Kafka topic %q, so it can skip new records.", group, topic),
		"Stop its consumers, and reset its offsets to the earliest.")
	return f.list
}
