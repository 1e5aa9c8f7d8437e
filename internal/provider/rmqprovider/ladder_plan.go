package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
)

func (r *holdLadderResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	r.modifyPlan(ctx, req, resp, r.resolveEdit)
}

func (r *holdLadderResource) resolveEdit(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) rmqplan.Edit {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[holdLadderModel](ctx, req, diags)
	if diags.HasError() {
		return rmqplan.Edit{}
	}

	e := r.beginPlan(ctx, orNil(plan), orNil(state), req, resp)
	if plan == nil {
		if state.isCustom() {
			resolveTarget(e, state)
		}
		return e.finish(ctx)
	}

	plan.Bindings = config.Bindings
	identityKnown := e.resolveDefaults(ctx, &config.partModel, defaultSettingsVia())
	plan.refuseUnsupported(&plan.partModel, map[string]attr.Value{"name": plan.Name}, map[string]attr.Value{
		"jitter_shards": plan.JitterShards, "jitter_factor": plan.JitterFactor, "sequence_shards": plan.SequenceShards,
	}, diags)

	var extraKnown bool
	e.Extra, extraKnown = plan.extraArguments(diags)
	_, delaysKnown, _ := tfutil.Durations(ctx, plan.Delays)
	settings := []attr.Value{plan.JitterShards, plan.JitterFactor, plan.SequenceShards, plan.SettingsVia, plan.MergePolicy}

	switch {
	case diags.HasError():
	case identityKnown && extraKnown && delaysKnown && plan.isKnown() && tfutil.AllKnown(settings):
		r.resolveObjects(ctx, e, plan)
		e.KeepsRoutes = !plan.AllowMessageLoss.ValueBool()
	default:
		plan.ID, plan.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
		plan.Queues, plan.Arguments = types.ListUnknown(holdRefType), types.MapUnknown(queueArgumentsType)
		plan.markBindingsUnknown()
		plan.markPoliciesUnknown()
	}

	if !e.IsReplacementCreate {
		tfutil.SetFlag(ctx, resp.Private, awaitUsersKey, e.Removal.MovesVHost, diags)
	}
	return e.finish(ctx)
}
