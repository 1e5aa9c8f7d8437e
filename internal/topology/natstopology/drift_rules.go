package natstopology

import (
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// DriftRules lists how each change outside Terraform is shown.
func DriftRules() []drift.Rule {
	return slices.Concat(deletionRules(), settingRules(), hazardRules(), quietRules())
}

// HazardRules lists the names that acknowledge hazards.
func HazardRules() (names []string) {
	for _, rule := range DriftRules() {
		if rule.Name != "" {
			names = append(names, rule.Name)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func newRule(kind drift.Kind, change, effect string) drift.Rule {
	return drift.Rule{Kind: kind, Change: change, Effect: effect}
}

func newHazardRule(name topology.Rule, change, effect string) drift.Rule {
	return drift.Rule{Kind: drift.KindHazard, Name: string(name), Change: change, Effect: effect}
}

func deletionRules() []drift.Rule {
	return []drift.Rule{
		newRule(drift.KindManaged, "A topic's stream is deleted", DeletedStreamEffect(topology.RoleWork)),
		newRule(drift.KindManaged, "A dead-letter or parked stream is deleted",
			DeletedStreamEffect(topology.RoleDeadLetter)),
		newRule(drift.KindManaged, "A consumer is deleted", DeletedConsumerEffect(RetentionWorkQueue, "").Effect),
		newHazardRule(RuleMissingStream, "A stream that is managed elsewhere is deleted",
			"The same as for a managed stream, but no apply creates it."),
	}
}

// settingRules has a rule for each setting of a queue's own stream and consumer.
func settingRules() (rules []drift.Rule) {
	for _, name := range slices.Sorted(maps.Keys(Stream)) {
		s := Stream[name]
		change := "Stream: `" + name + "`"

		switch {
		case s.kind == kindNote:
		case isHarmless(topology.RoleWork, name):
			rules = append(rules,
				newRule(drift.KindTolerated, change+" on a topic", "Publishes, retries and acks work as before."),
				newHazardRule(RulePermanent, change+" on a dead-letter or parked queue", s.consequence))
		case name == Mirror:
			rules = append(rules,
				newRule(drift.KindManaged, change+", from NATS 2.12", s.consequence+" The apply removes it and keeps "+
					"the stored messages, unless you acknowledge `"+string(RulePermanent)+":"+Mirror+"`."),
				newHazardRule(RulePermanent, change+", before NATS 2.12", s.consequence))
		case name == PersistMode:
			rules = append(rules, newHazardRule(RuleMemoryStorage, change, s.consequence))
		case s.isImmutable && name != Storage:
			rules = append(rules, newHazardRule(RulePermanent, change, s.consequence))
		default:
			rules = append(rules, newRule(drift.KindManaged, change, s.consequence))
		}
	}

	for _, name := range slices.Sorted(maps.Keys(Consumer)) {
		if s := Consumer[name]; s.kind != kindNote && name != DeliverPolicy {
			rules = append(rules, newRule(drift.KindManaged, "Consumer: `"+name+"`", s.consequence))
		}
	}
	return rules
}

func hazardRules() []drift.Rule {
	const (
		foreign  = "A stream that is managed elsewhere: "
		failures = "A dead-letter or parked queue whose configuration is not known: "
	)
	return []drift.Rule{
		newHazardRule(RulePaused, "A consumer is paused", "NATS delivers nothing."),
		newHazardRule(RuleCopies, "`sources` or `republish` between the streams of one topic",
			"Messages are delivered twice, or without end."),
		newHazardRule(RuleConsumerExpires, "Stream: `consumer_limits.inactive_threshold`",
			Consumer[InactiveTimeout].consequence),
		newHazardRule(RuleLimit, "Stream: `consumer_limits.max_ack_pending`", Consumer[MaxAckPending].consequence),
		newHazardRule(RuleFewerReplicas, "A consumer, or a dead-letter or parked queue, has fewer replicas",
			"It stops in an outage that the topic's stream survives."),

		newHazardRule(RuleMemoryStorage, foreign+"`storage`", Stream[Storage].consequence),
		newHazardRule(RuleMaxAge, foreign+"`max_age`", Stream[MaxAge].consequence),
		newHazardRule(RuleDiscardOld, foreign+"a limit with `discard`", Stream[Discard].consequence),
		newHazardRule(RuleSetting, foreign+"`"+strings.Join(blockingSettings, "`, `")+"`", "Publishes fail."),
		newHazardRule(RuleNoSubject, foreign+"`subjects` or `subject_transform` excludes a subject of the topic",
			"The topic receives no messages of that subject."),
		newHazardRule(RuleNoInterest, foreign+"interest retention and no consumer", "The stream drops every message."),
		newHazardRule(RuleClosed, foreign+"an interrupted delete", "Publishes fail."),

		newHazardRule(RuleLimit, failures+"a limit that refuses messages and is not generous",
			"Refused messages stay in their topic, and are redelivered."),
		newHazardRule(RuleMaxDeliver, failures+"`max_deliver`", Consumer[MaxDeliver].consequence),
		newHazardRule(RuleBackOff, failures+"`backoff`", Consumer[BackOff].consequence),
		newHazardRule(RuleAckPolicy, failures+"`ack_policy`", Consumer[AckPolicy].consequence),
		newHazardRule(RuleSetting, failures+"any other managed setting", "The same as on a topic."),
	}
}

func quietRules() []drift.Rule {
	return []drift.Rule{
		newRule(drift.KindTolerated, "Other `sources` or `republish`",
			"The stream receives further messages, or other clients receive copies."),
		newRule(drift.KindTolerated, "Consumer: `max_batch`, `max_waiting`", "Clients need more pull requests."),
		newRule(drift.KindTolerated, "A stream that is managed elsewhere refuses messages at a limit, or allows TTL "+
			"and rollup headers", "Publishers see the refusal, or choose the header."),
		newRule(drift.KindTolerated, "A dead-letter or parked queue whose configuration is not known has a generous "+
			"limit: `max_age` from 4 days; `max_msg_size` from 1 MiB or above the topic's; or a capacity that is "+
			"under 90% used, from 1,000 messages or 1 MiB (100 times that if it deletes)",
			"Failed messages arrive, and there is time to replay them."),

		newRule(drift.KindUnchecked, "A consumer's position and `deliver_policy`",
			"A consumer that is recreated or reset on an `existing_stream` skips or repeats messages."),
		newRule(drift.KindUnchecked, "Messages are purged or deleted, or a stream is recreated with the same settings",
			"The messages are lost."),
		newRule(drift.KindUnchecked, "Other streams' mirrors and sources, and other consumers of an `existing_stream`",
			"They receive copies. An older server can remove a copied message from a work queue."),
		newRule(drift.KindUnchecked, "The `subjects` of an `existing_stream`, if the topic lists none",
			"The topic receives whatever the stream stores."),
		newRule(drift.KindUnchecked, "The account's subject mappings, limits and permissions",
			"They can divert or refuse publishes."),
		newRule(drift.KindUnchecked, "Descriptions, metadata, placement, compression, `max_consumers`, `first_seq`, "+
			"`sample_freq`, direct reads and batch publishes",
			"None. Keep the metadata entries `redeliver.*`, which `verify` and the next apply need."),
	}
}
