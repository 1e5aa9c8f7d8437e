package judge

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Source judges the exchange of one of a topic's bindings, if the topic does not own that exchange.
func Source(version string, b rmqtopology.Binding, live rmqtopology.ExchangeProperties) (hazards []topology.Finding) {
	if !live.Durable {
		hazards = TransientExchange(version, b.Source)
	}
	return append(hazards, Wildcard(b, live.Type)...)
}

// Wildcard judges a binding whose key may be a pattern, given the type of its exchange.
func Wildcard(b rmqtopology.Binding, exchangeType string) []topology.Finding {
	words := rmqtopology.SplitWords(b.RoutingKey)
	isPattern := slices.Contains(words, "*") || slices.Contains(words, "#")
	if exchangeType != "direct" || !isPattern {
		return nil
	}

	return []topology.Finding{{
		Rule:  RuleWildcard,
		Key:   b.Source,
		Title: fmt.Sprintf("Exchange %q has no wildcards", b.Source),
		Loss:  topology.LossPossible, Object: b.Destination, Related: []string{b.RoutingKey},
		Effect: fmt.Sprintf("Messages that match the key %q as a pattern do not reach %q.", b.RoutingKey, b.Destination),
		Cause:  fmt.Sprintf("Exchange %q is direct, so a binding routes only that exact key.", b.Source),
		Fix:    "Recreate the exchange with the type topic, or bind each key.",
	}}
}

// TransientExchange judges an exchange that is not durable, and to which a topic is bound.
func TransientExchange(version, name string) []topology.Finding {
	risk, found := rmqtopology.TransientExchangeRisk(version, name)
	if !found {
		return nil
	}

	risk.Title = fmt.Sprintf("Exchange %q is not durable", name)
	risk.Rule, risk.Key = RuleTransient, name
	return []topology.Finding{risk}
}
