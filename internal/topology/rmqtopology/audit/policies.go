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

// missed is the objects that a policy matches without effect.
type missed struct {
	objects group
	// by and keys are the policy and the settings that cause the problem for the first object.
	by   rmqtopology.Policy
	keys []string
}

func (m missed) with(object string, by rmqtopology.Policy, keys []string) missed {
	if m.objects.size == 0 {
		m.by, m.keys = by, keys
	}
	m.objects = m.objects.with(object)
	return m
}

// settings lists the keys, which are all known ones and need no quotes.
func (m missed) settings() string { return strings.Join(m.keys, ", ") }

// checkShadowed finds policies whose settings an object lacks, because RabbitMQ applies only one policy to it. A
// setting that the applied policy or an argument overrides does not count as missing.
func (v *vhost) checkShadowed() {
	shadows := map[string]missed{}
	compare := func(object string, matching []rmqtopology.Policy, lacks func(key string) bool) {
		for _, p := range matching[min(1, len(matching)):] {
			keys := slices.DeleteFunc(slices.Sorted(maps.Keys(p.Definition)), func(key string) bool { return matching[0].Definition[key] != nil || !lacks(key) })
			if len(keys) > 0 {
				shadows[p.Name] = shadows[p.Name].with(object, matching[0], keys)
			}
		}
	}
	for _, q := range v.queues {
		if !q.isStream() {
			compare(q.String(), v.matching(q), q.lacks)
		}
	}
	for _, e := range v.Exchanges {
		matching := slices.DeleteFunc(v.routes.ExchangePolicies(e.Name), func(p rmqtopology.Policy) bool {
			_, known := p.MatchesName(e.Name)
			return !known
		})
		compare(fmt.Sprintf("exchange %q", e.Name), matching, func(key string) bool { return key == keyAlternateExchange && e.Arguments[key] == nil })
	}
	for _, p := range v.Policies {
		s, found := shadows[p.Name]
		if !found || p.Operator {
			continue
		}
		reason := "has a higher priority"
		if s.by.Priority == p.Priority {
			reason = "has the same priority and can win"
		}
		v.report(RulePolicyShadowed, topology.SeverityWarning, p.Name,
			fmt.Sprintf("Policy %q does not set %s on %s, because only one policy applies and %s %s.", p.Name, s.settings(), s.objects, s.by, reason),
			fmt.Sprintf("Copy these settings into %s, or narrow one of the patterns.", s.by))
	}
}

// matching returns the policies that match a queue, starting with the one that applies.
func (v *vhost) matching(q *queue) []rmqtopology.Policy {
	matching := slices.DeleteFunc(q.Topology().Others(v.routes.Policies(q.Name), q.Policy), func(p rmqtopology.Policy) bool { return p.MayMatch(q.Topology()) })
	if own := rmqtopology.OwnPolicy(q.Name, v.routes.Policies(q.Name)); own != nil {
		matching = append(matching, *own)
	}
	slices.SortStableFunc(matching, func(a, b rmqtopology.Policy) int { return cmp.Compare(b.Priority, a.Priority) })
	if at := slices.IndexFunc(matching, func(p rmqtopology.Policy) bool { return p.Name == q.Policy }); at > 0 {
		matching[0], matching[at] = matching[at], matching[0]
	}
	return matching
}

// lacks reports whether the queue lacks a policy setting that protects messages or ends their wait.
func (q *queue) lacks(key string) bool {
	switch key {
	case keyDeadLetterExchange:
		return !q.routed && !q.dlq // a policy without it is the usual way to exempt dead-letter queues
	case "dead-letter-routing-key", "dead-letter-strategy":
		return q.routed && q.settings["x-"+key] == nil && q.Arguments[rmqtopology.ArgDeadLetterExchange] == nil
	case "message-ttl", "max-length", "max-length-bytes", "overflow", "delivery-limit":
		return !q.dlq && q.settings["x-"+key] == nil
	case "ha-mode":
		return true
	}
	return false
}

// checkNotApplied finds dead-letter policies that RabbitMQ skips as a whole, because the queue's type does not support
// one of their settings.
func (v *vhost) checkNotApplied() {
	skipped := map[string]missed{}
	for _, q := range v.queues {
		if q.routed || q.dlq || q.isStream() {
			continue
		}
		for _, p := range v.routes.Policies(q.Name) {
			if p.Definition[keyDeadLetterExchange] == nil || p.Name == q.Policy {
				continue
			}
			if keys := unsupported(p, q.Topology()); len(keys) > 0 {
				skipped[p.Name] = skipped[p.Name].with(fmt.Sprintf("%s %s", q.Type, q), p, keys)
			}
		}
	}
	for _, p := range v.Policies {
		if s, found := skipped[p.Name]; found && !p.Operator {
			v.report(RulePolicyNotApplied, topology.SeverityError, p.Name,
				fmt.Sprintf("Rejected messages of %s are discarded, because RabbitMQ skips %s for a queue type that does not support %s.", s.objects, p, s.settings()),
				"Write one policy for each queue type, with only the settings that the type supports.")
		}
	}
}

// unsupported returns the keys that keep a policy from applying to a queue that it matches.
func unsupported(p rmqtopology.Policy, q rmqtopology.Queue) []string {
	applies := func(definition topology.Arguments) bool {
		trial := p
		trial.Definition = definition
		return len(q.Policies([]rmqtopology.Policy{trial}, "")) > 0
	}
	if !applies(nil) {
		return nil
	}
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p.Definition)), func(key string) bool { return applies(topology.Arguments{key: true}) })
}
