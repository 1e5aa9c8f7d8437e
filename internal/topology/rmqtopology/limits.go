package rmqtopology

import (
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A queue's limits are the settings that its resource has attributes for: length limits, and a TTL or a retention.
// They always live in the queue's own policy, so an edit of them recreates nothing.

const rejectPublish = "reject-publish"

// LimitAttributes returns the attribute of each limit that a queue of this role can have, by argument name.
func LimitAttributes(role topology.Role) map[string]string {
	switch role {
	case topology.RoleWork:
		return map[string]string{
			ArgMaxLength: "max_length", ArgMaxLengthBytes: "max_length_bytes", ArgMessageTTL: "message_ttl",
		}
	case topology.RoleDeadLetter, topology.RoleParked:
		return map[string]string{ArgMaxLength: "max_length", ArgMessageTTL: "retention"}
	default:
		return nil
	}
}

// FormatTTL returns the value of message_ttl or retention for a TTL in milliseconds.
func FormatTTL(milliseconds int64) string {
	return topology.FormatDuration(time.Duration(min(milliseconds, topology.MaxDelay.Milliseconds())) * time.Millisecond)
}

// TTL returns the queue's message TTL under a vhost's policies, in milliseconds, or [Unlimited].
func (q Queue) TTL(policies []Policy) int64 {
	if ttl, isSet := q.EffectiveSettings(policies, "")[ArgMessageTTL].(int64); isSet {
		return ttl
	}
	return Unlimited
}

// PlannedTTL is [Queue.TTL] after an apply has written or deleted the queue's own policy.
func (q Queue) PlannedTTL(policies []Policy) int64 { return q.TTL(q.withoutOwnPolicy(policies)) }

// WithLimits returns the objects with limits among the arguments of each queue. [Objects.LimitsViaPolicy] or
// [Objects.ViaPolicy] then moves them to the queue's own policy.
func (o Objects) WithLimits(c topology.Convention, limits topology.Arguments) (Objects, error) {
	if len(limits) == 0 {
		return o, nil
	}

	o.Queues = slices.Clone(o.Queues)
	for i, q := range o.Queues {
		if err := q.refuseArgumentsFor(limits); err != nil {
			return Objects{}, err
		}

		q.Limits = limits.Clone()
		if q.keepsOldestAt(c, limits) && q.Arguments[ArgOverflow] == nil {
			q.Limits[ArgOverflow] = rejectPublish
		}

		q.Arguments = q.Arguments.Clone()
		maps.Copy(q.Arguments, q.Limits)
		o.Queues[i] = q
	}
	return o, nil
}

// keepsOldestAt reports whether the queue rejects new messages at these limits. Its sources then keep them.
func (q Queue) keepsOldestAt(c topology.Convention, limits topology.Arguments) bool {
	return q.isFailureQueue() && schemeOf(c).preventsLoss && limits[ArgMaxLength] != nil
}

func (q Queue) refuseArgumentsFor(limits topology.Arguments) error {
	for _, key := range slices.Sorted(maps.Keys(limits)) {
		if q.Arguments[key] != nil {
			return topology.Attribute("extra_arguments").Errorf("%q: the attribute %s sets the same limit. Remove %q from "+
				"extra_arguments. If queue %q has that argument, list it in ignore_arguments to keep the queue. The lower "+
				"value then applies", key, LimitAttributes(q.Role)[key], key, q.Name)
		}
	}
	return nil
}

// LimitsViaPolicy returns the objects with only the queues' limits moved to their own policies.
func (o Objects) LimitsViaPolicy() Objects {
	o.Queues = slices.Clone(o.Queues)
	for i, q := range o.Queues {
		q = q.withOwnPolicy(func(key string) bool { return q.Limits[key] != nil })
		if q.Policy != nil {
			q.Policy.isForLimits = true
		}
		o.Queues[i] = q
	}
	return o
}

// HasPolicyForLimits reports whether the queue has its own policy only because it has limits. Any other key of that
// policy is a copy, which is judged as a setting of the policy that it came from.
func (q Queue) HasPolicyForLimits() bool { return q.Policy != nil && q.Policy.isForLimits }

// effectsBesideLimits is [Queue.Effects] for a queue with a policy for limits. It names the source of each copied key.
func (q Queue) effectsBesideLimits(policies []Policy) []Effect {
	bare := q
	bare.Policy = nil
	copied := slices.DeleteFunc(bare.Effects(q.withoutOwnPolicy(policies), ""), func(e Effect) bool {
		return e.Policy.Operator || q.Limits[e.Key] != nil
	})

	// An operator policy also overrides the limits.
	bare.Arguments = q.Arguments.Clone()
	maps.Copy(bare.Arguments, q.Limits)
	imposed := slices.DeleteFunc(bare.Effects(q.withoutOwnPolicy(policies), ""), func(e Effect) bool {
		return !e.Policy.Operator
	})
	return append(copied, imposed...)
}

// ForeignEffects returns the settings of q that policies change, as a plan reports them.
func (q Queue) ForeignEffects(policies []Policy, livePolicy string) []Effect {
	if q.HasPolicyForLimits() {
		return q.effectsBesideLimits(policies)
	}
	return q.Effects(policies, livePolicy)
}

// LiveLimits returns the limits in a live queue's own policy. It returns nil if there is no such policy, or if it has
// a setting that is neither a limit nor a copy from another policy.
func (q Queue) LiveLimits(c topology.Convention, policies []Policy) topology.Arguments {
	own := OwnPolicy(q.Name, policies)
	if own == nil {
		return nil
	}

	settings := own.MergeWithArguments(nil)
	copied := q.copiedSettings(policies)
	chosen := topology.Arguments{}
	shared := topology.Arguments{}

	for key, value := range settings {
		number, _ := value.(int64)
		isLimit := LimitAttributes(q.Role)[key] != "" && number > 0
		isImplied := key == ArgOverflow && value == rejectPublish && q.keepsOldestAt(c, settings)

		switch {
		case isLimit && copied[key] == nil:
			chosen[key] = value
		case isLimit:
			shared[key] = value
		case copied[key] == nil && !isImplied:
			return nil
		}
	}

	// A limit that equals the other policy's counts only if nothing else explains the queue's own policy.
	switch {
	case len(chosen) > 0:
		return chosen
	case len(shared) > 0:
		return shared
	default:
		return nil
	}
}

// WithLimitsAsArguments returns a live queue and its policies as if its limits were arguments, and it had no own
// policy. Other policies then apply to it directly, instead of through the copies in its own policy. It changes nothing
// if the queue has no policy for limits.
func (q Queue) WithLimitsAsArguments(policies []Policy) (Queue, []Policy) {
	// The broker does not know a queue's role.
	for _, role := range []topology.Role{topology.RoleWork, topology.RoleDeadLetter} {
		limits := Queue{Role: role, Name: q.Name, Type: q.Type}.LiveLimits(topology.Redeliver, policies)
		if limits == nil {
			continue
		}

		settings := OwnPolicy(q.Name, policies).MergeWithArguments(nil)
		if limits[ArgMaxLength] != nil && settings[ArgOverflow] == rejectPublish {
			limits[ArgOverflow] = rejectPublish
		}

		q.Arguments = q.Arguments.Clone()
		maps.Copy(q.Arguments, limits)
		return q, q.withoutOwnPolicy(policies)
	}
	return q, policies
}

// copiedSettings returns the settings that a live queue's own policy shares with the next policy that matches it.
func (q Queue) copiedSettings(policies []Policy) topology.Arguments {
	own := OwnPolicy(q.Name, policies)
	others := q.OtherPolicies(policies, "")
	if own == nil || len(others) == 0 {
		return nil
	}

	copied := others[0].MergeWithArguments(nil)
	maps.DeleteFunc(copied, func(key string, value any) bool {
		return topology.CanonicalJSON(value) != topology.CanonicalJSON(own.Definition[PolicyKey(key)])
	})
	return copied
}

// Copies reports whether a queue's own policy has every setting of another policy, or a limit in its place.
func (p Policy) Copies(other Policy) bool {
	for key, value := range other.Definition {
		isEqual := topology.CanonicalJSON(p.Definition[key]) == topology.CanonicalJSON(value)
		isLimit := LimitAttributes(topology.RoleWork)["x-"+key] != "" && p.Definition[key] != nil
		if !isEqual && !isLimit {
			return false
		}
	}
	return true
}

// LowerLimits returns the limits that give a queue with these live arguments the settings of q. It returns nil if
// limits cannot: a policy only adds to the arguments, and the lower value applies.
func (q Queue) LowerLimits(liveArgs topology.Arguments) topology.Arguments {
	limits := topology.Arguments{}
	for _, d := range DiffArguments(q.Arguments, liveArgs) {
		want, _ := q.Arguments[d.Key].(int64)
		hasAttribute := LimitAttributes(q.Role)[d.Key] != "" && want > 0

		switch {
		case d.Meaning == topology.EqualInEffect:
		case hasAttribute && isLower(want, liveArgs[d.Key]):
			limits[d.Key] = want
		default:
			return nil
		}
	}
	return limits
}

// EndingSettings returns the settings that a queue gets from other policies under its old name, and that it lacks as
// q, because those policies do not match q.
func (q Queue) EndingSettings(old Queue, policies []Policy) []Effect {
	before := old.EffectiveSettings(policies, "")
	after := q.EffectiveSettings(policies, "")

	return slices.DeleteFunc(old.Effects(old.withoutOwnPolicy(policies), ""), func(e Effect) bool {
		stillMatches, isKnown := e.Policy.MatchesName(q.Name)
		applied := topology.CanonicalJSON(before[e.Key]) == e.Effective
		isReplaced := q.Limits[e.Key] != nil || topology.CanonicalJSON(after[e.Key]) == e.Effective

		return stillMatches || !isKnown || !applied || isReplaced
	})
}
