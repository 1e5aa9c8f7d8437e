package rmqtopology

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// SettingsVia says whether a queue gets its settings from arguments or from a policy, if both can set them.
type SettingsVia string

// The values of SettingsVia.
const (
	// ViaArguments declares the settings as queue arguments, which cannot be changed later.
	ViaArguments SettingsVia = "arguments"
	// ViaPolicy puts them in the queue's own policy, which can be changed while the queue has messages.
	ViaPolicy SettingsVia = "policy"
)

// SettingsVias lists all values, the default first.
func SettingsVias() []SettingsVia { return []SettingsVia{ViaArguments, ViaPolicy} }

// DefaultSettingsVia returns the default for a work queue with this strategy. broker_delayed uses a policy, because its
// delays are tuned while the topic is in use, and arguments cannot be changed.
func DefaultSettingsVia(strategy topology.Strategy) SettingsVia {
	if strategy == topology.BrokerDelayed {
		return ViaPolicy
	}
	return ViaArguments
}

// A queue's own policy is a policy that the provider writes for that queue alone. Its name prefix shows operators
// that redeliver manages it. Its priority outranks policies for many queues, whose priorities are usually small.
const (
	ownPolicyPrefix   = "redeliver:"
	ownPolicyPriority = 1000
)

// The keys that [Policy.Canonical] uses for a policy's properties, as opposed to its settings.
const (
	policyName     = "name"
	policyPattern  = "pattern"
	policyApplyTo  = "apply-to"
	policyPriority = "priority"
)

// OwnPolicyName names a queue's own policy, which matches only that queue.
func OwnPolicyName(queue string) string { return ownPolicyPrefix + queue }

// policyCanSet reports whether a policy can replace an argument on a queue of this type. No version check is needed:
// every version that supports an argument also accepts it in a policy (measured on 3.10, 4.0 and 4.3). A version
// refuses a policy with a setting that it lacks: consumer-timeout on 3.10, and delayed-retry-* before 4.3.
func policyCanSet(key string, kind topology.QueueType) bool {
	row := knownSettings[key]
	return row.precedence != policyIsIrrelevant && !slices.Contains(row.voidsPolicyOn, kind)
}

// ViaPolicy returns the objects with [Queue.ViaPolicy] applied to every queue.
func (o Objects) ViaPolicy() Objects {
	queues := make([]Queue, len(o.Queues))
	for i, q := range o.Queues {
		queues[i] = q.ViaPolicy()
	}
	o.Queues = queues
	return o
}

// ViaPolicy returns the queue with its settings moved into a policy that matches only this queue. Settings that a
// policy cannot set stay arguments. If no setting can move, the queue gets no policy.
func (q Queue) ViaPolicy() Queue {
	return q.withOwnPolicy(func(key string) bool { return policyCanSet(key, q.Type) })
}

// withOwnPolicy returns the queue with the chosen settings in its own policy, and the others in its arguments.
func (q Queue) withOwnPolicy(isInPolicy func(key string) bool) Queue {
	all := q.Settings()
	definition := topology.Arguments{}
	q.Arguments, q.Policy = topology.Arguments{}, nil
	for key, value := range all {
		if isInPolicy(key) {
			definition[strings.TrimPrefix(key, "x-")] = value
		} else {
			q.Arguments[key] = value
		}
	}
	if len(definition) > 0 {
		q.Policy = &Policy{
			Name: OwnPolicyName(q.Name), Pattern: exactPattern([]string{q.Name}), ApplyTo: "queues",
			Priority: ownPolicyPriority, Definition: definition,
		}
	}
	return q
}

// Settings returns the queue's arguments together with the settings of its own policy, by argument name.
func (q Queue) Settings() topology.Arguments {
	if q.Policy == nil {
		return q.Arguments
	}
	return q.Policy.MergeWithArguments(q.Arguments)
}

// MergeWithArguments merges the policy's settings with arguments, by argument name. An argument wins if both have the
// key.
func (p Policy) MergeWithArguments(arguments topology.Arguments) topology.Arguments {
	out := make(topology.Arguments, len(arguments)+len(p.Definition))
	for key, value := range p.Definition {
		out["x-"+key] = value
	}
	maps.Copy(out, arguments)
	return out
}

// owner returns the queue's name if p is a queue's own policy, and otherwise "".
func (p Policy) owner() string {
	queue, hasPrefix := strings.CutPrefix(p.Name, ownPolicyPrefix)
	if !hasPrefix || p.Operator || p.Pattern != exactPattern([]string{queue}) {
		return ""
	}
	return queue
}

// OwnPolicy finds a queue's own policy by name, even if it was edited. It returns nil if there is none.
func OwnPolicy(queue string, policies []Policy) *Policy {
	name := OwnPolicyName(queue)
	for i := range policies {
		if policies[i].Name == name && !policies[i].Operator {
			return &policies[i]
		}
	}
	return nil
}

// OwnPolicies are the queues' own policies among those of a vhost, by queue.
func OwnPolicies(policies []Policy) map[string]Policy {
	out := map[string]Policy{}
	for _, p := range policies {
		if queue := p.owner(); queue != "" {
			out[queue] = p
		}
	}
	return out
}

// OtherPolicies returns the policies that match the queue or may match it, highest priority first. It omits operator
// policies and the queue's own policy. livePolicy names the policy that the broker reports, or is "".
func (q Queue) OtherPolicies(policies []Policy, livePolicy string) []Policy {
	var out []Policy
	for _, p := range policies {
		if p.Operator || p.Name == OwnPolicyName(q.Name) {
			continue
		}
		if matches, known := p.matches(q); matches || !known || livePolicy != "" && p.Name == livePolicy {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(a, b Policy) int { return b.Priority - a.Priority })
	return out
}

// Merge copies the settings of others[0] into the queue's own policy, because only one policy applies to a queue.
// It also raises the priority above all others. The computed settings win, and conflicts lists the settings that
// contradict others[0].
func (q Queue) Merge(others []Policy) (merged Queue, conflicts []topology.Difference, err error) {
	if q.Policy == nil || len(others) == 0 {
		return q, nil, nil
	}
	other := others[0]
	if other.MayMatch(q) {
		return q, nil, fmt.Errorf("%s may match queue %q, but its pattern %q cannot be evaluated, so it cannot be merged; "+
			"remove Erlang-only syntax from the pattern", other, q.Name, other.Pattern)
	}
	if len(others) > 1 && others[1].Priority == other.Priority && topology.CanonicalJSON(others[1].Definition) != topology.CanonicalJSON(other.Definition) {
		return q, nil, fmt.Errorf("%s and %s match queue %q with the same priority %d, so it is undefined which one applies; "+
			"give them different priorities",
			other, others[1], q.Name, other.Priority)
	}
	ownPolicy := *q.Policy
	ownPolicy.Definition = other.Definition.Clone()
	ownPolicy.version = other.version
	maps.Copy(ownPolicy.Definition, q.Policy.Definition)
	ownPolicy.Priority = max(ownPolicy.Priority, other.Priority+1)
	for _, d := range DiffArguments(q.Policy.MergeWithArguments(nil), other.MergeWithArguments(nil)) {
		isStricter := knownSettings[d.Key].generousFrom > 0 &&
			isLower(ownPolicy.Definition[PolicyKey(d.Key)], other.Definition[PolicyKey(d.Key)])
		if d.Want != "" && d.Live != "" && !isStricter {
			d.Key = strings.TrimPrefix(d.Key, "x-")
			conflicts = append(conflicts, d)
		}
	}
	q.Policy = &ownPolicy
	return q, conflicts, nil
}

// Canonical returns the policy as a map of [topology.CanonicalJSON] values. The keys are name, pattern, apply-to,
// priority, and the names of the settings, which never collide with those four.
func (p Policy) Canonical() map[string]string {
	out := p.Definition.Canonical()
	out[policyName], out[policyPattern] = topology.CanonicalJSON(p.Name), topology.CanonicalJSON(p.Pattern)
	out[policyApplyTo], out[policyPriority] = topology.CanonicalJSON(p.ApplyTo), topology.CanonicalJSON(int64(p.Priority))
	return out
}

// ParsePolicy is the inverse of [Policy.Canonical]. An empty map gives the zero policy.
func ParsePolicy(canonical map[string]string) (Policy, error) {
	all, err := topology.ParseCanonical(canonical)
	if err != nil || len(all) == 0 {
		return Policy{}, err
	}
	p := Policy{Definition: all}
	p.Name, _ = all[policyName].(string)
	p.Pattern, _ = all[policyPattern].(string)
	p.ApplyTo, _ = all[policyApplyTo].(string)
	priority, _ := all[policyPriority].(int64)
	p.Priority = int(priority)
	for _, key := range []string{policyName, policyPattern, policyApplyTo, policyPriority} {
		delete(all, key)
	}
	return p, nil
}

// DiffPolicy compares a queue's own policy with the live policy, which is in the form of [Policy.Canonical]. It returns
// the differences, sorted by key. Nil on either side means no policy.
func DiffPolicy(want *Policy, live map[string]string) []topology.Difference {
	return Queue{Policy: want}.DiffPolicy(live)
}

// DiffPolicy is the function [DiffPolicy] for the queue's own policy, with effects that consider the queue and
// the operator policies among others.
func (q Queue) DiffPolicy(live map[string]string, others ...Policy) []topology.Difference {
	want := q.Policy
	wanted := map[string]string{}
	if want != nil {
		wanted = want.Canonical()
	}

	// A queue's own policy has all settings that a policy can set.
	livePolicy, _ := ParsePolicy(live)
	liveQueue := q
	liveQueue.Policy = &livePolicy
	s := situation{role: q.Role, kind: q.Type, settings: liveQueue.EffectiveSettings(others, "")}
	s.isOnlyPolicy = q.Name == ""
	s.isComplete = want != nil && !s.isOnlyPolicy
	if want != nil {
		s.version = want.version
	}

	var out []topology.Difference
	for _, key := range unionOfKeys(wanted, live) {
		d := topology.Difference{Key: key, Want: wanted[key], Live: live[key], Meaning: topology.ChangesBehaviour}
		if d.Want == d.Live {
			continue
		}
		switch key {
		case policyName, policyPattern, policyApplyTo, policyPriority:
			if d.Want == "" || d.Live == "" {
				// The whole policy is missing or unexpected. Skip its properties, because the differences in its
				// settings already explain the effect.
				continue
			}
			d.Explanation = propertyMeaning[key]
		default:
			d.Key = "x-" + key
			d = s.explain(d)
			d.Key = key
		}
		out = append(out, d)
	}
	return out
}

// DelayChanges reports whether a policy's differences include a changed message-ttl.
func DelayChanges(differences []topology.Difference) bool {
	return slices.ContainsFunc(differences, func(d topology.Difference) bool { return "x-"+d.Key == ArgMessageTTL && d.Want != "" && d.Live != "" })
}

var propertyMeaning = map[string]string{
	policyName:     "It is another policy.",
	policyPattern:  "The policy may match other queues, or miss a queue, which then lacks its settings.",
	policyApplyTo:  "The policy may apply to other kinds of objects, or miss a queue, which then lacks its settings.",
	policyPriority: "Another policy that matches the queue may apply instead.",
}

// PolicyKey is the name that a queue argument has in a policy.
func PolicyKey(argument string) string { return strings.TrimPrefix(argument, "x-") }
