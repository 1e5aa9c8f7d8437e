package redistopology

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// DriftRules lists how each change outside Terraform is shown.
func DriftRules() []drift.Rule {
	rules := []drift.Rule{
		newRule(drift.KindManaged, "A topic's stream is deleted or renamed", DeletedStreamEffect(topology.RoleWork)),
		newRule(drift.KindManaged, "A dead-letter or parked stream is deleted or renamed",
			DeletedStreamEffect(topology.RoleDeadLetter)),
		newRule(drift.KindManaged, "A group is deleted", DeletedGroupEffect),
		newRule(drift.KindManaged, "A stream gets an expiry", ExpiryEffect),
		{
			Kind: drift.KindHazard, Name: string(RuleUnusable),
			Change: "A key gets another type, or a stream that is managed elsewhere is deleted",
			Effect: "Its messages are lost, and the queue receives no new ones.",
		},
	}

	for _, name := range slices.Sorted(maps.Keys(hazardKinds)) {
		k := hazardKinds[name]
		rules = append(rules, drift.Rule{
			Kind: drift.KindHazard, Name: string(name), Change: k.change, Effect: k.effect,
		})
	}

	return append(rules,
		newRule(drift.KindTolerated, "Another group reads a stream", "It receives every message too."),
		newRule(drift.KindUnchecked, "A group is moved or recreated within its stream",
			"It skips or repeats messages. Redis does not show whether a skipped entry was handled."),
		newRule(drift.KindUnchecked, "`XDEL`, `XACK`, `XGROUP DELCONSUMER`, or another client reads the topic's group",
			"Those messages are lost to the topic."),
		newRule(drift.KindUnchecked, "A dead-letter or parked queue is trimmed, or a stream is emptied before its "+
			"group's first read", "The messages are lost, as in a purge."),
		newRule(drift.KindUnchecked, "`appendfsync`, `save` and replication",
			"They decide how many messages a failed machine loses."),
		newRule(drift.KindUnchecked, "`maxmemory` without an `allkeys` policy, `min-replicas-to-write` and ACL rules",
			"Redis can refuse writes, and clients see the error."),
	)
}

// HazardRules lists the names that acknowledge hazards.
func HazardRules() (names []string) {
	for _, rule := range DriftRules() {
		if rule.Name != "" {
			names = append(names, rule.Name)
		}
	}
	return names
}

func newRule(kind drift.Kind, change, effect string) drift.Rule {
	return drift.Rule{Kind: kind, Change: change, Effect: effect}
}
