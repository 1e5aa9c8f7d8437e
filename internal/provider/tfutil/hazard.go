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
	if !rt.isStrict || rt.Applying.Load() {
		return diag.NewWarningDiagnostic(title, detail)
	}
	return diag.NewErrorDiagnostic(title, detail+"\nThis is an error because the provider is strict.")
}

// WarnOfDeletion reports in a Read that an object in the state no longer exists. The plan shows only an ordinary
// create. The parameter object starts the title, such as `Queue "orders"`, and effect has full sentences.
func WarnOfDeletion(object, effect string, diags *diag.Diagnostics) {
	diags.AddWarning(object+" was deleted outside Terraform", effect)
}
