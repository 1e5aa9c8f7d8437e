package rmqchange

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// ReportChecked reports the findings of a check that may find hazards. Terraform may plan the resource that removes a
// hazard later, so a strict run repeats the check until the other resources are planned.
func (rt *Runtime) ReportChecked(ctx context.Context, diags *diag.Diagnostics, check func() rmqplan.Findings) {
	for _, f := range check() {
		if !f.IsHazard {
			rt.Report(diags, f)
			continue
		}
		if _, wasReported := rt.reportedKeys.LoadOrStore(f.Key, true); f.Key != "" && wasReported {
			continue
		}

		isGone := func() bool {
			return !slices.ContainsFunc(check(), func(other rmqplan.Finding) bool { return other.Summary == f.Summary })
		}
		d := rt.RemovableHazardDiagnostic(f.Summary, f.Detail, func() bool { return rt.Claims.Await(ctx, isGone) })
		if d != nil && f.Attribute != "" {
			d = diag.WithPath(path.Root(f.Attribute), d)
		}
		diags.Append(d)
	}
}

// willUnbind reports whether the resources planned so far, or a step of an earlier apply, remove a binding.
func (rt *Runtime) willUnbind(ctx context.Context, vhost string, b rmqtopology.Binding) bool {
	if rt.Claims.Has(tfutil.ObjectKey("binding", vhost, BindingID(vhost, b)), Destroys|RenamesFrom) {
		return true
	}

	j, err := rt.Journal(ctx, vhost)
	return err == nil && j.WillUnbind(b)
}

// Surroundings returns the broker's version and a vhost's live policies, or the zero value if they cannot be read.
func (rt *Runtime) Surroundings(ctx context.Context, vhost string) (around rmqtopology.Surroundings) {
	view, err := rt.ViewForChecks()
	if err != nil {
		return around
	}

	// Other checks report these errors.
	if around.Policies, err = view.Policies(ctx, vhost); err == nil {
		around.Version, _ = view.Version(ctx)
	}
	return around
}
