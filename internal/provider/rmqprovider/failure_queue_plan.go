package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (r *failureQueueResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	r.modifyPlan(ctx, req, resp, r.resolveEdit)
}

func (r *failureQueueResource) resolveEdit(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) rmqplan.Edit {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[failureQueueModel](ctx, req, diags)
	if diags.HasError() {
		return rmqplan.Edit{}
	}

	e := r.beginPlan(ctx, orNil(plan), orNil(state), req, resp)
	if plan == nil {
		resolveTarget(e, state)
		return e.finish(ctx)
	}

	plan.Name, plan.Bindings = config.Name, config.Bindings
	identityKnown := e.resolveDefaults(ctx, &config.partModel, defaultSettingsVia())
	plan.refuseUnsupported(&plan.partModel, nil, map[string]attr.Value{"work_queue_type": plan.WorkQueueType}, diags)

	var extraKnown bool
	e.Extra, extraKnown = plan.extraArguments(diags)
	settingsKnown := tfutil.AllKnown([]attr.Value{plan.WorkQueueType, plan.SettingsVia, plan.MergePolicy})

	switch {
	case diags.HasError():
	case identityKnown && extraKnown && settingsKnown && plan.isKnown():
		r.resolveObjects(ctx, e, plan)
	default:
		r.resolveUnknown(ctx, e, plan)
	}

	if !plan.ID.IsUnknown() && !plan.ID.Equal(plan.Name) {
		r.Runtime.Claims.Add(failureIDKey(plan.ID), rmqchange.Keeps)
	}
	if e.Removal.MovesVHost {
		resolveTarget(e, state)
	}
	return e.finish(ctx)
}

// resolveUnknown plans a queue that depends on unknown values.
func (r *failureQueueResource) resolveUnknown(ctx context.Context, e *resolution, plan *failureQueueModel) {
	if prior, isUpdate := e.prior.(sideQueue); isUpdate {
		e.resolveUnknownChange(r.change(ctx, plan, prior, rmqtopology.Objects{}, e.req.Private), map[string]attr.Value{
			"name": plan.Name, "topic": plan.Topic, "convention": plan.Convention, "work_queue_type": plan.WorkQueueType,
			"queue_type": plan.QueueType, "extra_arguments": plan.ExtraArguments, "settings_via": plan.SettingsVia,
		})
	}
	if plan.Name.IsNull() {
		plan.Name = types.StringUnknown()
	}
	plan.ID, plan.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
	plan.Arguments = types.MapUnknown(types.StringType)
	plan.markBindingsUnknown()
	plan.markPoliciesUnknown()
}
