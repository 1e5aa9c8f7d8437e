package judge

import (
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// generousLimits are the length limits from which a queue is not expected to fill. Hosts set them for all queues.
var generousLimits = map[string]int64{rmqtopology.ArgMaxLength: 1_000_000, rmqtopology.ArgMaxLengthBytes: 1 << 30}

// RejectingLimits returns the keys of the limits at which a queue with these effective settings may soon reject dead
// letters that come at most once. A quorum queue takes those beyond its limit.
func RejectingLimits(settings topology.Arguments) (keys []string) {
	q := queueOf("", settings)
	if q.Type == rmqtopology.Quorum || !q.Capacity(nil).RejectsWhenFull {
		return nil
	}

	for _, key := range []string{rmqtopology.ArgMaxLength, rmqtopology.ArgMaxLengthBytes} {
		if limit, isSet := settings[key].(int64); isSet && limit < generousLimits[key] {
			keys = append(keys, key)
		}
	}
	return keys
}

// DeadLettersAtMostOnce reports whether a queue with these effective settings has a dead-letter route, and drops a
// dead letter that its target rejects.
func DeadLettersAtMostOnce(settings topology.Arguments) bool {
	q := queueOf("", settings)
	asksToKeep := settings[rmqtopology.ArgDeadLetterStrategy] == "at-least-once"
	keeps := q.Type == rmqtopology.Quorum && asksToKeep && q.Capacity(nil).RejectsWhenFull

	return settings[rmqtopology.ArgDeadLetterExchange] != nil && !keeps
}

func queueOf(name string, settings topology.Arguments) rmqtopology.Queue {
	q := rmqtopology.Queue{Name: name, Type: rmqtopology.Classic, Arguments: settings}
	if kind, isSet := settings[rmqtopology.ArgQueueType].(string); isSet {
		q.Type = topology.QueueType(kind)
	}
	return q
}

// Overflows finds the topic's queues that reject messages when they are full, and get them from a queue that does not
// keep what they reject.
func (t Topic) Overflows() (hazards []topology.Finding) {
	for _, source := range t.Objects.Queues {
		route, hasRoute := routes.RouteOf(t.Settings(source.Name))
		if !hasRoute {
			continue
		}

		reached := t.Routes.DeadLetters(source.Name, route)
		for _, target := range t.Objects.Queues {
			if slices.Contains(reached.Certain, target.Name) || slices.Contains(reached.Possible, target.Name) {
				hazards = append(hazards, t.OverflowsBetween(source, target)...)
			}
		}
	}
	return hazards
}

// OverflowsBetween is [Topic.Overflows] for a source that is known to dead-letter to the target.
func (t Topic) OverflowsBetween(source, target rmqtopology.Queue) (hazards []topology.Finding) {
	if !DeadLettersAtMostOnce(t.Settings(source.Name)) {
		return nil
	}

	lost := "dead letters"
	if source.Role == topology.RoleHold {
		lost = "retries"
	}

	settings := t.Settings(target.Name)
	for _, key := range RejectingLimits(settings) {
		limit := topology.CanonicalValue(settings[key])
		h := topology.Finding{
			Rule:    RuleMessagesDropped,
			Key:     target.Name,
			Setting: key + "=" + limit,
			Title:   fmt.Sprintf("A full queue loses %s: %s", lost, key),
			Loss:    topology.LossPossible, Object: target.Name, Related: []string{source.Name},
			Effect: fmt.Sprintf("While queue %q is at its %s of %s, the %s from queue %q are lost.",
				target.Name, rmqtopology.PolicyKey(key), limit, lost, source.Name),
			Cause: "The full queue rejects them, and the other queue dead-letters at most once.",
			Fix:   "Remove the limit, or use quorum queues.",
		}

		if p, found := t.policyWith(queueOf(target.Name, settings), key); found {
			h.Rule, h.Key, h.Setting = rmqtopology.RulePolicy, p.Name, rmqtopology.PolicyKey(key)+"="+limit
			h.Title = fmt.Sprintf("A full queue loses %s: %s", lost, p)
			h.Fix = "Exclude the queue from the policy, or use quorum queues."
		}
		hazards = append(hazards, h)
	}
	return hazards
}

// policyWith returns the policy from which a queue has one of its effective settings, unless that is its own.
func (t Topic) policyWith(q rmqtopology.Queue, key string) (rmqtopology.Policy, bool) {
	for _, p := range q.Policies(t.Routes.Policies(q.Name), "") {
		isOwn := p.Name == rmqtopology.OwnPolicyName(q.Name)
		if !isOwn && p.Definition[rmqtopology.PolicyKey(key)] == q.Arguments[key] {
			return p, true
		}
	}
	return rmqtopology.Policy{}, false
}
