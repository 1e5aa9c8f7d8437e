package rmqtopology

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// RulePolicy is the rule of the hazards that a policy causes.
const RulePolicy = "policy"

// JudgeEffects sorts the effects of policies on a queue into those that delete, misroute or stop messages, and ordinary
// ones. It explains each for this queue. [Spec.CheckConsumerTimeout] judges a consumer timeout.
func (q Queue) JudgeEffects(effects []Effect) (harmful, ordinary []Effect) {
	s := situation{role: q.Role, name: q.Name, kind: q.Type, settings: q.settingsWith(effects), isComplete: true}
	for _, e := range effects {
		s.version = e.Policy.version
		e.explained = s.explain(e.difference())

		overridesArgument := e.Argument != "" && e.Key != ArgConsumerTimeout
		if overridesArgument || q.isHarmfulAddition(e.Key, s) {
			harmful = append(harmful, e)
		} else {
			ordinary = append(ordinary, e)
		}
	}
	return harmful, ordinary
}

// Contradictions returns the harmful effects that make a queue differ from its manifest. A custom queue leaves every
// setting that it does not state to policies, so such an effect is only a hazard. So is a retention, whose policy the
// queue's owner may manage.
func (q Queue) Contradictions(effects []Effect) []Effect {
	harmful, _ := q.JudgeEffects(effects)
	settings := q.settingsWith(effects)

	return slices.DeleteFunc(harmful, func(e Effect) bool {
		mayBeIntended := q.Custom || q.IsRetention(e.Key, settings)
		return mayBeIntended && e.Argument == ""
	})
}

// leastRetention is the shortest TTL that leaves time to find a dead letter after a long weekend.
const leastRetention = 4 * 24 * time.Hour

// IsRetention reports whether one of a queue's settings is a TTL that is long enough for failed messages.
func (q Queue) IsRetention(key string, settings topology.Arguments) bool {
	ttl, _ := settings[key].(int64)
	return q.isFailureQueue() && key == ArgMessageTTL && ttl >= leastRetention.Milliseconds()
}

// isHarmfulAddition judges a setting that the queue gets from a policy, and does not state itself.
func (q Queue) isHarmfulAddition(key string, s situation) bool {
	hasExchange := s.settings[ArgDeadLetterExchange] != nil

	switch key {
	case ArgExpires:
		return true
	case ArgMessageTTL, ArgMaxLength, ArgMaxLengthBytes:
		return !q.IsSafetyLimit(key, s.settings)
	case ArgConsumerTimeout, ArgDeadLetterStrategy:
		return false
	case ArgOverflow:
		// Dropping is already the default, and a full queue that rejects new messages loses nothing.
		return false
	case ArgDeadLetterExchange, ArgDeadLetterKey:
		// A key without an exchange routes nothing, and a failed message leaves its queue only at a limit. Policies
		// often give custom queues their routes, which package routes follows.
		return hasExchange && !q.isFailureQueue() && !q.Custom
	case ArgDeliveryLimit:
		if q.Custom {
			// [Deliveries.Hazards] judges the limit of a dead-letter or parked queue.
			dropsAtLimit := Deliveries{Queue: Queue{Type: q.Type, Arguments: s.settings}}.Check(s.version) != nil
			return q.Role == topology.RoleWork && !hasExchange && dropsAtLimit
		}
		// A high limit is the fix that [Deliveries.Hazards] recommends.
		limit, _ := s.settings[key].(int64)
		return q.Role == topology.RoleWork || limit < safeDeliveryLimit
	default:
		return !q.Custom
	}
}

// IsSafetyLimit reports whether one of a queue's effective settings is a generous limit, at which the queue rejects or
// dead-letters messages. Hosts and platform teams set such limits for all queues.
func (q Queue) IsSafetyLimit(key string, settings topology.Arguments) bool {
	if limit, _ := settings[key].(int64); limit < knownSettings[key].generousFrom {
		return false
	}

	overflow, _ := settings[ArgOverflow].(string)
	rejects := key != ArgMessageTTL && rejectsWhenFull(q.Type, overflow)
	deadLetters := q.Role == topology.RoleWork && settings[ArgDeadLetterExchange] != nil
	return rejects || deadLetters
}

func (e Effect) difference() topology.Difference {
	return topology.Difference{Key: e.Key, Want: e.Argument, Live: e.Effective, Meaning: topology.ChangesBehaviour}
}

// Note describes the effect on a queue.
func (e Effect) Note(queue string) topology.Finding {
	d := e.explained
	if d.Explanation == "" {
		d = situation{name: queue, version: e.Policy.version}.explain(e.difference())
	}

	policy := e.Policy.String()
	return topology.Finding{
		Severity: topology.SeverityNote, Loss: d.Loss, Object: queue, Related: []string{OwnPolicyName(queue)},
		Effect: d.Explanation,
		Cause:  fmt.Sprintf("%s%s sets %s to %s.", strings.ToUpper(policy[:1]), policy[1:], PolicyKey(e.Key), e.Effective),
	}
}

// Hazard describes a harmful effect on a queue. Its id has the value, so that acknowledging it hides no later edit of
// the policy.
func (e Effect) Hazard(queue string) topology.Finding {
	f := e.Note(queue)
	f.Severity = topology.SeverityWarning
	f.Fix = "Exclude the queue from that policy, or remove the setting."

	f.Rule = RulePolicy
	f.Key = e.Policy.Name
	f.Setting = PolicyKey(e.Key) + "=" + strings.Trim(e.Effective, `"`)

	f.Title = "A policy contradicts the configuration: " + e.Policy.String()
	if f.Loss != "" {
		f.Title = "A policy deletes messages: " + e.Policy.String()
	}
	return f
}

// EndsRetriesEarly reports whether a policy's effect on the work queue leaves too little time or too few deliveries
// for the topic's retries.
func (s Spec) EndsRetriesEarly(e Effect) bool {
	if e.Key != ArgDeliveryLimit {
		return s.CheckConsumerTimeout([]Effect{e}) != nil
	}

	limit, _ := strconv.Atoi(e.Effective)
	isUnlimited := limit < 0 && !e.Policy.isBeforeV4()
	return s.brokerCountsRetries() && !isUnlimited && limit < s.Retry.MaxRetries
}

// Explain says what one of the queue's own settings does to messages. The explanation names the queue if it can.
func (q Queue) Explain(key string, around Surroundings) topology.Difference {
	live := LiveQueue{Name: q.Name, Type: q.Type, Arguments: q.Settings(), Surroundings: around}
	s := live.situation(q.Role)
	s.name = q.Name
	return s.explain(topology.Difference{Key: key, Live: topology.CanonicalValue(live.Arguments[key])})
}
