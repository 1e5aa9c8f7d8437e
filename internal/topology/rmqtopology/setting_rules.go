package rmqtopology

import (
	"cmp"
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

// exampleValues are the values with which the guide explains the settings. Other settings have none in their effects.
var exampleValues = map[string]string{
	"x-consumer-timeout":          "1800000",
	"x-dead-letter-exchange":      "archive",
	"x-dead-letter-routing-key":   "failed",
	"x-dead-letter-strategy":      "at-least-once",
	"x-delayed-retry-max":         "60000",
	"x-delayed-retry-min":         "5000",
	"x-delayed-retry-type":        "all",
	"x-delivery-limit":            "5",
	"x-expires":                   "3600000",
	"x-max-length":                "100",
	"x-max-length-bytes":          "1000",
	"x-max-priority":              "5",
	"x-message-ttl":               "60000",
	"x-overflow":                  "reject-publish",
	"x-queue-leader-locator":      "balanced",
	"x-queue-master-locator":      "min-masters",
	"x-queue-mode":                "lazy",
	"x-queue-type":                "quorum",
	"x-queue-version":             "2",
	"x-quorum-initial-group-size": "5",
	"x-quorum-target-group-size":  "5",
	"x-single-active-consumer":    "true",
}

// generalEffect explains an added setting with an example value, for a queue of which nothing else is known.
func generalEffect(key string) string {
	return situation{}.explain(topology.Difference{Key: key, Live: cmp.Or(exampleValues[key], "on")}).Explanation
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

	effect := "A work queue dead-letters messages at the limit, or a full queue rejects them and their sender keeps them."
	if key == ArgMessageTTL {
		effect = "A message that waits that long expires, and the queue dead-letters it."
	}
	return []drift.Rule{rule, {
		Change: fmt.Sprintf("%s of %d or more, at which nothing is dropped", rule.Change, row.generousFrom),
		Kind:   drift.KindTolerated,
		Effect: effect,
	}}
}
