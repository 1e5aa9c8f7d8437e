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
func MergePolicies(vhost string, queues []rmqtopology.Queue, policies []rmqtopology.Policy) Findings {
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
	if len(texts) == 0 {
		return nil
	}
	return Findings{newWarning("A merged policy contradicts the configuration",
		fmt.Sprintf("In vhost %q some keys of the other policy are not copied:\n%s\nIf this is intended, set "+
			"acknowledge_warnings = [%q].", vhost, strings.Join(texts, "\n"), WarningPolicy),
	).At("merge_policy").Named(WarningPolicy)}
}

// OwnPolicies is the part of an [Edit] that concerns the queues' own policies.
type OwnPolicies struct {
	// IsKnown is false if the queues, or the policies to merge, are not known.
	IsKnown bool
	// InState has the state's policies by queue. It is nil if there is nothing to compare with.
	InState map[string]map[string]string
}

// OwnPolicyFacts are the facts about the writes of [Edit.ChangedPolicies].
type OwnPolicyFacts struct {
	Overflows []Overflow
	Full      []FullQueue
	TTLs      []TTLChange
	// NoPolicymaker is set if the provider's user lacks the tag for policies, and may change the queues.
	NoPolicymaker error
}

// ChangedPolicies returns the queues whose own policies differ from those in the state.
func (e *Edit) ChangedPolicies() []rmqtopology.Queue {
	if !e.Policies.IsKnown || e.Policies.InState == nil {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(e.Objects.Queues), func(q rmqtopology.Queue) bool {
		return len(q.DiffPolicy(e.Policies.InState[q.Name])) == 0
	})
}

// WritesPolicies reports whether the apply writes or deletes a queue's own policy.
func (e *Edit) WritesPolicies() bool {
	hasPolicy := func(q rmqtopology.Queue) bool { return q.Policy != nil }
	areNew := e.Policies.IsKnown && e.Policies.InState == nil && slices.ContainsFunc(e.Objects.Queues, hasPolicy)
	return areNew || len(e.ChangedPolicies()) > 0
}

func (e *Edit) checkOwnPolicies(f EditFacts) Findings {
	var overflows Findings
	for _, o := range f.OwnPolicies.Overflows {
		overflows = append(overflows, o.check(e.VHost, e.DeleteNonEmpty))
	}

	var stored Findings
	for _, c := range f.OwnPolicies.TTLs {
		stored = append(stored, c.check(e.VHost)...)
	}

	return slices.Concat(
		refuseError(noPolicymakerTitle, "settings_via", f.OwnPolicies.NoPolicymaker),
		overflows.asOneCause(), checkFull(f.OwnPolicies.Full), stored, e.checkLowerArguments(),
		e.explainOwnPolicies(f.Around),
	)
}

// explainOwnPolicies says what apply does about the policies that differ from those in the state.
func (e *Edit) explainOwnPolicies(around rmqtopology.Surroundings) Findings {
	changed := slices.DeleteFunc(e.ChangedPolicies(), func(q rmqtopology.Queue) bool {
		// A topic with a dead-letter queue may still lack a route to it, as under queuey.
		hasRoute := q.Settings()[rmqtopology.ArgDeadLetterExchange] != nil
		surprises := q.Role == topology.RoleWork && q.Policy != nil && !hasRoute && e.KeepsRoutes

		return !surprises && editsOnlyLimits(q, appliedVersion(q, e.StateQueues), e.Policies.InState[q.Name])
	})
	if len(changed) == 0 {
		return nil
	}

	var texts []string
	var all []topology.Difference
	changesDelay := false
	for _, q := range changed {
		live := e.Policies.InState[q.Name]
		differences := q.DiffPolicy(live)

		all = append(all, each.Map(differences, reversed)...)
		texts = append(texts, describePolicy(q, appliedVersion(q, e.StateQueues), live, around))
		changesDelay = changesDelay || q.Role == topology.RoleHold && rmqtopology.DelayChanges(differences)
	}

	effect := "Apply updates it in place."
	switch {
	case changed[0].Policy == nil:
		effect = "Apply deletes it, because the queue's settings are in its arguments."
	case changed[0].HasPolicyForLimits():
		effect += " " + describeCopies(changed[0], around.Policies)
	case changesDelay:
		effect += " Existing messages keep their old delay, and newer messages wait behind them."
	}

	first := changed[0]
	title := fmt.Sprintf("The policy of a %s will change (%s)", first.Role.Text(), topology.TitleOf(first.Name, all))
	return Findings{newWarning(title, strings.Join(append(texts, effect), "\n")).At("settings_via")}
}

// Overflow is a queue that may drop messages when its own policy changes.
type Overflow struct {
	Queue string
	// Loss describes the messages. IsCounted is false if the queue's depth is not known.
	Loss      string
	IsCounted bool
}

// check refuses the change. It only warns if the loss is accepted, or not certain.
func (o Overflow) check(vhost string, isAccepted bool) topology.Finding {
	found := newWarning(fmt.Sprintf("Queue %q would exceed its length limit", o.Queue),
		fmt.Sprintf("In vhost %q %s.", vhost, o.Loss))

	switch {
	case isAccepted:
		found.Fix = "delete_non_empty is true, so the messages will be lost."
	case !o.IsCounted:
		found.Fix = "Apply fails if messages would be dropped. " + CapacityAdvice + "."
	default:
		found.Fix = CapacityAdvice + "."
		found.Severity = topology.SeverityError
	}
	return found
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
	if q.Type != rmqtopology.Quorum {
		cut.after.RejectsWhenFull = cut.after.RejectsWhenFull && cut.before.RejectsWhenFull
	}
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

// CheckOrphanedPolicies warns of the own policies of queues that no longer exist.
func CheckOrphanedPolicies(vhost string, byQueue map[string]map[string]string) (found Findings) {
	for _, queue := range slices.Sorted(maps.Keys(byQueue)) {
		name := rmqtopology.OwnPolicyName(queue)
		found = append(found, newWarning(fmt.Sprintf("Policy %q belongs to a deleted queue", name), fmt.Sprintf("Queue %q "+
			"in vhost %q no longer exists, but its policy does and would apply to a new queue of that name. If the "+
			"configuration has the queue, apply adopts the policy. Otherwise delete the policy.", queue, vhost)))
	}
	return found.asOneCause()
}
