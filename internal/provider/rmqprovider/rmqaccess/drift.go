package rmqaccess

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/findings"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// effectPrinter names each object before its effect.
var effectPrinter = findings.Printer{
	Heading: func(f topology.Finding) string { return fmt.Sprintf("%s %q", f.Kind, f.Object) },
	Name:    findings.Plain.Name,
	Prose:   findings.Plain.Prose,
	Indent:  "  ",
}

// warnOfDrift states the effect of a policy that was edited outside Terraform. live is nil if it was deleted.
func (r *policyResource) warnOfDrift(
	ctx context.Context, view *rmqadmin.View, state *policyModel, live *rmqtopology.Policy, diags *diag.Diagnostics,
) {
	applied := state.policy()
	isImport := state.Pattern.IsNull()
	if isImport || applied == nil || rmqplan.SamePolicy(applied, live) {
		return
	}

	vhost := state.VHost.ValueString()
	objects, err := view.Routes(ctx, vhost)
	if g := r.Runtime.Gatherer(); !g.OK(err) {
		r.Runtime.Write(diags, g.Gaps.Check())
		return
	}

	effects := judge.PolicyDrift(*applied, objects, r.Runtime.Surroundings(ctx, vhost))

	object := fmt.Sprintf("Policy %q", applied.Name)
	detail := fmt.Sprintf("In vhost %q this has changed.\n%s", vhost, effectPrinter.Detail(effects))
	switch {
	case len(effects) == 0:
	case live == nil:
		tfutil.WarnOfDeletion(object, detail, diags)
	default:
		diags.AddWarning(object+" was changed outside Terraform", detail)
	}
}
