package rmqplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// MergePolicies copies the keys of the other policy that matches each queue into the queue's own policy.
func MergePolicies(
	vhost string, queues []rmqtopology.Queue, policies []rmqtopology.Policy, acknowledged []string,
) Findings {
	var texts []string
	for i, q := range queues {
		otherPolicies := q.OtherPolicies(policies, "")
		mergedQueue, conflicts, err := q.Merge(otherPolicies)
		if err != nil {
			detail := fmt.Sprintf("In vhost %q %s.", vhost, err)
			return Findings{newRefusal("A policy cannot be merged", detail).At("merge_policy")}
		}
		queues[i] = mergedQueue
		for _, d := range conflicts {
			texts = append(texts, fmt.Sprintf("  Queue %q keeps %s = %s, although %s sets it to %s.",
				q.Name, d.Key, d.Want, otherPolicies[0], d.Live))
		}
	}
	if len(texts) == 0 || slices.Contains(acknowledged, WarningPolicy) {
		return nil
	}
	return Findings{newWarning("A merged policy contradicts the configuration",
		fmt.Sprintf("In vhost %q some keys of the other policy are not copied:\n%s\nIf this is intended, set "+
			"acknowledge_warnings = [%q].", vhost, strings.Join(texts, "\n"), WarningPolicy)).At("merge_policy")}
}

// CheckOwnPolicies returns the queues whose own policies differ from those in the state, and says what apply does about
// it. applied has the queues of the last apply. statePolicies is nil if there is nothing to compare with.
func CheckOwnPolicies(
	queues, applied []rmqtopology.Queue, statePolicies map[string]map[string]string, usesPolicy bool,
	around rmqtopology.Surroundings,
) (changed []rmqtopology.Queue, found Findings) {
	var texts []string
	var all []topology.Difference
	effect := "Apply updates it in place."
	changesDelay := false

	for _, q := range queues {
		differences := q.DiffPolicy(statePolicies[q.Name])
		if len(differences) == 0 {
			continue
		}

		old := appliedVersion(q, applied)
		changed = append(changed, q)
		all = append(all, each.Map(differences, reversed)...)
		texts = append(texts, fmt.Sprintf("Policy %q differs from the configuration.\n%s",
			rmqtopology.OwnPolicyName(q.Name), indented(describePolicy(q, old, statePolicies[q.Name], around))))
		changesDelay = changesDelay || q.Role == topology.RoleHold && rmqtopology.DelayChanges(differences)
	}

	switch {
	case statePolicies == nil || len(changed) == 0:
		return nil, nil
	case !usesPolicy:
		effect = "Apply deletes it, because the queue's settings are in its arguments."
	case changesDelay:
		effect += " Existing messages keep their old delay, and newer messages wait behind them."
	}

	title := fmt.Sprintf("The policy of a %s will have %s", changed[0].Role.Text(), topology.TitleOf(changed[0].Name, all))
	return changed, Findings{newWarning(title, strings.Join(append(texts, effect), "\n")).At("settings_via")}
}

// CheckOverflow refuses a change of a queue's own policy that drops messages. loss describes them, or is "". It only
// warns if the loss is accepted, or the queue's depth is not known.
func CheckOverflow(vhost, queue, loss string, isAccepted, isCounted bool) Findings {
	summary := fmt.Sprintf("Queue %q would exceed its length limit", queue)
	detail := fmt.Sprintf("In vhost %q %s. ", vhost, loss)
	switch {
	case loss == "":
		return nil
	case isAccepted:
		return Findings{newWarning(summary, detail+"delete_non_empty is true, so the messages will be lost.")}
	case !isCounted:
		return Findings{newWarning(summary, detail+"Apply fails if messages would be dropped. "+CapacityAdvice+".")}
	}
	return Findings{newRefusal(summary, detail+CapacityAdvice+".")}
}

// SamePolicy reports whether two policies are equal. Either may be nil.
func SamePolicy(a, b *rmqtopology.Policy) bool {
	if a == nil || b == nil {
		return a == b
	}
	return maps.Equal(a.Canonical(), b.Canonical())
}

// CapacityAdvice is the advice for a queue that would exceed its new length limit.
const CapacityAdvice = "Let consumers drain the queue first, set a higher limit, or set delete_non_empty = true to " +
	"lose them"

// CapacityCut is a change of a queue's own policy that lowers its length limit.
type CapacityCut struct{ before, after rmqtopology.Capacity }

// CapacityCutOf reports whether writing or deleting a queue's own policy can drop messages.
func CapacityCutOf(q rmqtopology.Queue, policies []rmqtopology.Policy) (cut CapacityCut, isCut bool) {
	if q.Policy == nil && rmqtopology.OwnPolicy(q.Name, policies) == nil {
		return cut, false
	}
	cut.after = q.PlannedCapacity(policies)
	q.Policy = nil
	cut.before = q.Capacity(policies)
	// A classic queue applies a policy's new limit before its new overflow (measured on 3.10), so it is safe only if it
	// already rejects publishes when full.
	cut.after.RejectsWhenFull = cut.after.RejectsWhenFull && cut.before.RejectsWhenFull
	return cut, !cut.after.RejectsWhenFull && cut.after.MayFallShortOf(cut.before)
}

// Shortfall says why the queue's messages may not fit, or returns "".
func (c CapacityCut) Shortfall(messages, unacked int64, isKnown bool) string {
	switch {
	case !isKnown:
		messages = rmqtopology.Unlimited
	case messages <= c.after.Messages: // only max-length-bytes can drop any, and that limit ignores unacked messages
		messages -= unacked
	}
	return c.after.Shortfall(c.before, messages)
}
