package rmqtopology

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// ExchangeProperties are the settings of an exchange, other than its arguments.
type ExchangeProperties struct {
	Type                          string
	Durable, AutoDelete, Internal bool
}

// Properties returns the properties of a convention's exchange.
func (e Exchange) Properties() ExchangeProperties {
	return ExchangeProperties{Type: e.Type, Durable: true}
}

// FindInState reads the exchange from a state's attribute exchanges. An element there is a name, followed by any
// differences: "orders-retry (fanout, internal)".
func (e Exchange) FindInState(exchanges []string) (live ExchangeProperties, found bool) {
	live = e.Properties()
	for _, text := range exchanges {
		if text == e.Name {
			return live, true
		}

		differences, differs := strings.CutPrefix(text, e.Name+" (")
		if !differs || strings.HasPrefix(differences, "not bound") {
			continue
		}
		for word := range strings.SplitSeq(strings.TrimSuffix(differences, ")"), ", ") {
			switch word {
			case "transient":
				live.Durable = false
			case "auto-delete":
				live.AutoDelete = true
			case "internal":
				live.Internal = true
			default:
				live.Type = word
			}
		}
		return live, true
	}
	return live, false
}

// DiffExchange returns the properties in which a live exchange differs, with their effect.
func DiffExchange(want, live ExchangeProperties) (diffs []topology.Difference) {
	add := func(key, want, live, effect string) {
		if want != live {
			diffs = append(diffs, topology.Difference{
				Key: key, Want: want, Live: live, Meaning: topology.ChangesBehaviour, Explanation: effect,
			})
		}
	}
	addFlag := func(key string, want, live bool, ifTrue, ifFalse string) {
		effect := ifFalse
		if live {
			effect = ifTrue
		}
		add(key, topology.CanonicalJSON(want), topology.CanonicalJSON(live), effect)
	}

	add("type", topology.CanonicalJSON(want.Type), topology.CanonicalJSON(live.Type), exchangeTypeEffect(live.Type))
	addFlag(KeyDurable, want.Durable, live.Durable,
		"The exchange survives a restart of the broker.",
		"Before RabbitMQ 4.3, the exchange and its bindings do not survive a restart of the broker.")
	addFlag(KeyAutoDelete, want.AutoDelete, live.AutoDelete,
		"RabbitMQ deletes the exchange with its last binding.",
		"The exchange stays after its last binding is removed.")
	addFlag("internal", want.Internal, live.Internal,
		"Clients cannot publish to the exchange.",
		"Clients can publish to the exchange.")
	return diffs
}

func exchangeTypeEffect(kind string) string {
	switch kind {
	case "fanout":
		return "A fanout exchange ignores routing keys, and copies each message to every bound queue."
	case "headers":
		return "A headers exchange ignores routing keys, and copies each message along every binding without arguments."
	case "topic":
		return "A topic exchange routes by key, with * and # as wildcards, and drops a message that matches no binding."
	case "direct":
		return "A direct exchange has no wildcards, and drops a message unless a binding has exactly its key."
	case ExchangeConsistentHash:
		return "The exchange gives each message to one bound queue, which it chooses by a hash."
	default:
		return fmt.Sprintf("The exchange routes by the rules of the plugin %q.", kind)
	}
}

// DiffExchangeArguments is [DiffArguments] for an exchange.
func DiffExchangeArguments(want, live topology.Arguments) []topology.Difference {
	diffs := DiffArguments(want, live)
	for i, d := range diffs {
		switch {
		case d.Key != ArgAlternateExchange:
			diffs[i] = d.Explained(unknownEffect)
		case d.Live == "":
			diffs[i] = d.Explained("The exchange drops unroutable messages, " +
				"unless a policy sets an alternate exchange.")
			diffs[i].Loss = topology.LossPossible
		default:
			diffs[i] = d.Explained("Unroutable messages go to {live}.", "{live}", showExchange(d.Live))
		}
	}
	return diffs
}
