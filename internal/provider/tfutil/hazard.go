package tfutil

import (
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
)

// ReportHazards adds a diagnostic for each hazard that acknowledge_warnings does not list. It is a warning, or an error
// if the provider is strict. ModifyPlan calls it with the hazards that remain after the apply, and not for a destroy.
func (rt *Run) ReportHazards(hazards []drift.Hazard, acknowledged []string, diags *diag.Diagnostics) {
	for _, h := range hazards {
		if h.IsAcknowledged(acknowledged) {
			continue
		}

		detail := fmt.Sprintf("%s To accept this, add %q to acknowledge_warnings.", h, h.ID())
		diags.Append(rt.HazardDiagnostic(h.Title, detail))
	}
}

// HazardDiagnostic returns the diagnostic for a hazard that is not acknowledged.
func (rt *Run) HazardDiagnostic(title, detail string) diag.Diagnostic {
	return rt.RemovableHazardDiagnostic(title, detail, func() bool { return false })
}

// RemovableHazardDiagnostic is [Run.HazardDiagnostic] for a hazard whose cause another resource of this plan may
// remove. Only a strict run calls isRemoved, which may wait for the other resources. A removed hazard gives nil.
//
// Only the first hazard with a title fails a strict plan. Terraform does not fold errors, and it needs free workers to
// plan the other resources.
func (rt *Run) RemovableHazardDiagnostic(title, detail string, isRemoved func() bool) diag.Diagnostic {
	warning := diag.NewWarningDiagnostic(title, detail)
	if !rt.isStrict {
		return warning
	}
	if _, isReported := rt.hazardTitles.LoadOrStore(title, true); isReported {
		return warning
	}

	switch {
	case isRemoved():
		rt.hazardTitles.Delete(title)
		return nil
	case rt.Applying.Load():
		return warning
	default:
		return diag.NewErrorDiagnostic(title, detail+"\nThis is an error because the provider is strict. If this run "+
			"removes the cause, run it without strict and REDELIVER_STRICT.")
	}
}

// WarnOfDeletion reports in a Read that an object in the state no longer exists. The plan shows only an ordinary
// create. The parameter object starts the title, such as `Queue "orders"`, and effect has full sentences.
func WarnOfDeletion(object, effect string, diags *diag.Diagnostics) {
	diags.AddWarning(object+" was deleted outside Terraform", effect)
}
