package kafkatopology

import (
	"fmt"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The audit rules of Kafka.
const (
	RuleCompacted       topology.Rule = "kafka-compacted"
	RuleExpires         topology.Rule = "kafka-dlq-expires"
	RuleSizeLimit       topology.Rule = "kafka-size-limit"
	RuleShortRetention  topology.Rule = "kafka-retention-below-delay"
	RuleMessageSize     topology.Rule = "kafka-message-size"
	RuleOneReplica      topology.Rule = "kafka-one-replica"
	RuleMinInSync       topology.Rule = "kafka-min-insync-replicas"
	RuleUncleanElection topology.Rule = "kafka-unclean-election"
	RuleBacklogExpires  topology.Rule = "kafka-backlog-expires"
	RuleUnreadDeleted   topology.Rule = "kafka-unread-deleted"
	RuleGroupSkips      topology.Rule = "kafka-group-skips"
	RuleBrief           topology.Rule = HazardBrief
	RuleRefusing        topology.Rule = HazardRefusing
)

// AuditRules lists the audit rules of Kafka.
func AuditRules() []topology.Rule {
	return []topology.Rule{
		RuleCompacted, RuleExpires, RuleSizeLimit, RuleShortRetention, RuleMessageSize, RuleOneReplica, RuleMinInSync,
		RuleUncleanElection, RuleBacklogExpires, RuleUnreadDeleted, RuleGroupSkips, RuleBrief, RuleRefusing,
	}
}

// MinInSync is the topic config that says how many replicas must have a confirmed record.
const MinInSync = "min.insync.replicas"

// GroupObject names a group of a Kafka topic in a finding.
func GroupObject(topic, group string) string { return topic + "/" + group }

// Use describes the purpose of a Kafka topic. It is the zero value if no group reads the topic and its name implies
// no role.
type Use struct {
	Role topology.Role
	// Source is the work topic whose failed records are republished to this topic, if known. A replay topic, which
	// receives replayed dead letters, has RoleWork as a work topic does, but also has a Source.
	Source Topic
	// Delay is how long a record waits there for its retries, if known.
	Delay time.Duration
	// HasRetries says that a hold, replay, dead-letter or parked topic belongs to the same topic. Only an audit needs
	// this evidence that the records are work.
	HasRetries bool
}

// AuditTopic reports the settings that can make a Kafka topic lose records. The parameter brokers is the size of the
// cluster.
func AuditTopic(t Topic, use Use, brokers int) []topology.Finding {
	f, subject := topology.Findings{Object: t.Name}, fmt.Sprintf("Kafka topic %q", t.Name)
	f.Add(t.ReplicationFactor == 1 && brokers > 1, RuleOneReplica, topology.SeverityWarning,
		fmt.Sprintf("%s has one replica on a cluster of %d brokers, so one failed disk loses its records.",
			subject, brokers),
		"Reassign its partitions to more replicas.")
	f.Add(t.ReplicationFactor > 1 && t.Configs[MinInSync] == "1", RuleMinInSync, topology.SeverityWarning,
		subject+" can confirm a record that only one broker has.", "Use three replicas, and set "+MinInSync+" to 2.")

	findings := f.List
	judgment := Judge(Subject{Topic: t, Use: use})
	for _, risk := range judgment.Risks {
		r := judgment.rules[risk.Difference.Key]
		isReported := slices.ContainsFunc(f.List, func(other topology.Finding) bool { return other.Rule == r.audit })
		if isReported || !r.isAudited(use) {
			continue
		}

		risk.Rule = r.audit
		if r.audit == RuleSizeLimit {
			risk.Severity = topology.SeverityWarning
		}
		findings = append(findings, risk)
	}
	return topology.AuditFindings(t.Name, findings...)
}

// isAudited reports whether an audit applies the rule to a Kafka topic. The limits of a topic that is not a queue are
// its owner's decision.
func (r riskRule) isAudited(use Use) bool {
	switch r.audit {
	case "":
		return false
	case RuleUncleanElection:
		return true
	case RuleBrief, RuleRefusing, RuleMinInSync:
		return use.HasRetries
	default:
		return use.Role != ""
	}
}

// ExpiringAge is the age from which a record counts as about to expire: four fifths of the way from the end of its
// retry delay to its deletion. It is 0 without a retention.
func ExpiringAge(retention, delay time.Duration) time.Duration {
	return retention - max(0, retention-delay)/5
}

// AuditBacklog reports a group whose backlog is about to expire. The parameter expiring is the number of the group's
// unhandled records that have reached [ExpiringAge].
func AuditBacklog(t Topic, group string, expiring int64) []topology.Finding {
	f := topology.Findings{Object: GroupObject(t.Name, group), Related: []string{t.Name, group}}
	f.Add(expiring > 0, RuleBacklogExpires, topology.SeverityWarning,
		fmt.Sprintf("Group %q has not handled up to %d records of Kafka topic %q that are near or past its "+
			"retention of %s.", group, expiring, t.Name, topology.ShowDuration(RetentionOf(t.Configs))),
		"Raise "+RetentionMs+" until its consumers have caught up, or delete the group if it is unused.")
	return f.List
}

// Missed describes the records that a group will never receive, judging by its committed offsets.
type Missed struct {
	// Deleted counts the unhandled offsets before the start of their partitions.
	Deleted int64
	// PastEnd says that a commit is beyond the end of its partition.
	PastEnd bool
}

// AuditGroup reports the records that a group has missed, or is going to.
func AuditGroup(topic, group string, m Missed) []topology.Finding {
	f := topology.Findings{Object: GroupObject(topic, group), Related: []string{topic, group}}
	f.Add(m.Deleted > 0, RuleUnreadDeleted, topology.SeverityError,
		fmt.Sprintf("Kafka deleted up to %d records of topic %q before group %q handled them.", m.Deleted, topic, group),
		"Publish them again, and raise the topic's retention. It counts from each record's timestamp, which a "+
			"publisher may set to an old event time.")
	f.Add(m.PastEnd, RuleGroupSkips, topology.SeverityError,
		fmt.Sprintf("Group %q has committed past the end of Kafka topic %q, so it can skip new records.", group, topic),
		"Stop its consumers, and reset its offsets to the earliest.")
	return f.List
}
