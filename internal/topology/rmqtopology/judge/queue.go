package judge

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// Queue is one queue of a topic, as it is configured, on its broker.
type Queue struct {
	rmqtopology.Queue
	Convention topology.Convention
	// Spec has the retries of a work queue. It may be nil.
	Spec   *rmqtopology.Spec
	Around rmqtopology.Surroundings
	// LivePolicy names the policy that the broker reports for the queue, or is "".
	LivePolicy string
}

// PolicyEffects sorts the effects of other policies than the queue's own into harmful and ordinary ones. It leaves
// those that depend on a tie to [Queue.Ties].
func (q Queue) PolicyEffects() (harmful, ordinary []rmqtopology.Effect) {
	harmful, ordinary = q.sortEffects()
	return slices.DeleteFunc(harmful, q.IsUndecided), ordinary
}

func (q Queue) sortEffects() (harmful, ordinary []rmqtopology.Effect) {
	harmful, others := q.JudgeEffects(q.ForeignEffects(q.Around.Policies, q.LivePolicy))
	for _, e := range others {
		if q.Spec != nil && q.Role == topology.RoleWork && q.Spec.EndsRetriesEarly(e) {
			harmful = append(harmful, e)
		} else {
			ordinary = append(ordinary, e)
		}
	}

	return slices.DeleteFunc(harmful, q.IsOwnAddition), slices.DeleteFunc(ordinary, q.IsOwnAddition)
}

// DelayByPolicy judges a hold queue that has no TTL argument, and so depends on a policy for its delay.
// [Queue.PolicyEffects] reports a shorter delay.
func (q Queue) DelayByPolicy() []topology.Finding {
	bare := rmqtopology.Queue{Name: q.Name, Type: q.Type}
	for _, e := range bare.Effects(q.Around.Policies, q.LivePolicy) {
		if e.Key != rmqtopology.ArgMessageTTL {
			continue
		}

		ttl, _ := bare.EffectiveSettings(q.Around.Policies, q.LivePolicy)[e.Key].(int64)
		if ttl <= q.Delay.Milliseconds() {
			return nil
		}
		e.Argument = topology.CanonicalJSON(q.Delay.Milliseconds())
		h := e.Hazard(q.Name)
		h.Fix = "Give the policy and the hold ladder the same delay."
		return []topology.Finding{h}
	}

	return []topology.Finding{{
		Rule:   RuleNoDelay,
		Key:    q.Name,
		Object: q.Name,
		Title:  "A hold queue has no TTL",
		Effect: fmt.Sprintf("No argument and no policy gives hold queue %q a TTL, so retries stay in it.", q.Name),
		Fix:    "Restore its policy, or remove x-message-ttl from ignore_arguments.",
	}}
}

// Drops judges the limits that a dead-letter or parked queue has by its arguments or its own policy. Those that come
// from its attributes are its owner's decision.
func (q Queue) Drops() (hazards []topology.Finding) {
	if q.Role == topology.RoleWork || q.Role == topology.RoleHold {
		return nil
	}

	for _, key := range rmqtopology.LossyArguments(q.Convention, q.Settings()) {
		isChosen := q.Limits[key] != nil || q.IsRetention(key, q.Settings())
		isCopied := q.HasPolicyForLimits() && q.Arguments[key] == nil // [Queue.PolicyEffects] judges it
		if isChosen || isCopied {
			continue
		}

		h := q.settingHazard(key)
		h.Fix = "Remove the setting, or give the queue an x-dead-letter-exchange that routes to an archive."
		hazards = append(hazards, h)
	}
	return hazards
}

func (q Queue) settingHazard(key string) topology.Finding {
	title := "Dead-lettered or parked messages can be dropped"
	if q.Role == topology.RoleWork || q.Role == topology.RoleHold {
		title = "A limit removes or rejects messages"
	}

	h := q.describeSetting(key)
	h.Rule = RuleMessagesDropped
	h.Key = q.Name
	h.Setting = key + "=" + topology.CanonicalValue(q.Settings()[key])
	h.Title = title + ": " + h.Setting
	return h
}

func (q Queue) describeSetting(key string) topology.Finding {
	d := q.Explain(key, q.Around)
	return topology.Finding{
		Loss: d.Loss, Object: q.Name,
		Effect: d.Explanation,
		Cause:  fmt.Sprintf("The %s %q has %s = %s.", q.Role.Text(), q.Name, key, d.Live),
	}
}

// Unstated judges what a live queue has beyond its manifest, for a caller that cannot see the queue's resource. q is
// the manifest's queue, and differences are those of [rmqtopology.Queue.Drift].
func (q Queue) Unstated(
	live rmqtopology.LiveQueue, differences []topology.Difference,
) (hazards, notes []topology.Finding) {
	if winner, isOutranked := q.outranksLimits(live); isOutranked {
		hazards = append(hazards, lostLimits(q.Queue, winner))
		q.Around.Policies = slices.DeleteFunc(slices.Clone(q.Around.Policies), func(p rmqtopology.Policy) bool {
			return p.Name == rmqtopology.OwnPolicyName(q.Name)
		})
	}
	unstated := q.unstatedSettings(live, differences)
	copied := q.copiedEffects(live)

	// From here on, q is the live queue.
	q.Type = live.Type
	q.Arguments = live.Arguments.Clone()
	q.Limits = q.LiveLimits(q.Convention, q.Around.Policies)
	if own := rmqtopology.OwnPolicy(q.Name, q.Around.Policies); own != nil {
		q.Arguments = own.MergeWithArguments(q.Arguments)
	}
	maps.Copy(q.Arguments, unstated)

	for _, key := range slices.Sorted(maps.Keys(unstated)) {
		source, isCopied := copied[key]

		switch {
		case q.isHarmful(key) && isCopied:
			hazards = append(hazards, source.Hazard(q.Name))
		case q.isHarmful(key):
			h := q.settingHazard(key)
			h.Fix = "The manifest does not state this setting. Run terraform plan to see whether it is drift."
			hazards = append(hazards, h)
		case !q.Custom || isLimit(key):
			// A custom queue's manifest states next to nothing, so its type and its routes are no news.
			notes = append(notes, q.describeSetting(key))
		}
	}
	return hazards, notes
}

// copiedEffects returns the settings that a queue's policy for limits has copied from another policy, by argument.
func (q Queue) copiedEffects(live rmqtopology.LiveQueue) map[string]rmqtopology.Effect {
	bare := rmqtopology.Queue{Role: q.Role, Name: q.Name, Type: live.Type, Arguments: live.Arguments}
	settings := bare.EffectiveSettings(q.Around.Policies, q.LivePolicy).Canonical()

	bare, others := bare.WithLimitsAsArguments(q.Around.Policies)
	if len(others) == len(q.Around.Policies) {
		return nil
	}

	copied := map[string]rmqtopology.Effect{}
	for _, e := range bare.Effects(others, "") {
		if !e.Policy.Operator && e.Effective == settings[e.Key] {
			copied[e.Key] = e
		}
	}
	return copied
}

// outranksLimits returns the policy that applies to a dead-letter or parked queue instead of its policy for limits. The
// manifest states a work queue's limits, so their absence is drift.
func (q Queue) outranksLimits(live rmqtopology.LiveQueue) (winner rmqtopology.Policy, isOutranked bool) {
	q.Type = live.Type
	if q.Role == topology.RoleWork || q.LiveLimits(q.Convention, q.Around.Policies) == nil {
		return winner, false
	}

	own := rmqtopology.OwnPolicy(q.Name, q.Around.Policies)
	for _, p := range q.OtherPolicies(q.Around.Policies, "") {
		if p.Priority > own.Priority && !p.MayMatch(q.Queue) {
			return p, true
		}
	}
	return winner, false
}

func lostLimits(q rmqtopology.Queue, winner rmqtopology.Policy) topology.Finding {
	return topology.Finding{
		Rule:   rmqtopology.RulePolicy,
		Key:    winner.Name,
		Object: q.Name,
		Title:  "A policy outranks a queue's own policy: " + winner.String(),
		Effect: fmt.Sprintf("The %s %q lacks its limits.", q.Role.Text(), q.Name),
		Cause:  fmt.Sprintf("RabbitMQ applies %s instead of its own policy.", winner),
		Fix:    "Run terraform apply, which copies that policy and outranks it.",
	}
}

// unstatedSettings returns the arguments, properties and keys of the queue's own policy that the manifest leaves open.
func (q Queue) unstatedSettings(live rmqtopology.LiveQueue, differences []topology.Difference) topology.Arguments {
	unstated := topology.Arguments{}
	if own := rmqtopology.OwnPolicy(q.Name, q.Around.Policies); own != nil {
		unstated = own.MergeWithArguments(nil)
		maps.DeleteFunc(unstated, func(key string, _ any) bool { return q.Arguments[key] != nil })
	}

	for _, d := range differences {
		isOrdinaryType := d.Key == rmqtopology.ArgQueueType && live.Type != rmqtopology.Stream
		if d.Meaning == topology.NotStated && !isOrdinaryType {
			value, _ := topology.ParseCanonical(map[string]string{d.Key: d.Live})
			maps.Copy(unstated, value)
		}
	}
	if q.Type == "" && live.Type == rmqtopology.Stream {
		unstated[rmqtopology.ArgQueueType] = string(live.Type)
	}
	return unstated
}

func isLimit(key string) bool {
	return key == rmqtopology.ArgMessageTTL || key == rmqtopology.ArgMaxLength || key == rmqtopology.ArgMaxLengthBytes
}

// isHarmful judges one unstated setting of a live queue.
func (q Queue) isHarmful(key string) bool {
	switch key {
	case rmqtopology.ArgExpires, rmqtopology.ArgQueueType,
		rmqtopology.KeyDurable, rmqtopology.KeyAutoDelete, rmqtopology.KeyExclusive:
		return true
	}
	if !isLimit(key) {
		return false
	}

	if q.IsRetention(key, q.Settings()) || q.Limits[key] != nil {
		return false
	}

	settings := q.EffectiveSettings(q.Around.Policies, q.LivePolicy)
	if q.Role == topology.RoleWork || q.Role == topology.RoleHold {
		return !q.IsSafetyLimit(key, settings)
	}

	drops := slices.Contains(rmqtopology.LossyArguments(q.Convention, settings), key)
	archives := settings[rmqtopology.ArgDeadLetterExchange] != nil // [Topic.Archives] follows that route
	return drops || !archives && !q.IsSafetyLimit(key, settings)
}

// Consumers judges the consumers of a hold queue.
func (q Queue) Consumers(vhost string, consumers []string) []topology.Finding {
	if q.Role != topology.RoleHold || len(consumers) == 0 {
		return nil
	}

	noun := "consumers"
	if len(consumers) == 1 {
		noun = "consumer"
	}

	return []topology.Finding{{
		Rule:   RuleHoldConsumers,
		Key:    q.Name,
		Title:  fmt.Sprintf("Hold queue %q has consumers", q.Name),
		Object: q.Name, Scope: vhost, Loss: topology.LossPossible,
		Effect: fmt.Sprintf("Consumed messages skip their delay of %s, and acknowledged ones never return to the work queue.",
			topology.ShowDuration(q.Delay)),
		Cause: fmt.Sprintf("In vhost %q hold queue %q has %d %s: %s.",
			vhost, q.Name, len(consumers), noun, strings.Join(consumers, ", ")),
		Fix: "Consume from the work queue instead.",
	}}
}

// OneReplica judges the members of a live quorum queue, on a cluster with these nodes.
func OneReplica(vhost string, live rmqtopology.Queue, members, nodes []string) []topology.Finding {
	risk, found := live.OneReplicaRisk(vhost, members, nodes)
	if !found {
		return nil
	}

	// The queues share their cause: the other nodes joined later.
	risk.Title = "A quorum queue has one replica"
	risk.Rule, risk.Key = RuleOneReplica, live.Name
	return []topology.Finding{risk}
}
