package rmqtopology

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Policy is a policy or an operator policy of a vhost.
type Policy struct {
	Name string
	// Pattern is the regular expression that the names of its objects match.
	Pattern string
	// ApplyTo is "all", "queues", "exchanges", or since RabbitMQ 3.12 "classic_queues", "quorum_queues" or "streams".
	ApplyTo string
	// Priority decides between policies that match the same queue: the highest applies, alone.
	Priority int
	// Operator policies apply in addition to the policies.
	Operator bool
	// Definition has the policy's settings. Its keys are argument names without "x-".
	Definition topology.Arguments

	matcher Matcher
	// ownerQueue names the queue if this is a queue's own policy, which the provider writes for that queue alone.
	ownerQueue string
	// isForLimits is true for a planned own policy that [Objects.LimitsViaPolicy] has computed.
	isForLimits bool
	// assumesMatch is true if a pattern that cannot be evaluated counts as a match.
	assumesMatch bool
	// version is the version of the policy's broker, or "".
	version string
	// reports is nil unless the broker was asked to which queues it applies the policy.
	reports map[string]Report
}

// On returns the policy as this version of RabbitMQ applies it. An unknown version counts as 4.0 or later.
func (p Policy) On(version string) Policy {
	p.version = version
	return p
}

// isBeforeV4 is true on RabbitMQ 3, which applies some settings differently.
func (p Policy) isBeforeV4() bool { return strings.HasPrefix(p.version, "3.") }

// Matcher finds a pattern in names.
type Matcher interface {
	MatchString(name string) (bool, error)
}

// ReadPattern compiles a pattern of a policy.
type ReadPattern func(pattern string) (Matcher, error)

// goPattern is a pattern that Go's regexp accepts. Matching never fails.
type goPattern struct{ *regexp.Regexp }

func (p goPattern) MatchString(name string) (bool, error) { return p.Regexp.MatchString(name), nil }

// Compiled returns the policy with its pattern compiled, for matching many queues. Erlang accepts patterns that Go does
// not, such as "^(?!amq\.)". The optional function fallback compiles such patterns. If that fails too, it is unknown
// which names the policy matches.
func (p Policy) Compiled(fallback ReadPattern) Policy {
	// Every queue may have its own policy, so such policies are compared by name, without a regexp.
	p.ownerQueue = p.owner()
	if p.ownerQueue != "" {
		return p
	}
	if pattern, err := regexp.Compile(p.Pattern); err == nil {
		p.matcher = goPattern{pattern}
	} else if fallback != nil {
		if pattern, err := fallback(p.Pattern); err == nil {
			p.matcher = pattern
		}
	}
	return p
}

func (p Policy) String() string {
	kind, caveat := "policy", ""
	if p.Operator {
		kind = "operator policy"
	}
	if p.assumesMatch {
		caveat = fmt.Sprintf(" (if its pattern %q matches, which cannot be evaluated)", p.Pattern)
	}
	return fmt.Sprintf("%s %q%s", kind, p.Name, caveat)
}

// supports reports whether the policy can have a setting and still apply to a queue of this type.
func (p Policy) supports(kind topology.QueueType, key string) bool {
	switch {
	case kind == Classic && (key == "x-max-in-memory-length" || key == "x-max-in-memory-bytes"):
		// Measured: the policy applies on 3.10.8, and not on 3.12.13.
		return p.isBeforeV4() && !AtLeast(p.version, "3.12.7")
	case kind == Classic && key == ArgLeaderLocator:
		return !p.isBeforeV4()
	}
	return !slices.Contains(knownSettings[key].voidsPolicyOn, kind)
}

// matches reports whether the policy can apply to the queue. known is false if its pattern cannot be evaluated.
func (p Policy) matches(q Queue) (matches, known bool) {
	// Rule out other queues' own policies first. This check is cheap, and a vhost may have one such policy per queue.
	if p.ownerQueue != "" && p.ownerQueue != q.Name {
		return false, true
	}
	applyToType := string(q.Type) + "_queues"
	if q.Type == "stream" {
		applyToType = "streams"
	}
	switch p.ApplyTo {
	case "all", "queues", "", applyToType:
	default:
		return false, true
	}
	for key := range p.Definition {
		if !p.supports(q.Type, "x-"+key) {
			return false, true
		}
	}
	return p.MatchesName(q.Name)
}

// MatchesName reports whether the policy's pattern matches the name of a queue or an exchange, and whether that is known.
func (p Policy) MatchesName(name string) (matches, known bool) {
	if p.matcher == nil && p.ownerQueue == "" {
		p = p.Compiled(nil)
	}
	switch {
	case p.ownerQueue != "":
		return p.ownerQueue == name, true
	case p.matcher == nil:
		return p.assumesMatch, false
	}
	found, err := p.matcher.MatchString(name)
	return found || err != nil && p.assumesMatch, err == nil
}

// MayMatch reports whether the match is unknown, because only the broker can evaluate the policy's pattern.
func (p Policy) MayMatch(q Queue) bool {
	_, known := p.matches(q)
	return !known
}

// precedenceOf returns a setting's precedence for a queue type, on the policy's broker.
func (p Policy) precedenceOf(key string, kind topology.QueueType) precedence {
	switch {
	case key == ArgOverflow && kind == Classic:
		return argumentApplies
	case key == ArgConsumerTimeout && kind == Classic && AtLeast(p.version, "4.3"):
		return policyIsIrrelevant
	case key == ArgExpires && kind == Quorum && p.isBeforeV4():
		return policyApplies
	}
	return knownSettings[key].precedence
}

// Effect describes how policies change one argument of a queue.
type Effect struct {
	// Key is the argument's name.
	Key string
	// Argument is the value in the queue's arguments or its own policy, and Effective is the value that applies. Both
	// are in the form of [topology.CanonicalJSON], and "" means unset.
	Argument, Effective string
	// Policy is the policy that sets Effective.
	Policy Policy

	// explained is set by [Queue.JudgeEffects], which knows the queue's other settings.
	explained topology.Difference
}

// Effects returns the settings of q that a vhost's policies change, sorted by key. livePolicy names the policy that
// the broker reports for the queue, or is "".
func (q Queue) Effects(policies []Policy, livePolicy string) []Effect {
	type policyValue struct {
		value  any
		policy Policy
	}
	policySettings := map[string]policyValue{}
	if q.Policy != nil { // once it is created, the queue's own policy replaces all but operator policies
		policies = append(slices.DeleteFunc(slices.Clone(policies), func(p Policy) bool { return !p.Operator }), *q.Policy)
		livePolicy = ""
	}
	want := q.Settings()
	for _, p := range q.Policies(policies, livePolicy) { // an operator policy comes last
		for key, value := range p.Definition {
			key = "x-" + key
			// Of a policy and an operator policy, the lower limit applies, but the higher minimum.
			if previous, isSet := policySettings[key]; isSet && knownSettings[key].precedence == lowerApplies &&
				p.isLower(value, previous.value) == (key == ArgDelayedRetryMin) {
				continue
			}
			policySettings[key] = policyValue{value, p}
		}
	}
	var out []Effect
	for _, key := range slices.Sorted(maps.Keys(policySettings)) {
		s := policySettings[key]
		rule := s.policy.precedenceOf(key, q.Type)
		argument, hasArgument := q.Arguments[key]
		switch {
		case rule == policyIsIrrelevant, q.Type == Classic && knownSettings[key].ignoredByClassic != "":
			continue
		case hasArgument && (rule == argumentApplies || rule == lowerApplies && !s.policy.isLower(s.value, argument)):
			continue
		}
		e := Effect{Key: key, Effective: topology.CanonicalJSON(s.value), Policy: s.policy}
		if value, wanted := want[key]; wanted {
			e.Argument = topology.CanonicalJSON(value)
		}
		if e.Argument != e.Effective {
			out = append(out, e)
		}
	}
	return out
}

// EffectiveSettings returns [Queue.Settings] with the [Queue.Effects] of policies. Callers must not change the result.
func (q Queue) EffectiveSettings(policies []Policy, livePolicy string) topology.Arguments {
	return q.settingsWith(q.Effects(policies, livePolicy))
}

func (q Queue) settingsWith(effects []Effect) topology.Arguments {
	settings := q.Settings()
	if len(effects) > 0 {
		settings = settings.Clone()
	}
	for _, e := range effects {
		effective, _ := topology.ParseCanonical(map[string]string{e.Key: e.Effective}) // always valid canonical JSON
		maps.Copy(settings, effective)
	}
	return settings
}

// isLower reports whether a is a stricter limit than b. A negative number means unlimited. Any number is lower than
// a value that is not a number.
func isLower(a, b any) bool {
	x, isNumber := a.(int64)
	y, isNumberToo := b.(int64)
	return isNumber && (!isNumberToo || x >= 0 && (y < 0 || x < y))
}

// isLower is the function isLower on the policy's broker. RabbitMQ 3 has no negative number that means unlimited.
func (p Policy) isLower(a, b any) bool {
	x, isNumber := a.(int64)
	if y, isNumberToo := b.(int64); isNumber && isNumberToo && p.isBeforeV4() {
		return x < y
	}
	return isLower(a, b)
}

// PossibleEffects returns the effects on a queue that does not exist yet. They include the effects of every policy
// whose pattern cannot be evaluated.
func (q Queue) PossibleEffects(policies []Policy) []Effect {
	out := q.Effects(policies, "")
	for _, p := range policies {
		if p.MayMatch(q) {
			p.assumesMatch = true
			out = append(out, q.Effects([]Policy{p}, "")...)
		}
	}
	return out
}

// CheckConsumerTimeout refuses waits in the consumer that do not fit under the consumer timeout that a policy sets.
func (s Spec) CheckConsumerTimeout(effects []Effect) error {
	for _, e := range effects {
		if e.Key != ArgConsumerTimeout {
			continue
		}
		args, err := topology.ParseCanonical(map[string]string{ArgConsumerTimeout: e.Effective})
		if err != nil {
			return err
		}
		workArgs := s.Extra[topology.RoleWork].Clone()
		workArgs[ArgConsumerTimeout] = args[ArgConsumerTimeout]
		s.Extra = map[topology.Role]topology.Arguments{topology.RoleWork: workArgs}

		// The lower value applies, so a higher argument would not help.
		if err := s.validateInPlaceWaits("raise consumer-timeout in that policy"); err != nil {
			return fmt.Errorf("%s sets consumer-timeout to %s ms for queue %q: %w", e.Policy, e.Effective, s.WorkQueueName(), err)
		}
	}
	return nil
}
