// Package impact finds what a change of a policy does to the messages of a vhost. It does no I/O.
//
// RabbitMQ applies one policy to a queue or exchange: the matching one with the highest priority. A change can
// therefore displace another policy, or let a lower-priority policy take effect. [VHost.Risks] finds the policies
// that apply before and after, and settings.go compares the settings that result.
package impact

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

// Change creates, updates, renames or deletes one policy.
type Change struct {
	// Old is the policy's current name, or "" for a new policy. New is nil for a delete.
	Old string
	New *rmqtopology.Policy
	// AcceptsDiscards and AcceptsDeletes are the user's opt-outs for the risks [Discards] and [Deletes].
	AcceptsDiscards, AcceptsDeletes bool
}

// Apply returns the policies of a vhost after the change.
func (c Change) Apply(policies []rmqtopology.Policy) []rmqtopology.Policy {
	after := slices.DeleteFunc(slices.Clone(policies), c.replaces)
	if c.New != nil {
		after = append(after, *c.New)
	}
	return after
}

func (c Change) replaces(p rmqtopology.Policy) bool {
	return !p.Operator && (p.Name == c.Old || c.New != nil && p.Name == c.New.Name)
}

func (c Change) String() string {
	if c.New != nil {
		return fmt.Sprintf("the change of policy %q", c.New.Name)
	}
	return fmt.Sprintf("the deletion of policy %q", c.Old)
}

// Kind says how a risk can be accepted.
type Kind int

// The kinds of risks.
const (
	// Conflict: the policy competes with a queue's own policy, which the provider writes for that queue alone.
	// There is no opt-out.
	Conflict Kind = iota
	// Tie: it is undefined which of two policies applies. There is no opt-out.
	Tie
	// Discards: the broker starts to discard or strand messages.
	Discards
	// Deletes: the broker deletes stored messages, if the queue holds more than [Risk.MaxMessages].
	Deletes
	// Surprise: nothing is lost, but the result may be unintended.
	Surprise
)

// Risk is one consequence of a change.
type Risk struct {
	Kind Kind
	// Queue or Exchange is the object that the risk concerns.
	Queue, Exchange string
	// Problem names the object, and Fix says how to avoid it. Neither ends with a period.
	Problem, Fix string
	// MaxMessages is the number of messages that the queue can hold without a loss, if Kind is Deletes.
	MaxMessages int64
	// LosesRoute is true if Kind is Discards because a dead-letter route or an alternate exchange stops working.
	LosesRoute bool
	// Accepted is true if the change opts out of this kind of risk.
	Accepted bool
	// OtherPolicy is set if the risk comes from a concurrent change. Only that policy can accept it.
	OtherPolicy string
}

// VHost is a vhost before a change.
type VHost struct {
	Version string
	// Routes resolves exchanges and bindings.
	Routes *routes.Map
	// Queues have a Policy only if they are about to be created with their own policy.
	Queues    []rmqtopology.Queue
	Exchanges []routes.Exchange
	Policies  []rmqtopology.Policy
}

// maxConcurrent limits how many concurrent policy changes per object are tried in every order.
const maxConcurrent = 6

// Risks returns the risks of a change. The concurrent changes may be made before or after it, in any order.
func (v VHost) Risks(change Change, concurrent []Change) []Risk {
	a := newAnalysis(v, change)
	var risks []Risk
	for _, q := range v.Queues {
		match := func(p rmqtopology.Policy) (matches, known bool) {
			return len(q.Policies([]rmqtopology.Policy{p}, "")) > 0, !p.MayMatch(q)
		}
		o := object{a.indexBefore.Policies(q.Name), match}
		if !o.isAffectedBy(change) {
			continue
		}
		queueRisks := o.conflictRisks(q, change, concurrent)
		if q.Policy == nil && !slices.ContainsFunc(queueRisks, func(r Risk) bool { return r.Kind == Conflict }) {
			q, o.policies = q.WithLimitsAsArguments(o.policies) // its policy for limits will copy the change
			queueRisks = append(queueRisks, o.risks(change, concurrent, func(before, after rmqtopology.Policy) []Risk {
				return a.compareQueue(q, before, after)
			})...)
		}
		for _, r := range queueRisks {
			r.Queue = q.Name
			risks = append(risks, r)
		}
	}
	for _, e := range v.Exchanges {
		o := object{a.indexBefore.Policies(e.Name), func(p rmqtopology.Policy) (matches, known bool) {
			if e.Name == "" || p.ApplyTo != "all" && p.ApplyTo != "exchanges" {
				return false, true
			}
			return p.MatchesName(e.Name)
		}}
		if o.isAffectedBy(change) {
			risks = append(risks, o.risks(change, concurrent, func(before, after rmqtopology.Policy) []Risk {
				return a.compareExchange(e, before, after)
			})...)
		}
	}
	return risks
}

// object is a queue or an exchange.
type object struct {
	// policies includes every policy that matches the object before the change.
	policies []rmqtopology.Policy
	// match reports whether a policy matches. known is false if only the broker can evaluate the pattern.
	match func(rmqtopology.Policy) (matches, known bool)
}

func (o object) mayMatch(p rmqtopology.Policy) bool {
	matches, known := o.match(p)
	return !p.Operator && (matches || !known)
}

// isAffectedBy reports whether the old or the new policy may match the object.
func (o object) isAffectedBy(c Change) bool {
	return c.New != nil && o.mayMatch(*c.New) ||
		slices.ContainsFunc(o.policies, func(p rmqtopology.Policy) bool { return c.replaces(p) && o.mayMatch(p) })
}

// candidates returns the policies that the broker might choose for the object. The zero policy stands for none.
func (o object) candidates(policies []rmqtopology.Policy) []rmqtopology.Policy {
	policies = slices.DeleteFunc(slices.Clone(policies), func(p rmqtopology.Policy) bool { return !o.mayMatch(p) })
	slices.SortFunc(policies, func(a, b rmqtopology.Policy) int {
		return cmp.Or(cmp.Compare(b.Priority, a.Priority), cmp.Compare(a.Name, b.Name))
	})
	for _, best := range policies {
		if _, known := o.match(best); known {
			return slices.DeleteFunc(policies, func(p rmqtopology.Policy) bool { return p.Priority < best.Priority })
		}
	}
	return append(policies, rmqtopology.Policy{})
}

// risks tries the changes in every order, and compares the policy that applies to the object before and after each
// change.
func (o object) risks(change Change, concurrent []Change, compare func(before, after rmqtopology.Policy) []Risk) []Risk {
	changes := []Change{change}
	for _, c := range concurrent {
		if len(changes) <= maxConcurrent && o.isAffectedBy(c) {
			changes = append(changes, c)
		}
	}
	var risks []Risk
	for appliedMask := range 1 << len(changes) { // a bit for each change that is already made
		policies, lastApplied := o.policies, ""
		for i, c := range changes {
			if appliedMask&(1<<i) != 0 {
				policies, lastApplied = c.Apply(policies), c.String()
			}
		}
		for i, next := range changes {
			// Skip a change that is already made. Also skip concurrent changes until changes[0], the change under
			// review, is made: such steps are checked when those changes are reviewed.
			if appliedMask&(1<<i) != 0 || i > 0 && appliedMask&1 == 0 {
				continue
			}
			for _, r := range o.stepRisks(policies, next, compare) {
				r.Accepted = r.Kind == Discards && next.AcceptsDiscards || r.Kind == Deletes && next.AcceptsDeletes
				if i > 0 && next.New != nil {
					r.OtherPolicy = next.New.Name
				} else if i > 0 {
					r.OtherPolicy = next.Old
				}
				if appliedMask != 0 {
					r.Problem += fmt.Sprintf(", if %s follows %s", next, lastApplied)
					r.Fix += ", or make the two changes in separate applies"
				}
				isDuplicate := slices.ContainsFunc(risks, func(existing Risk) bool {
					return existing.Kind == r.Kind && existing.Accepted == r.Accepted && existing.MaxMessages <= r.MaxMessages
				})
				if !isDuplicate && (i == 0 || !r.Accepted) {
					risks = append(risks, r)
				}
			}
		}
	}
	return risks
}

// stepRisks returns the risks of one step: making the change c while the given policies exist.
func (o object) stepRisks(
	policies []rmqtopology.Policy, c Change, compare func(before, after rmqtopology.Policy) []Risk,
) []Risk {
	before, after := o.candidates(policies), o.candidates(c.Apply(policies))
	if slices.EqualFunc(before, after, sameDefinition) {
		return nil
	}
	var risks []Risk
	for _, b := range before {
		for _, a := range after {
			for _, r := range compare(b, a) {
				switch {
				case b.Name == "" || a.Name == "" || a.Name == b.Name:
				case !c.replaces(b):
					r.Problem += fmt.Sprintf(" (%s displaces %s)", a, b)
				case !c.replaces(a):
					r.Problem += fmt.Sprintf(" (%s applies instead)", a)
				}
				risks = append(risks, r)
			}
		}
	}
	return risks
}

func sameDefinition(a, b rmqtopology.Policy) bool {
	return topology.CanonicalJSON(a.Definition) == topology.CanonicalJSON(b.Definition)
}

// isCopiedBy reports whether a queue's own policy has copied the policy that a change replaces.
func (o object) isCopiedBy(own rmqtopology.Policy, change Change) bool {
	return slices.ContainsFunc(o.policies, func(old rmqtopology.Policy) bool {
		return change.replaces(old) && own.Copies(old)
	})
}

// conflictRisks compares the new policy with the queue's own policy, and with others of the same priority.
func (o object) conflictRisks(q rmqtopology.Queue, change Change, concurrent []Change) []Risk {
	p := change.New
	if p == nil || !o.mayMatch(*p) {
		return nil
	}
	const mergeHint = "or let the queue copy it: list this policy in the depends_on of the queue's resource, and set " +
		"merge_policy = true there"
	switch own := rmqtopology.OwnPolicy(q.Name, o.policies); {
	case q.Policy != nil:
		return []Risk{{
			Kind: Conflict, Problem: fmt.Sprintf("queue %q gets its own policy, and only one policy applies", q.Name),
			Fix: "Exclude the queue from pattern, " + mergeHint,
		}}
	case own != nil && own.Priority <= p.Priority:
		return []Risk{{
			Kind: Conflict, Problem: fmt.Sprintf("queue %q would lose the settings in its own %s", q.Name, own),
			Fix: fmt.Sprintf("Exclude the queue from pattern, or set a priority below %d", own.Priority),
		}}
	case own != nil && o.isCopiedBy(*own, change):
		return nil // the queue's resource copies the new version too
	case own != nil:
		return []Risk{
			{
				Kind:    Surprise,
				Problem: fmt.Sprintf("queue %q ignores this policy, because its own %s applies", q.Name, own),
				Fix:     "Exclude the queue from pattern, " + mergeHint,
			},
		}
	}
	finalPolicies := change.Apply(o.policies)
	for _, c := range concurrent {
		finalPolicies = c.Apply(finalPolicies)
	}
	candidates := o.candidates(finalPolicies)
	for _, other := range candidates {
		matches, _ := o.match(other)
		isTied := matches && other.Name != "" && other.Priority == p.Priority && !sameDefinition(other, *p)
		if isTied && slices.ContainsFunc(candidates, change.replaces) {
			return []Risk{{
				Kind: Tie, Fix: "Give the policies different priorities, or narrow a pattern",
				Problem: fmt.Sprintf("queue %q also matches %s at priority %d, so it is undefined which one applies",
					q.Name, other, p.Priority),
			}}
		}
	}
	return nil
}
