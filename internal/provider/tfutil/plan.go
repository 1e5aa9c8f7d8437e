package tfutil

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
)

// ValueOrDefault returns the configured value if it is not null. Otherwise it returns fallback, which is the provider's
// default. If that default is not known yet, it returns the state's value.
func ValueOrDefault(configured, fallback, state types.String) types.String {
	switch {
	case !configured.IsNull():
		return configured
	case !fallback.IsUnknown():
		return fallback
	default:
		return state
	}
}

// PlanModels decodes the configuration, plan and state of a request. plan is nil for a destroy, and state is nil for a
// create.
func PlanModels[T any](
	ctx context.Context, req resource.ModifyPlanRequest, diags *diag.Diagnostics,
) (config, plan, state *T) {
	read := func(isNull bool, get func(context.Context, any) diag.Diagnostics) *T {
		if isNull {
			return nil
		}
		model := new(T)
		diags.Append(get(ctx, model)...)
		return model
	}
	req.State = PriorState(ctx, req)
	return read(req.Config.Raw.IsNull(), req.Config.Get), read(req.Plan.Raw.IsNull(), req.Plan.Get),
		read(req.State.Raw.IsNull(), req.State.Get)
}

// Differs reports whether a planned value is known to differ from the state's.
func Differs(state, planned attr.Value) bool { return !planned.IsUnknown() && !state.Equal(planned) }

// ReplaceChanged calls [Run.Replace] if an attribute [Differs].
func (rt *Run) ReplaceChanged(resp *resource.ModifyPlanResponse, name string, state, planned attr.Value) {
	if Differs(state, planned) {
		rt.Replace(resp, path.Root(name))
	}
}

// Replace requires a replacement because of an attribute. It refuses in a run that has refreshed nothing. That is an
// apply whose plan did not know the value and showed an update: an apply plans a replacement again only as a create.
func (rt *Run) Replace(resp *resource.ModifyPlanResponse, attribute path.Path) {
	resp.RequiresReplace = append(resp.RequiresReplace, attribute)
	if !rt.Refreshed.Load() {
		resp.Diagnostics.AddAttributeError(attribute, "The new value needs a replacement", fmt.Sprintf("The value of %s "+
			"has changed, and no plan with a refresh has shown that. The resource was not changed. Apply again, without "+
			"-refresh=false. The plan then shows the replacement. If the value is unknown in every plan, add "+
			"-replace=ADDRESS.", attribute))
	}
}
