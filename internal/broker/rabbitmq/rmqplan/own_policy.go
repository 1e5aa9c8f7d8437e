package rmqplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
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
			return Findings{newRefusal("A policy cannot be merged", detail).at("merge_policy")}
		}
		queues[i] = mergedQueue
		for _, d := range conflicts {
			texts = append(texts, fmt.Sprintf("  queue %q: %s sets %s to %s, and the queue's own policy keeps %s", q.Name,
				otherPolicies[0], d.Key, d.Live, d.Want))
		}
	}
	if len(texts) == 0 || slices.Contains(acknowledged, WarningPolicy) {
		return nil
	}
	return Findings{newWarning("A merged policy contradicts the configuration",
		fmt.Sprintf("In vhost %q some keys of the other policy are not copied:\n%s\nIf this is intended, set "+
			"acknowledge_warnings = [%q].", vhost, strings.Join(texts, "\n"), WarningPolicy)).at("merge_policy")}
}

// CheckOwnPolicies returns the queues whose own policies differ from those in the state, and says what apply does about
// it. statePolicies is nil if there is nothing to compare with.
func CheckOwnPolicies(
	queues []rmqtopology.Queue, statePolicies map[string]map[string]string, usesPolicy bool,
) (changed []rmqtopology.Queue, found Findings) {
	var texts []string
	effect := "Apply updates it in place and keeps the queue's messages."
	changesDelay := false
	for _, q := range queues {
		if differences := rmqtopology.DiffPolicy(q.Policy, statePolicies[q.Name]); len(differences) > 0 {
			changed, texts = append(changed, q), append(texts, fmt.Sprintf("%q:\n%s", q.Name, DescribeDifferences(differences)))
			changesDelay = changesDelay || q.Role == topology.RoleHold && rmqtopology.DelayChanges(differences)
		}
	}
	switch {
	case statePolicies == nil || len(changed) == 0:
		return nil, nil
	case !usesPolicy:
		effect = "Apply deletes it, because the queue's settings are in its arguments."
	case changesDelay:
		effect += " Existing messages keep their old delay, and newer messages wait behind them."
	}
	name := rmqtopology.OwnPolicyName(changed[0].Name)
	return changed, Findings{newWarning(fmt.Sprintf("Policy %q differs from the configuration", name),
		effect+"\n"+strings.Join(texts, "\n")).at("settings_via")}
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
