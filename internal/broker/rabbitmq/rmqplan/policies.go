package rmqplan

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// RefusePolicyConflict refuses a queue's own policy if another policy matches, because RabbitMQ applies only one. If
// the queue's own policy already applies, rewriting it loses none of the other policy's settings, so that is allowed.
func RefusePolicyConflict(
	q rmqtopology.Queue, policies []rmqtopology.Policy, livePolicy, vhost string, merge bool,
) error {
	if q.Policy == nil || merge {
		return nil
	}
	otherPolicies := q.OtherPolicies(policies, livePolicy)
	if len(otherPolicies) == 0 || ownPolicyOutranks(q, policies, otherPolicies[0]) {
		return nil
	}
	return policyConflictError(q, otherPolicies[0], vhost)
}

// ownPolicyOutranks reports whether the queue's own policy exists, and outranks other both now and as planned.
func ownPolicyOutranks(q rmqtopology.Queue, policies []rmqtopology.Policy, other rmqtopology.Policy) bool {
	ownPolicy := rmqtopology.OwnPolicy(q.Name, policies)
	return ownPolicy != nil && min(ownPolicy.Priority, q.Policy.Priority) > other.Priority
}

func policyConflictError(q rmqtopology.Queue, other rmqtopology.Policy, vhost string) error {
	consequence := "the queue's own policy would override the other"
	if other.Priority >= q.Policy.Priority {
		consequence = "the other policy would override the queue's own settings"
	}
	matchText := "matches"
	if other.MayMatch(q) {
		matchText = "has a pattern that cannot be evaluated and may match"
	}
	return fmt.Errorf("%s (pattern %q, priority %d, which sets %s) %s queue %q in vhost %q too. RabbitMQ applies only "+
		"one policy to a queue, so %s. Exclude the queue from that pattern, set merge_policy = true to copy its keys, "+
		"or set settings_via = %q",
		other, other.Pattern, other.Priority, strings.Join(slices.Sorted(maps.Keys(other.Definition)), ", "), matchText,
		q.Name, vhost, consequence, rmqtopology.ViaArguments)
}

// checkPolicyConflicts refuses a queue's own policy if another policy matches. It only warns if the queue's own policy
// already applies.
func (r Resource) checkPolicyConflicts(f Facts) Findings {
	for _, q := range r.Objects.Queues {
		if q.Policy == nil || r.Merge || !f.Queues.Known {
			continue
		}
		livePolicy := f.Queues.Value[q.Name].Policy
		if err := RefusePolicyConflict(q, f.Policies.Value, livePolicy, r.VHost, false); err != nil {
			return Findings{newRefusal("Another policy matches the queue", "").because(err).at("settings_via")}
		}
		if others := q.OtherPolicies(f.Policies.Value, livePolicy); len(others) > 0 && !r.acknowledges(WarningPolicy) {
			return Findings{newWarning(fmt.Sprintf("Another policy is overridden: %s", others[0]),
				fmt.Sprintf("The queue's own policy already exists and takes precedence. If this is intended, set "+
					"acknowledge_warnings = [%q].", WarningPolicy)).
				because(policyConflictError(q, others[0], r.VHost)).at("settings_via")}
		}
	}
	return nil
}

// IsBlocking reports whether a risk refuses the change of a policy.
func IsBlocking(risk impact.Risk) bool { return !risk.Accepted && risk.Kind != impact.Surprise }

var riskSummaries = map[impact.Kind]string{
	impact.Conflict: "The policy conflicts with a queue's own policy",
	impact.Tie:      "Two policies have the same priority",
	impact.Discards: "The change of a policy loses messages",
	impact.Deletes:  "The change of a policy removes stored messages",
	impact.Surprise: "The policy may not do what is intended",
}

var overrideAttributes = map[impact.Kind]string{
	impact.Discards: "allow_message_loss", impact.Deletes: "delete_non_empty",
}

// CheckRisks reports the risks of a policy's change, with one finding for those that have the same kind and fix.
func CheckRisks(vhost string, c impact.Change, risks []impact.Risk, isDelete bool) (found Findings) {
	var groups [][]impact.Risk
	for _, risk := range risks {
		index := slices.IndexFunc(groups, func(g []impact.Risk) bool {
			return g[0].Kind == risk.Kind && g[0].Fix == risk.Fix && g[0].Accepted == risk.Accepted &&
				g[0].OtherPolicy == risk.OtherPolicy
		})
		if index < 0 {
			index, groups = len(groups), append(groups, nil)
		}
		groups[index] = append(groups[index], risk)
	}
	for _, g := range groups {
		found = append(found, Finding{
			Refuses: IsBlocking(g[0]), Summary: riskSummaries[g[0].Kind], Detail: describeRisks(vhost, c, g, isDelete),
		})
	}
	return found
}

func describeRisks(vhost string, c impact.Change, group []impact.Risk, isDelete bool) string {
	const maxListed = 10
	var text strings.Builder
	fmt.Fprintf(&text, "After %s in vhost %q:\n", c, vhost)
	for _, risk := range group[:min(len(group), maxListed)] {
		fmt.Fprintf(&text, "- %s\n", risk.Problem)
	}
	if unlistedCount := len(group) - maxListed; unlistedCount > 0 {
		fmt.Fprintf(&text, "- and %d more\n", unlistedCount)
	}
	risk := group[0]
	overrideAttribute := overrideAttributes[risk.Kind]
	switch {
	case risk.Accepted:
		return strings.TrimSpace(text.String())
	case overrideAttribute == "":
		fmt.Fprintf(&text, "%s.", risk.Fix)
	case risk.OtherPolicy != "":
		fmt.Fprintf(&text, "%s. To accept the loss, policy %q needs %s = true. Apply that first if the plan removes it.",
			risk.Fix, risk.OtherPolicy, overrideAttribute)
	case isDelete:
		fmt.Fprintf(&text, "Keep the policy, or replace its settings first. To accept the loss, apply %s = true "+
			"before you remove it.", overrideAttribute)
	default:
		fmt.Fprintf(&text, "%s. To accept the loss, set %s = true.", risk.Fix, overrideAttribute)
	}
	return text.String()
}
