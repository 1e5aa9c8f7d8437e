package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (r *holdLadderResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[holdLadderModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.Runtime.CheckQueues(ctx, state.queuePlan(state, nil), &resp.Diagnostics)
		if state.isCustom() {
			planTargetDestroy(ctx, r.Runtime, &state.partModel, &state.sideQueueModel, resp)
		}
		return
	}
	plan.Bindings = config.Bindings
	isSecondPlan := state == nil && tfutil.IsReplacementCreate(ctx, req.Private)
	identityKnown := r.lifecycle().beginPlan(ctx, &config.partModel, plan, orNil(state), defaultSettingsVia(), resp)
	plan.refuseUnsupported(&plan.partModel, map[string]attr.Value{"name": plan.Name}, map[string]attr.Value{
		"jitter_shards": plan.JitterShards, "jitter_factor": plan.JitterFactor, "sequence_shards": plan.SequenceShards,
	}, &resp.Diagnostics)
	extra, extraKnown := plan.extraArguments(&resp.Diagnostics)
	_, delaysKnown, _ := tfutil.Durations(ctx, plan.Delays)
	if resp.Diagnostics.HasError() {
		return
	}
	requiresReplace, priorState := len(resp.RequiresReplace) > 0, state
	if requiresReplace {
		priorState = nil
	}
	settings := []attr.Value{plan.JitterShards, plan.JitterFactor, plan.SequenceShards, plan.SettingsVia, plan.MergePolicy}
	if identityKnown && extraKnown && delaysKnown && plan.isKnown() && tfutil.AllKnown(settings) {
		r.planKnown(ctx, plan, priorState,
			rmqplan.Resource{
				Extra: extra, Exists: state != nil, IsReplacementCreate: isSecondPlan,
			}, req, &resp.Diagnostics)
	} else {
		plan.ID, plan.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
		plan.Queues, plan.Arguments = types.ListUnknown(holdRefType), types.MapUnknown(queueArgumentsType)
		plan.markBindingsUnknown()
		plan.markPoliciesUnknown()
	}
	if resp.Diagnostics.HasError() {
		return
	}
	if !isSecondPlan {
		setFlag(ctx, resp.Private, awaitUsersKey, requiresReplace, &resp.Diagnostics)
	}
	queues := plan.queuePlan(state, plan)
	queues.Replaced, queues.IsReplacementCreate = requiresReplace, isSecondPlan
	r.Runtime.CheckQueues(ctx, queues, &resp.Diagnostics)
	savePlan(ctx, plan, req, resp)
}

// planKnown plans a ladder whose configuration is known. The parameter state is nil if the ladder is created.
func (r *holdLadderResource) planKnown(
	ctx context.Context, plan, state *holdLadderModel, p rmqplan.Resource, req resource.ModifyPlanRequest,
	diags *diag.Diagnostics,
) {
	objects, err := r.objects(ctx, plan, p.Extra)
	AddBrokerError(diags, "Invalid hold ladder", err)
	if err != nil {
		return
	}
	r.setComputed(plan, objects, diags)
	p.Objects = objects
	objects, ok := r.lifecycle().planKnown(ctx, plan, orNil(state), p, diags)
	if !ok {
		return
	}
	vhost := plan.VHost.ValueString()
	if !plan.AllowMessageLoss.ValueBool() {
		r.Runtime.CheckRoutes(ctx, vhost, "", objects.Queues, plan.queueArguments(ctx), plan.acknowledged(ctx), diags)
	}
	c := rmqplan.Change{VHost: vhost, After: objects}
	if state != nil {
		c = r.change(ctx, plan, state, objects, req.Private)
		r.Runtime.PlanChange(ctx, c, diags)
		if plan.isCustom() {
			warnOfKeptBindings(ctx, "Queue", vhost, plan.Name.ValueString(), state.Bindings, plan.Bindings, req.Private, diags)
		}
	}
	if plan.isCustom() {
		r.Runtime.CheckAddedBindings(ctx, c, state != nil, false, diags)
	}
}

// change returns the change from state to the planned objects.
func (r *holdLadderResource) change(
	ctx context.Context, plan, state *holdLadderModel, after rmqtopology.Objects, private tfutil.PrivateState,
) rmqplan.Change {
	before, _ := r.objects(ctx, state, nil)
	c := newChange(ctx, plan, state, before, after, true, private)
	c.Options.AllowMessageLoss, c.Options.Discard = plan.AllowMessageLoss.ValueBool(), plan.DeleteNonEmpty.ValueBool()
	return c
}

// queuePlan lists the hold queues before and after the apply. The parameter before is nil for a create, and after is
// nil for a destroy.
func (m *holdLadderModel) queuePlan(before, after *holdLadderModel) rmqchange.QueuePlan {
	p := rmqchange.QueuePlan{
		Destroyed: after == nil, DeleteNonEmpty: m.DeleteNonEmpty.ValueBool(), Adopts: m.AdoptExisting.ValueBool(),
	}
	if before != nil {
		p.Before = rmqchange.QueueObjects(before.VHost.ValueString(), before.queueNames())
	}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Queues}) {
		p.After = rmqchange.QueueObjects(after.VHost.ValueString(), after.queueNames())
	}
	return p
}
