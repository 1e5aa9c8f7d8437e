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
	plan.VHost, plan.Convention, plan.ConsumerGroup, plan.Bindings = config.VHost, config.Convention, config.ConsumerGroup, config.Bindings
	var statePart *partModel
	isSecondPlan := state == nil && tfutil.IsReplacementCreate(ctx, req.Private)
	if state != nil {
		statePart = &state.partModel
	}
	plan.Migrating = types.BoolNull()
	plan.planSettingsVia(&config.partModel, statePart, defaultSettingsVia())
	identityKnown := planIdentity(ctx, r.Runtime, &plan.partModel, statePart, resp)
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
		plan.Policies = plan.unknownPolicyValue(queueArgumentsType)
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
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	if plan.mergesAtApply(ctx, req, resp) {
		plan.Policies = plan.unknownPolicyValue(queueArgumentsType)
		resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	}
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
	plan.fillPlanned(ctx, &p, plan.AcknowledgeWarnings, ladderTypeName)
	objects, mergeErr := withPolicies(ctx, r.Runtime, &plan.partModel, p.Acknowledged, objects, diags)
	var statePolicies map[string]map[string]string
	p.Objects = objects
	if state != nil {
		p.StateArguments = ladderArguments(state)
		if plan.usesPolicy() == state.usesPolicy() {
			statePolicies = argumentsByQueue(ctx, state.Policies)
		}
	}
	if !r.Runtime.CheckPlan(ctx, p, diags) {
		return
	}
	queues := objects.Queues
	if state == nil {
		queues = r.Runtime.WithLiveIgnoredArguments(ctx, p.VHost, queues, p.Ignore)
	}
	arguments := rmqplan.PlanArguments(queues, p.StateArguments, p.Ignore)
	plan.Arguments = argumentsMap(arguments)
	if !plan.AllowMessageLoss.ValueBool() {
		r.Runtime.CheckRoutes(ctx, p.VHost, "", objects.Queues, arguments, p.Acknowledged, diags)
	}
	plan.Policies = plan.unknownPolicyValue(queueArgumentsType)
	if mergeErr == nil {
		plan.Policies = plan.policiesOf(planPolicies(ctx, r.Runtime, &plan.partModel, objects.Queues, statePolicies, diags))
	} else {
		r.Runtime.WarnUnchecked(diags, mergeErr)
	}
	c := rmqplan.Change{VHost: p.VHost, After: objects}
	if state != nil {
		c = r.change(ctx, plan, state, objects, req.Private)
		r.Runtime.PlanChange(ctx, c, diags)
		if plan.isCustom() {
			warnOfKeptBindings(ctx, "Queue", p.VHost, plan.Name.ValueString(), state.Bindings, plan.Bindings, req.Private, diags)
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
	c := newChange(ctx, &plan.partModel, &plan.changeModel, &state.changeModel, true)
	c.After, c.LiveArguments = after, ladderArguments(state)
	c.Options.AllowMessageLoss = plan.AllowMessageLoss.ValueBool()
	c.Options.Discard = plan.DeleteNonEmpty.ValueBool()
	c.Before, _ = r.objects(ctx, state, nil)
	// If the state is invalid, fall back to the queues' names alone. Read reports the error.
	if len(c.Before.Queues) == 0 {
		c.Before.Queues = rmqchange.NamedQueues(ownedQueues(state))
	}
	if tfutil.WasImported(ctx, private) || plan.isCustom() && !state.isCustom() {
		c.KeepRoutes()
	}
	return c
}

// queuePlan lists the hold queues before and after the apply. The parameter before is nil for a create, and after is
// nil for a destroy.
func (m *holdLadderModel) queuePlan(before, after *holdLadderModel) rmqchange.QueuePlan {
	p := rmqchange.QueuePlan{
		Destroyed: after == nil, DeleteNonEmpty: m.DeleteNonEmpty.ValueBool(), Adopts: m.AdoptExisting.ValueBool(),
	}
	if before != nil {
		p.Before = rmqchange.QueueObjects(before.VHost.ValueString(), ownedQueues(before))
	}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Queues}) {
		p.After = rmqchange.QueueObjects(after.VHost.ValueString(), ownedQueues(after))
	}
	return p
}
