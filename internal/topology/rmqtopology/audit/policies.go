package audit

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Policy keys, which lack the prefix "x-" of arguments.
const (
	keyAlternateExchange  = "alternate-exchange"
	keyDeadLetterExchange = "dead-letter-exchange"
)

// ineffectiveMatches records the objects that a policy matches but has no effect on.
type ineffectiveMatches struct {
	objects objectGroup
	// policy and keys are the policy and the settings that cause the problem for the first object.
	policy rmqtopology.Policy
	keys   []string
}

func (m ineffectiveMatches) with(object string, policy rmqtopology.Policy, keys []string) ineffectiveMatches {
	if m.objects.size == 0 {
		m.policy, m.keys = policy, keys
	}
	m.objects = m.objects.with(object)
	return m
}

// settings joins the keys. They need no quotes, because all are known policy keys.
func (m ineffectiveMatches) settings() string { return strings.Join(m.keys, ", ") }

// checkShadowed finds policies whose settings an object lacks, because RabbitMQ applies only one policy to it. A
// setting that the applied policy or an argument overrides does not count as missing.
func (v *vhost) checkShadowed() {
	shadowedByName := map[string]ineffectiveMatches{}
	compare := func(object string, policies []rmqtopology.Policy, lacks func(key string) bool) {
		for _, p := range policies[min(1, len(policies)):] {
			keys := slices.DeleteFunc(slices.Sorted(maps.Keys(p.Definition)), func(key string) bool {
				return policies[0].Definition[key] != nil || !lacks(key)
			})
			if len(keys) > 0 {
				shadowedByName[p.Name] = shadowedByName[p.Name].with(object, policies[0], keys)
			}
		}
	}
	for _, q := range v.queues {
		if q.isStream() {
			continue
		}

		contenders := q.Topology().Contenders(v.routes.Policies(q.Name), q.Policy, false)
		if len(contenders) < 2 {
			compare(q.String(), v.matchingPolicies(q), q.lacks)
			continue
		}

		// Any of them may lose.
		for _, p := range contenders {
			if rival, keys := q.contested(p, contenders); len(keys) > 0 {
				shadowedByName[p.Name] = shadowedByName[p.Name].with(q.String(), rival, keys)
			}
		}
		outranked := slices.DeleteFunc(v.matchingPolicies(q), func(p rmqtopology.Policy) bool {
			return slices.ContainsFunc(contenders, p.Is)
		})
		compare(q.String(), append(contenders[:1:1], outranked...), q.lacks)
	}
	for _, e := range v.Exchanges {
		policies := slices.DeleteFunc(v.routes.ExchangePolicies(e.Name), func(p rmqtopology.Policy) bool {
			_, known := p.MatchesName(e.Name)
			return !known
		})
		compare(fmt.Sprintf("exchange %q", e.Name), policies, func(key string) bool {
			return key == keyAlternateExchange && e.Arguments[key] == nil
		})
	}
	for _, p := range v.Policies {
		s, found := shadowedByName[p.Name]
		if !found || p.Operator {
			continue
		}

		if s.policy.Priority == p.Priority {
			v.report(RulePolicyShadowed, topology.SeverityWarning, p.Name,
				fmt.Sprintf("Policy %q may or may not set %s on %s, because only one policy applies and %s has the same "+
					"priority.", p.Name, s.settings(), s.objects, s.policy),
				"Give the policy that should apply a higher priority, or narrow one of the patterns.")
			continue
		}
		v.report(RulePolicyShadowed, topology.SeverityWarning, p.Name,
			fmt.Sprintf("Policy %q does not set %s on %s, because only one policy applies and %s has a higher priority.",
				p.Name, s.settings(), s.objects, s.policy),
			fmt.Sprintf("Copy these settings into %s, or narrow one of the patterns.", s.policy))
	}
}

// keysForMessages are the policy keys that protect, route or remove messages.
var keysForMessages = []string{
	keyDeadLetterExchange, "dead-letter-routing-key", "dead-letter-strategy", "delivery-limit", "expires", "ha-mode",
	"max-length", "max-length-bytes", "message-ttl", "overflow",
}

// contested returns a tied policy under which the queue's messages would be treated differently than under p, and p's
// keys that make the difference.
func (q *queue) contested(p rmqtopology.Policy, contenders []rmqtopology.Policy) (rmqtopology.Policy, []string) {
	under := func(p rmqtopology.Policy) topology.Arguments {
		return q.Topology().EffectiveSettings([]rmqtopology.Policy{p}, "")
	}

	own := under(p)
	for _, rival := range contenders {
		other := under(rival)
		keys := slices.DeleteFunc(slices.Clone(keysForMessages), func(key string) bool {
			isSame := topology.CanonicalJSON(own["x-"+key]) == topology.CanonicalJSON(other["x-"+key])
			if key == "ha-mode" { // it has no argument
				isSame = p.Definition[key] == rival.Definition[key]
			}
			return p.Definition[key] == nil || isSame
		})

		if len(keys) > 0 {
			return rival, keys
		}
	}
	return rmqtopology.Policy{}, nil
}

// matchingPolicies returns the policies that match a queue, starting with the one that applies.
func (v *vhost) matchingPolicies(q *queue) []rmqtopology.Policy {
	policies := slices.DeleteFunc(q.Topology().OtherPolicies(v.routes.Policies(q.Name), q.Policy),
		func(p rmqtopology.Policy) bool {
			return p.MayMatch(q.Topology())
		})
	if own := rmqtopology.OwnPolicy(q.Name, v.routes.Policies(q.Name)); own != nil {
		policies = append(policies, *own)
	}
	slices.SortStableFunc(policies, func(a, b rmqtopology.Policy) int {
		return cmp.Compare(b.Priority, a.Priority)
	})
	if at := slices.IndexFunc(policies, func(p rmqtopology.Policy) bool { return p.Name == q.Policy }); at > 0 {
		policies[0], policies[at] = policies[at], policies[0]
	}
	return policies
}

// lacks reports whether the queue lacks a policy setting that protects messages or ends their wait.
func (q *queue) lacks(key string) bool {
	switch key {
	case keyDeadLetterExchange:
		// Do not report a dead-letter queue: a higher-priority policy without this key is the usual way to exempt it.
		return !q.hasRoute && !q.isDLQ
	case "dead-letter-routing-key", "dead-letter-strategy":
		return q.hasRoute && q.settings["x-"+key] == nil && q.Arguments[rmqtopology.ArgDeadLetterExchange] == nil
	case "message-ttl", "max-length", "max-length-bytes", "overflow", "delivery-limit":
		return !q.isDLQ && q.settings["x-"+key] == nil
	case "ha-mode":
		return true
	}
	return false
}

// checkNotApplied finds dead-letter policies that RabbitMQ skips as a whole, because the queue's type does not support
// one of their settings.
func (v *vhost) checkNotApplied() {
	skippedByName := map[string]ineffectiveMatches{}
	queuesByName := map[string][]string{}
	for _, q := range v.queues {
		if q.hasRoute || q.isDLQ || q.isStream() {
			continue
		}
		for _, p := range v.routes.Policies(q.Name) {
			if p.Definition[keyDeadLetterExchange] == nil || p.Name == q.Policy {
				continue
			}
			if keys := unsupportedKeys(p, q.Topology()); len(keys) > 0 {
				skippedByName[p.Name] = skippedByName[p.Name].with(fmt.Sprintf("%s %s", q.Type, q), p, keys)
				queuesByName[p.Name] = append(queuesByName[p.Name], q.Name)
			}
		}
	}
	for _, p := range v.Policies {
		if s, found := skippedByName[p.Name]; found && !p.Operator {
			v.report(RulePolicyNotApplied, topology.SeverityError, p.Name,
				fmt.Sprintf("Rejected messages of %s are discarded, because RabbitMQ skips %s for a queue type that does not support %s.", s.objects, p, s.settings()),
				"Write one policy for each queue type, with only the settings that the type supports.")
			v.findings[len(v.findings)-1].Affected = queuesByName[p.Name]
		}
	}
}

// unsupportedKeys returns the keys that keep a policy from applying to a queue that it matches.
func unsupportedKeys(p rmqtopology.Policy, q rmqtopology.Queue) []string {
	applies := func(definition topology.Arguments) bool {
		candidate := p
		candidate.Definition = definition
		return len(q.Policies([]rmqtopology.Policy{candidate}, "")) > 0
	}
	if !applies(nil) {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Definition)), func(key string) bool { return applies(topology.Arguments{key: true}) })
}
