package kafkatopology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The rules of further hazards.
const (
	HazardLossy      = "kafka-lossy-config"
	HazardRefusing   = "kafka-refusing-config"
	HazardBrief      = "kafka-brief-retention"
	HazardUnrepaired = "kafka-unrepaired"
)

// A limit that the configuration does not state is its owner's decision, unless it is below one of these.
const (
	// minBacklogTime is the outage of its consumers that a topic should survive.
	minBacklogTime = time.Hour
	// minTimestampSlack covers a wrong clock, and a producer that retries.
	minTimestampSlack = 5 * time.Minute
	minBatchBytes     = 64 << 10
)

// batchOverhead is by how much Kafka's default limit for a batch exceeds its smallest segment.
const batchOverhead = 12

// Subject is a Kafka topic to judge, as it is or as an apply leaves it.
type Subject struct {
	Topic
	Use
	// Configured has the configs that the configuration states, as far as the judge knows them.
	Configured map[string]string
}

// Judgment is the verdict on a Kafka topic's configs.
type Judgment struct {
	// Risks are the configs that delete or refuse records. An error means that the Kafka topic cannot do its job.
	// A limit of a dead-letter, parked or replay queue has an opt-out.
	Risks []topology.Finding
	// Tolerated describes the other configs that were set outside the configuration.
	Tolerated []topology.Finding

	// rules has the rule of each risky config.
	rules map[string]riskRule
}

func (j Judgment) isRisky(key string) bool { return j.rules[key].name != "" }

// riskRule finds one kind of config that deletes or refuses records.
type riskRule struct {
	name string
	// audit is the audit's name for the rule, if it has the rule.
	audit topology.Rule
	keys  []string
	// condition describes applies for the guide.
	condition string
	applies   func(s Subject, value string) bool
	// want returns a value without the risk.
	want func(s Subject) string

	isFault, isOptionalLimit bool
	// isForeignOnly says that a value which the configuration states is no risk.
	isForeignOnly bool
}

func always(value string) func(Subject) string { return func(Subject) string { return value } }

func atLeast(n int64) string { return fmt.Sprint("at least ", n) }

// riskRules has the gravest rule of each config first. Only the first rule that applies to a config counts.
var riskRules = []riskRule{
	{
		name: string(RuleCompacted), audit: RuleCompacted, isFault: true,
		keys: []string{CleanupPolicy}, condition: "compacts a hold, replay, dead-letter or parked queue",
		applies: func(s Subject, _ string) bool { return s.storesCopies() && Compacts(s.Configs) },
		want:    always("delete"),
	},
	{
		name: HazardLossy, isForeignOnly: true,
		keys: []string{CleanupPolicy}, condition: "compacts an `existing` topic",
		applies: func(s Subject, _ string) bool { return Compacts(s.Configs) },
		want:    always("delete"),
	},
	{
		name: string(RuleSizeLimit), audit: RuleSizeLimit, isFault: true,
		keys: []string{RetentionBytes}, condition: "limits a hold queue",
		applies: func(s Subject, _ string) bool { return s.Role == topology.RoleHold && hasSizeLimit(s.Configs) },
		want:    always("-1"),
	},
	{
		name: string(RuleSizeLimit), audit: RuleSizeLimit, isOptionalLimit: true,
		keys: []string{RetentionBytes}, condition: "limits a replay, dead-letter or parked queue",
		applies: func(s Subject, _ string) bool { return s.storesCopies() && hasSizeLimit(s.Configs) },
		want:    always("-1"),
	},
	{
		name: HazardLossy, audit: RuleSizeLimit, isForeignOnly: true,
		keys: []string{RetentionBytes}, condition: "limits an `existing` topic",
		applies: func(s Subject, _ string) bool { return hasSizeLimit(s.Configs) },
		want:    always("-1"),
	},
	{
		name: string(RuleShortRetention), audit: RuleShortRetention, isFault: true,
		keys: []string{RetentionMs}, condition: "ends before a retry is due",
		applies: func(s Subject, _ string) bool {
			return s.expires() && s.Delay > 0 && s.Delay > topology.MaxWaitAge(RetentionOf(s.Configs))
		},
		want: Subject.safeRetention,
	},
	{
		name: string(RuleExpires), audit: RuleExpires, isOptionalLimit: true,
		keys: []string{RetentionMs}, condition: "limits a replay, dead-letter or parked queue",
		applies: func(s Subject, _ string) bool { return s.storesCopies() && s.Role != topology.RoleHold && s.expires() },
		want:    always("-1"),
	},
	{
		name: HazardBrief, audit: RuleBrief, isForeignOnly: true,
		keys: []string{RetentionMs}, condition: "leaves less than an hour to read an `existing` topic or a hold queue",
		applies: func(s Subject, _ string) bool { return s.ExpiresSoon() },
		want:    Subject.safeRetention,
	},
	{
		name: string(RuleMessageSize), audit: RuleMessageSize, isFault: true,
		keys: []string{MaxMessageBytes}, condition: "is lower than the work topic's",
		applies: func(s Subject, _ string) bool { return isTooSmall(s.Configs, s.Source.Configs) },
		want:    func(s Subject) string { return s.Source.Configs[MaxMessageBytes] },
	},
	{
		name: HazardRefusing, isForeignOnly: true,
		keys: []string{MaxMessageBytes}, condition: "is below 64 KiB on an `existing` topic",
		applies: func(s Subject, value string) bool { return !s.storesCopies() && Limit(value) < minBatchBytes },
		want:    always(atLeast(minBatchBytes)),
	},
	{
		name: HazardRefusing, audit: RuleRefusing, isForeignOnly: true,
		keys:      []string{segmentBytes, internalSegmentBytes, maxDecompressedBytes},
		condition: "is below `" + MaxMessageBytes + "`",
		applies: func(s Subject, value string) bool {
			return s.Configs[MaxMessageBytes] != "" && Limit(value) < Limit(s.Configs[MaxMessageBytes])-batchOverhead
		},
		want: func(s Subject) string { return atLeast(Limit(s.Configs[MaxMessageBytes])) },
	},
	{
		name: HazardRefusing, audit: RuleRefusing, isForeignOnly: true,
		keys: []string{AgeLimit, timestampAfter, timestampDifference}, condition: "is below 5 minutes",
		applies: func(s Subject, value string) bool {
			return !s.stampsRecords() && Limit(value) < minTimestampSlack.Milliseconds()
		},
		want: always(atLeast(minTimestampSlack.Milliseconds())),
	},
	{
		name: HazardLossy, audit: RuleUncleanElection,
		keys: []string{UncleanElection}, condition: "is true",
		applies: func(_ Subject, value string) bool { return strings.EqualFold(value, "true") },
		want:    always("false"),
	},
	{
		// An inherited 1 is Kafka's default, and two replicas have no value that is both safe and available.
		name: string(RuleMinInSync), audit: RuleMinInSync, isForeignOnly: true,
		keys: []string{MinInSync}, condition: "needs all of three or more replicas, or is set to 1 on such a topic",
		applies: func(s Subject, value string) bool {
			isLowered := value == "1" && slices.Contains(s.Overrides, MinInSync)
			return s.ReplicationFactor > 2 && (isLowered || Limit(value) >= int64(s.ReplicationFactor))
		},
		want: always("2"),
	},
}

// Judge finds the configs that delete or refuse a Kafka topic's records. Plans, verify and the audit all use it.
func Judge(s Subject) Judgment {
	j := Judgment{rules: map[string]riskRule{}}

	for _, rule := range riskRules {
		for _, key := range rule.keys {
			value, isReported := s.Configs[key]
			if !isReported || j.isRisky(key) || rule.isForeignOnly && s.configures(key) || !rule.applies(s, value) {
				continue
			}
			j.rules[key] = rule
			j.Risks = append(j.Risks, rule.riskOf(s, key))
		}
	}

	for _, key := range s.Overrides {
		if !j.isRisky(key) && !s.configures(key) && !s.isUsual(key) && !s.HasSafeDefault(key) {
			j.Tolerated = append(j.Tolerated, s.describe(key))
		}
	}
	return j
}

func (r riskRule) riskOf(s Subject, key string) topology.Finding {
	want := r.want(s)
	cause := key + "=" + s.Configs[key]

	hazard := s.describe(key)
	hazard.Rule, hazard.Key = topology.Rule(r.name), cause
	hazard.Loss = topology.LossIf(r.name != HazardRefusing && r.audit != RuleMessageSize)
	hazard.Title = fmt.Sprintf("A %s has %s", cmp.Or(s.Role, topology.RoleWork).Text(), cause)
	hazard.Fix = fmt.Sprintf("Set %s to %s on that Kafka topic.", key, want)
	if !s.configures(key) && !slices.Contains(s.Overrides, key) {
		hazard.Title = "Topics inherit " + cause + " from the broker"
	}

	hazard.Difference = s.Difference(key, want, s.Configs[key])
	switch r.audit {
	case RuleShortRetention:
		wait := " A retry waits there for " + topology.ShowDuration(s.Delay.Round(time.Millisecond)) + "."
		hazard.Effect += wait
		hazard.Difference.Explanation += wait
	case RuleMessageSize:
		hazard.Effect += " The work topic accepts " + want + " bytes, so a large record that fails is stuck there."
		hazard.Fix = fmt.Sprintf("Set max_message_bytes = %s on its resource, or %s to %d on the Kafka topic.",
			want, key, Limit(want)+HeaderBytes)
	}

	if r.isFault {
		hazard.Severity = topology.SeverityError
	}
	if r.isOptionalLimit {
		hazard.OptOut = "allow_message_loss"
	}
	return hazard
}

func (s Subject) describe(key string) topology.Finding {
	return topology.Finding{
		Object: s.Name,
		Effect: s.explain(key, s.Configs[key]),
		Cause:  fmt.Sprintf("Topic %q has %s=%s.", s.Name, key, s.Configs[key]),
	}
}

func (s Subject) configures(key string) bool {
	_, isConfigured := s.Configured[key]
	return isConfigured
}

// isUsual reports whether a config that every resource sets is at least as generous as its default.
func (s Subject) isUsual(key string) bool {
	switch key {
	case RetentionMs:
		return !s.expires() || s.backlogTime() >= DefaultRetention
	case MaxMessageBytes:
		return s.storesCopies() || Limit(s.Configs[key]) >= DefaultMaxMessageBytes
	case CleanupPolicy:
		return Deletes(s.Configs)
	}
	return key == RetentionBytes
}

func (s Subject) storesCopies() bool { return s.Role != topology.RoleWork || s.Source.Name != "" }

func (s Subject) expires() bool { return RetentionOf(s.Configs) > 0 }

// ExpiresSoon reports whether the retention leaves too little time to read a record.
func (s Subject) ExpiresSoon() bool { return s.expires() && s.backlogTime() < minBacklogTime }

// backlogTime is how long a record that is due can stay unread.
func (s Subject) backlogTime() time.Duration {
	if s.Role == topology.RoleHold {
		return RetentionOf(s.Configs) - s.Delay
	}
	return RetentionOf(s.Configs)
}

func (s Subject) safeRetention() string { return atLeast((s.Delay + minBacklogTime).Milliseconds()) }

// JudgeGroup returns a note if a work topic's group has no position. That is no hazard, because a deleted group looks
// like a new one whose consumers have not started yet.
func JudgeGroup(t Topic, g Group) (notes []topology.Finding) {
	if !t.HasRecords() || g.Members > 0 || len(g.Commits[t.Name]) > 0 {
		return nil
	}

	return []topology.Finding{{
		Object: t.Name, Related: []string{g.Name},
		Effect: noOffsetsEffect,
		Cause:  fmt.Sprintf("Topic %q has records, and group %q has no offsets there.", t.Name, g.Name),
	}}
}

const noOffsetsEffect = "Consumers start at the first record, and repeat every record that they have handled."
