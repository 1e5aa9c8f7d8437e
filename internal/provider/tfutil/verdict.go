package tfutil

import (
	"context"
	"maps"
	"slices"
	"sync"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-go/tfprotov6"
)

const strictAdvice = "\nThis is an error because the provider is strict. Terraform skips the resources that depend " +
	"on this one. To see their causes, or if this run removes the cause, run it without strict and REDELIVER_STRICT."

// verdict has the hazards of a strict plan.
type verdict struct {
	mu sync.Mutex
	// isPending has the title of each hazard. The value is true until an error has that title.
	isPending map[string]bool
	hasFailed bool
}

// FailForHazards returns the diagnostics of a resource's plan, with the errors of a strict provider.
//
// Terraform skips the resources that depend on a failed one, and with them their causes. So each hazard starts as a
// warning, and only the resource that waits last fails.
func (w *Waiter) FailForHazards(ctx context.Context, diags []*tfprotov6.Diagnostic) []*tfprotov6.Diagnostic {
	hasPending, hasFailed := w.verdict.status(diags)
	if hasPending && !hasFailed {
		diags = append(diags, w.waitForEnd(ctx)...)
	}

	if requestOf(ctx).hasWaitedLast || hasPending && hasFailed {
		return w.verdict.fail(diags)
	}
	return diags
}

// waitForEnd makes some resource wait until the others are planned. It returns the reports that they left here.
func (w *Waiter) waitForEnd(ctx context.Context) (reports []*tfprotov6.Diagnostic) {
	end := &Question{
		IsOpen: func(context.Context) bool { return true },
		Report: func(context.Context, *diag.Diagnostics) {},
	}

	var diags diag.Diagnostics
	Turn{others: w.wait(ctx, end)}.ReportForOthers(ctx, &diags)

	for _, d := range diags {
		severity := tfprotov6.DiagnosticSeverityWarning
		if d.Severity() == diag.SeverityError {
			severity = tfprotov6.DiagnosticSeverityError
		}
		reports = append(reports, &tfprotov6.Diagnostic{Severity: severity, Summary: d.Summary(), Detail: d.Detail()})
	}
	return reports
}

func (v *verdict) add(title string) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.isPending == nil {
		v.isPending = map[string]bool{}
	}
	if _, isKnown := v.isPending[title]; !isKnown {
		v.isPending[title] = true
	}
}

// status reports whether one of the diagnostics is a hazard without an error, and whether any hazard has an error.
func (v *verdict) status(diags []*tfprotov6.Diagnostic) (hasPending, hasFailed bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.ContainsFunc(diags, func(d *tfprotov6.Diagnostic) bool { return v.isPending[d.Summary] }), v.hasFailed
}

// fail gives each pending title an error. It gives it only one, because Terraform does not fold errors.
func (v *verdict) fail(diags []*tfprotov6.Diagnostic) []*tfprotov6.Diagnostic {
	v.mu.Lock()
	defer v.mu.Unlock()

	for _, title := range slices.Sorted(maps.Keys(v.isPending)) {
		if !v.isPending[title] {
			continue
		}
		v.isPending[title], v.hasFailed = false, true

		i := slices.IndexFunc(diags, func(d *tfprotov6.Diagnostic) bool { return d.Summary == title })
		if i < 0 {
			i = len(diags)
			diags = append(diags, &tfprotov6.Diagnostic{
				Summary: title,
				Detail:  "This is about another resource. The warning with this title has the details.",
			})
		}
		diags[i].Severity = tfprotov6.DiagnosticSeverityError
		diags[i].Detail += strictAdvice
	}
	return diags
}
