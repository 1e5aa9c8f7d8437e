package plansummary

import (
	"cmp"
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// This file describes RabbitMQ's resources that have no queue.

var exchangeProperties = []string{"type", "durable", "auto_delete", "internal"}

var exchangePart = part{
	kind: "exchange", from: append([]string{"name", "arguments"}, exchangeProperties...),
	read: func(v value) objects {
		s := v.get("arguments").settings()
		for _, property := range exchangeProperties {
			s[property] = v.get(property).text
		}
		return objects{v.get("name").text: s}
	},
	diff: diffExchange, isMain: true, isImplied: isNew,
	needsRecreate: func(_ *resource, differences []topology.Difference) bool { return len(differences) > 0 },

	deleted:   missingExchange,
	removed:   always("Its bindings are copied to the new exchange, and publishers need the new name."),
	recreated: recreatedExchange,
	destroyed: missingExchange,
}

func recreatedExchange(r *resource, _ string) topology.Finding {
	if r.planned.get("delete_in_use").isTrue() {
		return topology.Finding{
			Loss:   topology.LossPossible,
			Effect: "RabbitMQ refuses messages for it until it exists again, and drops those that are dead-lettered to it.",
		}
	}
	return topology.Finding{Effect: "The provider refuses this while it is in use."}
}

func diffExchange(_ *resource, _ string, from, to settings) []topology.Difference {
	oldProperties, oldArguments := parseExchange(from)
	newProperties, newArguments := parseExchange(to)

	return slices.Concat(
		rmqtopology.DiffExchange(oldProperties, newProperties),
		rmqtopology.DiffExchangeArguments(oldArguments, newArguments),
	)
}

func parseExchange(s settings) (rmqtopology.ExchangeProperties, topology.Arguments) {
	properties := rmqtopology.ExchangeProperties{
		Type:       s["type"],
		Durable:    s["durable"] == "true",
		AutoDelete: s["auto_delete"] == "true",
		Internal:   s["internal"] == "true",
	}

	canonical := maps.Clone(s)
	for _, property := range exchangeProperties {
		delete(canonical, property)
	}
	arguments, _ := topology.ParseCanonical(canonical) // unreadable arguments are shown without an effect
	return properties, arguments
}

var bindingPart = part{
	kind: "binding", from: []string{"source", "destination", "routing_key"},
	read: func(v value) objects {
		binding := rmqtopology.Binding{
			Source: v.get("source").text, Destination: v.get("destination").text, RoutingKey: v.get("routing_key").text,
		}
		return objects{binding.Describe(): {}}
	},
	isMain: true, isImplied: isNew,

	deleted: func(r *resource, _ string) topology.Finding {
		binding := rmqtopology.Binding{Destination: r.applied.get("destination").text}
		return rmqtopology.Objects{}.MissingBindingEffect(topology.Custom, binding)
	},
	removed:   removedBinding,
	destroyed: removedBinding,
}

var policyPart = part{
	kind: "policy", from: []string{"name", "definition", "pattern", "apply_to", "priority"},
	read: func(v value) objects { return objects{v.get("name").text: policySettings(v)} },
	diff: diffPolicy, isMain: true, isImplied: isNew,

	deleted:   missingPolicy,
	destroyed: missingPolicy,
}

// policySettings returns a policy in the form of [rmqtopology.Policy.Canonical].
func policySettings(v value) settings {
	s := settings{
		"pattern": v.get("pattern").String(), "apply-to": v.get("apply_to").String(),
		"priority": v.get("priority").String(), "name": v.get("name").String(),
	}
	for key, setting := range v.get("definition").fields {
		s[key] = setting.String()
	}
	return s
}

func diffPolicy(_ *resource, _ string, from, to settings) []topology.Difference {
	old, err := rmqtopology.ParsePolicy(from)
	if err != nil {
		return nil
	}
	return rmqtopology.DiffPolicy(&old, to)
}

const policyIsMissing = "Its queues and exchanges lose the settings that only this policy gives them."

func missingPolicy(r *resource, name string) topology.Finding {
	f := topology.Finding{Effect: policyIsMissing}
	for _, d := range diffPolicy(r, name, policySettings(r.applied), nil) {
		change := r.settingChange(d, d.Drift())
		f.Effect = topology.Sentences(f.Effect, change.Effect)
		f.Loss = cmp.Or(f.Loss, change.Loss)
	}
	return f
}

var permissionKinds = []string{"configure", "read", "write"}

var permissionsPart = part{
	kind: "access of user", from: append([]string{"user"}, permissionKinds...),
	read: func(v value) objects {
		s := settings{}
		for _, kind := range permissionKinds {
			s[kind] = v.get(kind).text
		}
		return objects{v.get("user").text: s}
	},
	isMain: true, isImplied: isNew, deleted: lockedOut, destroyed: lockedOut,
}

var (
	userPart = part{
		kind: "user", from: []string{"name"}, read: named, isMain: true, isImplied: isNew,
		deleted: lockedOut, destroyed: lockedOut,
	}
	vhostPart = part{
		kind: "vhost", from: []string{"name"}, read: named, isMain: true, isImplied: isNew,
		deleted: alwaysLoses(topology.LossCertain, "All its queues and messages are lost."), destroyed: deletedBacklog,
	}

	lockedOut = always("Without it, the user's clients can neither publish nor consume.")
)

func named(v value) objects { return objects{v.get("name").text: {}} }

// isNew is true for a resource whose attributes already say what it creates.
func isNew(r *resource) bool { return r.action == actionCreate }
