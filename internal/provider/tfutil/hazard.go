package tfutil

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
)

// ReportHazards adds a diagnostic for each hazard that acknowledge_warnings does not list. It is a warning, or an error
// if the provider is strict. ModifyPlan calls it with the hazards that remain after the apply, and not for a destroy.
func (rt *Run) ReportHazards(hazards []topology.Finding, acknowledged []string, diags *diag.Diagnostics) {
	rt.reportHazards(hazards, acknowledged, "", diags)
}

func (rt *Run) reportHazards(hazards []topology.Finding, acknowledged []string, advice string,
	diags *diag.Diagnostics,
) {
	for _, h := range hazards {
		if h.IsAcknowledged(acknowledged) {
			continue
		}

		detail := fmt.Sprintf("%s To accept this, add %q to acknowledge_warnings.%s", h, h.ID(), advice)
		diags.Append(rt.HazardDiagnostic(h.Title, detail))
	}
}

// Judge returns the hazards that the apply leaves, as far as it is planned. isFinal is true if no other resource can
// change them any more.
type Judge func(context.Context) (hazards []topology.Finding, isFinal bool)

// ReportOpenHazards is [Run.ReportHazards] for hazards that another resource of the plan may remove.
func (rt *Run) ReportOpenHazards(
	ctx context.Context, diags *diag.Diagnostics, subject string, acknowledged []string, judge Judge,
) {
	isNews := func(h topology.Finding) bool { return !h.IsAcknowledged(acknowledged) && !rt.HasReported(h.Title) }

	rt.Ask(ctx, diags, Question{
		Subject: subject,
		IsOpen: func(ctx context.Context) bool {
			hazards, isFinal := judge(ctx)
			return !isFinal && slices.ContainsFunc(hazards, isNews)
		},
		Report: func(ctx context.Context, diags *diag.Diagnostics) {
			hazards, isFinal := judge(ctx)
			advice := "\n" + findings.UnseenResourceAdvice
			if isFinal {
				advice = ""
			}
			rt.reportHazards(hazards, acknowledged, advice, diags)
		},
	})
}

// HasReported reports whether the run has reported a hazard with this title. Another one with the same cause then
// needs no wait, because it cannot change the verdict.
func (rt *Run) HasReported(title string) bool {
	_, isReported := rt.hazardTitles.Load(title)
	return isReported
}

// HazardDiagnostic returns the warning for a hazard that is not acknowledged. If the provider is strict,
// [Waiter.FailForHazards] fails the plan for it.
func (rt *Run) HazardDiagnostic(title, detail string) diag.Diagnostic {
	rt.hazardTitles.Store(title, true)
	if rt.isStrict && !rt.Applying.Load() {
		rt.waiter.verdict.add(title)
	}
	return diag.NewWarningDiagnostic(title, detail)
}

// WarnOfDeletion reports in a Read that an object in the state no longer exists. The plan shows only an ordinary
// create. The parameter object starts the title, such as `Queue "orders"`, and effect has full sentences.
func WarnOfDeletion(object, effect string, diags *diag.Diagnostics) {
	diags.AddWarning(object+" was deleted outside Terraform", effect)
}
