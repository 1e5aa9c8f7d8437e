package rmqtopology

import (
	"fmt"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// SettingRules returns the guide's rows for deleted objects, for each known setting and for each policy key. They come
// from the functions that judge a live queue.
func SettingRules() []drift.Rule {
	rules := deletionRules()
	for _, key := range slices.Sorted(maps.Keys(knownSettings)) {
		row := knownSettings[key]
		if row.place != inPolicyOnly {
			rules = append(rules, argumentRule(key, row))
		}
		if row.precedence != policyIsIrrelevant {
			rules = append(rules, policyRules(key, row)...)
		}
	}
	return rules
}

func deletionRules() (rules []drift.Rule) {
	add := func(change, effect string) {
		rules = append(rules, drift.Rule{Change: change, Kind: drift.KindManaged, Effect: effect})
	}

	for _, role := range []topology.Role{
		topology.RoleWork, topology.RoleHold, topology.RoleDeadLetter, topology.RoleParked,
	} {
		add("A "+role.Text()+" is deleted", MissingQueueEffect(topology.Redeliver, role).Effect)
	}
	add("A binding is deleted", Objects{}.MissingBindingEffect(topology.Redeliver, Binding{Destination: "orders"}).Effect)
	add("The topic's own exchange is deleted", MissingExchangeEffect(topology.Redeliver).Effect)
	add("An exchange gets another type or property", "It copies, drops or refuses messages.")
	return rules
}

// generalEffect explains an added setting whose value and queue are unknown.
func generalEffect(key string) string {
	return situation{}.explain(topology.Difference{Key: key, Live: "*value*"}).Explanation
}

func argumentRule(key string, row setting) drift.Rule {
	rule := drift.Rule{Change: "`" + key + "`", Kind: drift.KindManaged, Effect: generalEffect(key)}
	if row.place == inProperties {
		rule.Change += " is changed"
	}
	if row.effect.isHarmless {
		rule.Change += " is added"
		rule.Kind = drift.KindTolerated
	}
	return rule
}

func policyRules(key string, row setting) []drift.Rule {
	rule := drift.Rule{
		Change: fmt.Sprintf("A policy adds `%s`", PolicyKey(key)),
		Kind:   drift.KindTolerated,
		Effect: generalEffect(key),
	}

	work := Queue{Role: topology.RoleWork, Type: Quorum}
	if work.isHarmfulAddition(key, situation{settings: topology.Arguments{ArgDeadLetterExchange: ""}}) {
		rule.Kind = drift.KindHazard
		rule.Name = RulePolicy
	}
	if row.generousFrom == 0 {
		return []drift.Rule{rule}
	}

	return []drift.Rule{rule, {
		Change: fmt.Sprintf("%s of %d or more, at which nothing is dropped", rule.Change, row.generousFrom),
		Kind:   drift.KindTolerated,
		Effect: "A work queue dead-letters messages at the limit, or a full queue rejects them and their sender keeps them.",
	}}
}
