package kafkatopology

import (
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// DeletionEffect says what the deletion of a Kafka topic does to messages.
func DeletionEffect(use Use) string {
	const stuck = " stays in its partition, and holds the group's offset back."

	switch {
	case use.Role == topology.RoleHold:
		return "Its waiting retries are lost. Until it exists again, a record that needs this delay" + stuck
	case use.Role == topology.RoleDeadLetter:
		return "Its dead letters are lost. Until it exists again, a record that fails permanently" + stuck
	case use.Role == topology.RoleParked:
		return "Its parked records are lost. Until it exists again, an unreadable record" + stuck
	case use.Source.Name != "":
		return "Its unread replays are lost. Until it exists again, replays fail."
	}
	return "Its records and its groups' offsets are lost. Until it exists again, publishes fail."
}

// HazardRules lists the rules of the hazards that a plan can warn of.
func HazardRules() []string {
	names := []string{HazardUnrepaired}
	for _, rule := range riskRules {
		if !rule.isFault {
			names = append(names, rule.name)
		}
	}

	slices.Sort(names)
	return slices.Compact(names)
}

// DriftRules describes how each change made outside Terraform is shown.
func DriftRules() []drift.Rule {
	return slices.Concat(settingRows(), riskRows(), eventRows())
}

func settingRows() []drift.Rule {
	var rows []drift.Rule
	for _, s := range settings {
		row := drift.Rule{Change: "`" + strings.Join(s.keys, "`, `") + "`", Kind: drift.KindTolerated, Effect: s.effect}
		if s.isAlwaysManaged {
			row.Kind = drift.KindManaged
		}

		hasRisk := slices.ContainsFunc(riskRules, func(r riskRule) bool { return slices.Contains(r.keys, s.keys[0]) })
		if hasRisk && !s.isAlwaysManaged {
			row.Change += ", unless it is a hazard"
		}
		rows = append(rows, row)
	}

	return append(rows,
		drift.Rule{Change: "Any other config", Kind: drift.KindTolerated, Effect: unknownEffect},
		drift.Rule{Change: "A config in `extra_configs`", Kind: drift.KindManaged, Effect: "See that config's row."})
}

func riskRows() []drift.Rule {
	var rows []drift.Rule
	for _, rule := range riskRules {
		for _, key := range rule.keys {
			effect := settingOf(key).effect
			if rule.isFault {
				effect += " `verify` fails, and so does a plan that does not repair it."
			}
			if rule.isOptionalLimit {
				effect += " A plan that keeps the limit needs `allow_message_loss`."
			}

			change := "`" + key + "` " + rule.condition
			rows = append(rows, drift.Rule{Change: change, Kind: drift.KindHazard, Effect: effect, Name: rule.name})
		}
	}
	return rows
}

func eventRows() []drift.Rule {
	deleted := func(noun string, use Use) drift.Rule {
		return drift.Rule{Change: "A " + noun + " is deleted", Kind: drift.KindManaged, Effect: DeletionEffect(use)}
	}
	unchecked := func(change, effect string) drift.Rule {
		return drift.Rule{Change: change, Kind: drift.KindUnchecked, Effect: effect}
	}

	return []drift.Rule{
		deleted("work topic", Use{Role: topology.RoleWork}),
		deleted("replay topic", Use{Role: topology.RoleWork, Source: Topic{Name: "work"}}),
		deleted("hold queue", Use{Role: topology.RoleHold}),
		deleted("dead-letter queue", Use{Role: topology.RoleDeadLetter}),
		deleted("parked queue", Use{Role: topology.RoleParked}),
		{
			Change: "The group of a topic that has records is deleted, or expires",
			Kind:   drift.KindUnchecked,
			Effect: noOffsetsEffect + " It looks like a new group, so `verify` only gives a note.",
		},
		{
			Change: "Partitions or replicas that no apply can restore, a repair that would lose records, or a deleted " +
				"Kafka topic that is managed elsewhere",
			Kind: drift.KindHazard, Name: HazardUnrepaired, Effect: "The change stays, and the plan states its effect.",
		},
		unchecked("A group's offsets are moved, or records are deleted",
			"Records are skipped or repeated. `status` and `audit` report deleted unread records, and offsets past the end."),
		unchecked("The group of a dead-letter or parked queue is deleted", "Replayed and purged records are listed again."),
		unchecked("A Kafka topic is recreated with the same settings", "Its records are lost."),
		unchecked("Partitions are added to an `existing` topic", settingOf(KeyPartitions).effect),
		unchecked("Replicas without `replication_factor`, and an inherited `"+MinInSync+"` of 1",
			"One failed broker can lose records. `audit` reports that."),
		unchecked("ACLs, quotas and group configs", "Clients are refused or slowed."),
	}
}
