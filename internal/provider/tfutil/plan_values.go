package tfutil

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
)

// PlanModels decodes the configuration, plan and state of a request. plan is nil for a destroy, and state is nil for a
// create.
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

// ReplaceChanged requires a replacement for each attribute whose planned value is unknown or differs from the state.
// values maps each attribute's name to its state value and its planned value.
func ReplaceChanged(resp *resource.ModifyPlanResponse, values map[string][2]attr.Value) {
	for name, pair := range values {
		if !pair[0].Equal(pair[1]) {
			resp.RequiresReplace = append(resp.RequiresReplace, path.Root(name))
		}
	}
}
