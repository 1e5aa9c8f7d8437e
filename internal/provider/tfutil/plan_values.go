package tfutil

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
)

// PlanModels reads what a plan is about. plan is nil where the resource is to be destroyed, state where there is none.
func PlanModels[T any](ctx context.Context, req resource.ModifyPlanRequest, diags *diag.Diagnostics) (config, plan, state *T) {
	read := func(isNull bool, get func(context.Context, any) diag.Diagnostics) *T {
		if isNull {
			return nil
		}
		model := new(T)
		diags.Append(get(ctx, model)...)
		return model
	}
	return read(req.Config.Raw.IsNull(), req.Config.Get), read(req.Plan.Raw.IsNull(), req.Plan.Get), read(req.State.Raw.IsNull(), req.State.Get)
}

// ReplaceChanged asks for a replacement where an attribute is not, or may turn out not to be, what the state has.
func ReplaceChanged(resp *resource.ModifyPlanResponse, values map[string][2]attr.Value) {
	for name, pair := range values {
		if !pair[0].Equal(pair[1]) {
			resp.RequiresReplace = append(resp.RequiresReplace, path.Root(name))
		}
	}
}

// ReplaceUnknown asks for a replacement of an existing queue where its arguments depend on something that is not known
// yet. They may turn out to be the same, but an apply can do no more than its plan said. The command line marks no
// dynamic attribute as the reason, so that the arguments are named too.
func ReplaceUnknown(resp *resource.ModifyPlanResponse, values map[string]attr.Value) {
	for name, value := range values {
		if !FullyKnown(value) {
			resp.RequiresReplace = append(resp.RequiresReplace, path.Root(name), path.Root("arguments"))
		}
	}
}
