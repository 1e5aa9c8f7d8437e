package rmqplan

import (
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/impact"
)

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
	keyOf := func(r impact.Risk) impact.Risk {
		return impact.Risk{Kind: r.Kind, Fix: r.Fix, Accepted: r.Accepted, OtherPolicy: r.OtherPolicy}
	}
	for _, g := range findings.GroupBy(risks, keyOf) {
		f := newWarning(riskSummaries[g[0].Kind], describeRisks(vhost, c, g, isDelete))
		if IsBlocking(g[0]) {
			f.Severity = topology.SeverityError
		}
		found = append(found, f)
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
		fmt.Fprintf(&text, "Keep the policy, or replace its settings in an earlier apply. To accept the loss, apply "+
			"%s = true before you remove it.", overrideAttribute)
	default:
		fmt.Fprintf(&text, "%s. To accept the loss, set %s = true.", risk.Fix, overrideAttribute)
	}
	return text.String()
}
