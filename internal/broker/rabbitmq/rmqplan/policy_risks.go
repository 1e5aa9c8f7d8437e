package rmqplan

import (
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

// PolicyFacts are the facts about the write of a policy resource. A zero value finds nothing.
type PolicyFacts struct {
	Access
	// ClaimedTwice describes a policy that two resources claim. So does -replace, which plans a resource twice.
	ClaimedTwice string
	// NoPolicymaker is set if the provider's user lacks the tag for policies, and may change other objects.
	NoPolicymaker error

	// Change is the write. Live is the broker's policy with the new name, or nil.
	Change impact.Change
	Live   *rmqtopology.Policy
	// TrialRefusal is RabbitMQ's reason for rejecting the policy in a trial.
	TrialRefusal string
	Full         []FullQueue
}

// Check refuses a write that apply would refuse. [CheckRisks] judges its effect on messages.
func (p PolicyFacts) Check() Findings {
	twice := newRefusal("Two resources manage one policy", fmt.Sprintf("This plan has %s twice. If only the address "+
		"changed, add a moved block. If it is named in -replace, update it in place instead. Otherwise rename one.",
		p.ClaimedTwice))
	rejected := newRefusal("RabbitMQ refuses the policy", fmt.Sprintf("RabbitMQ would refuse %s: %s. Correct "+
		"definition, pattern or apply_to, or enable the plugin that provides the setting.", p.Object, p.TrialRefusal))

	return slices.Concat(
		twice.When(p.ClaimedTwice != ""), p.Access.Check(), refuseError(noPolicymakerTitle, "", p.NoPolicymaker),
		CheckPolicyName(p.Object, p.ImportBlock, p.Change.Old, p.Change.New, p.Live),
		rejected.When(p.TrialRefusal != ""), checkFull(p.Full),
	)
}

const noPolicymakerTitle = "Policies cannot be written"

// CheckPolicyName refuses to overwrite another policy. live has the wanted name, or is nil. An identical policy is
// adopted, because a killed apply may have left it.
func CheckPolicyName(object, importBlock, oldName string, want, live *rmqtopology.Policy) Findings {
	isTaken := live != nil && oldName != want.Name
	if isTaken && !SamePolicy(live, want) {
		return Findings{newRefusal("The policy already exists", "").Because(ExistsError(object, importBlock))}
	}
	return newWarning("The policy exists and is adopted", fmt.Sprintf("RabbitMQ already has %s, exactly as configured. "+
		"If another configuration manages it, choose another name.", object)).When(isTaken)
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

// MayResolve reports whether a risk blocks the change, but could be removed by another resource of the same run.
func MayResolve(risk impact.Risk) bool { return IsBlocking(risk) && risk.Kind != impact.Deletes }

// CheckRisks reports the risks of a policy's change, with one finding for those that have the same kind and fix.
func CheckRisks(vhost string, c impact.Change, risks []impact.Risk, isDelete bool) (found Findings) {
	keyOf := func(r impact.Risk) impact.Risk {
		return impact.Risk{Kind: r.Kind, Fix: r.Fix, Accepted: r.Accepted, OtherPolicy: r.OtherPolicy}
	}
	for _, g := range findings.GroupBy(risks, keyOf) {
		f := newWarning(riskSummaries[g[0].Kind], describeRisks(vhost, c, g, isDelete))
		if IsBlocking(g[0]) {
			f.Severity = topology.SeverityError
		}
		f.IsProvisional = MayResolve(g[0])
		found = append(found, f)
	}
	return found
}

func describeRisks(vhost string, c impact.Change, group []impact.Risk, isDelete bool) string {
	const maxListed = 3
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
		fmt.Fprintf(&text, "Keep the policy, or replace its settings in an earlier apply. To accept the loss, apply "+
			"%s = true before you remove it.", overrideAttribute)
	default:
		fmt.Fprintf(&text, "%s. To accept the loss, set %s = true.", risk.Fix, overrideAttribute)
	}
	return text.String()
}
