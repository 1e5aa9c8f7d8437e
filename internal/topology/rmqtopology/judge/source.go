package judge

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Source judges the exchange of one of a topic's bindings, if the topic does not own that exchange.
func Source(version string, b rmqtopology.Binding, live rmqtopology.ExchangeProperties) (hazards []drift.Hazard) {
	if !live.Durable {
		hazards = TransientExchange(version, b.Source)
	}

	words := rmqtopology.SplitWords(b.RoutingKey)
	isPattern := slices.Contains(words, "*") || slices.Contains(words, "#")
	if live.Type != "direct" || !isPattern {
		return hazards
	}

	return append(hazards, drift.Hazard{
		Rule:  RuleWildcard,
		Cause: b.Source,
		Title: fmt.Sprintf("Exchange %q has no wildcards", b.Source),
		Effect: fmt.Sprintf("Exchange %q is direct, so the binding %s routes only that exact key. Messages that match "+
			"it as a pattern do not reach the topic.", b.Source, b.Describe()),
		Fix: "Recreate the exchange with the type topic, or bind each key.",
	})
}

// TransientExchange judges an exchange that is not durable, and to which a topic is bound.
func TransientExchange(version, name string) []drift.Hazard {
	risk, found := rmqtopology.TransientExchangeRisk(version, name)
	if !found {
		return nil
	}

	title := fmt.Sprintf("Exchange %q is not durable", name)
	return []drift.Hazard{{Rule: RuleTransient, Cause: name, Title: title, Effect: risk.Consequence, Fix: risk.Fix}}
}
