package rmqprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (r *holdLadderResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[holdLadderModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.checkQueues(ctx, state.queuePlan(state, nil), &resp.Diagnostics)
		if state.custom() {
			planTargetDestroy(ctx, r.rt, &state.partModel, &state.sideQueueModel, resp)
		}
		return
	}
	plan.VHost, plan.Convention, plan.ConsumerGroup, plan.Bindings = config.VHost, config.Convention, config.ConsumerGroup, config.Bindings
	var before *partModel
	replacing := state == nil && tfutil.IsSecondPlan(ctx, req.Private)
	if state != nil {
		before = &state.partModel
	}
	plan.Migrating = types.BoolNull()
	plan.planVia(&config.partModel, before, defaultVia())
	known := planIdentity(ctx, r.rt, &plan.partModel, before, resp)
	plan.refuseMisplaced(&plan.partModel, map[string]attr.Value{"name": plan.Name}, map[string]attr.Value{
		"jitter_shards": plan.JitterShards, "jitter_factor": plan.JitterFactor, "sequence_shards": plan.SequenceShards,
	}, &resp.Diagnostics)
	extra, extraKnown := plan.extra(&resp.Diagnostics)
	_, delaysKnown, _ := tfutil.Durations(ctx, plan.Delays)
	if resp.Diagnostics.HasError() {
		return
	}
	replaced, current := len(resp.RequiresReplace) > 0, state
	if replaced {
		current = nil
	}
	settings := []attr.Value{plan.JitterShards, plan.JitterFactor, plan.SequenceShards, plan.SettingsVia, plan.MergePolicy}
	if known && extraKnown && delaysKnown && plan.known() && tfutil.AllKnown(settings) {
		r.planKnown(ctx, plan, current, planned{extra: extra, exists: state != nil, replacing: replacing}, req, &resp.Diagnostics)
	} else {
		plan.ID, plan.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
		plan.Queues, plan.Arguments = types.ListUnknown(holdRefType), types.MapUnknown(queueArgumentsType)
		plan.unknown()
		plan.Policies = plan.policyUnknown(queueArgumentsType)
	}
	if resp.Diagnostics.HasError() {
		return
	}
	if !replacing {
		setFlag(ctx, resp.Private, awaitKey, replaced, &resp.Diagnostics)
	}
	queues := plan.queuePlan(state, plan)
	queues.replaced, queues.second = replaced, replacing
	r.rt.checkQueues(ctx, queues, &resp.Diagnostics)
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	if plan.mergesLater(ctx, req, resp) {
		plan.Policies = plan.policyUnknown(queueArgumentsType)
		resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	}
}

// planKnown plans a ladder whose configuration is known. state is nil if the ladder is created.
func (r *holdLadderResource) planKnown(ctx context.Context, plan, state *holdLadderModel, p planned, req resource.ModifyPlanRequest, diags *diag.Diagnostics) {
	objects, err := r.objects(ctx, plan, p.extra)
	if AddBrokerError(diags, "Invalid hold ladder", err); err != nil {
		return
	}
	r.fill(plan, objects, diags)
	plan.fillPlanned(ctx, &p, plan.AcknowledgeWarnings, ladderTypeName)
	objects, unmerged := withPolicies(ctx, r.rt, &plan.partModel, p.acknowledged, objects, diags)
	var havePolicies map[string]map[string]string
	if p.objects = objects; state != nil {
		if p.have = ladderArguments(state); plan.viaPolicy() == state.viaPolicy() {
			havePolicies = argumentsByQueue(ctx, state.Policies)
		}
	}
	if !r.rt.checkPlan(ctx, p, diags) {
		return
	}
	queues := objects.Queues
	if state == nil {
		queues = r.rt.keepLive(ctx, p.vhost, queues, p.ignore)
	}
	arguments := planArguments(queues, p.have, p.ignore)
	if plan.Arguments = argumentsMap(arguments); !plan.AllowMessageLoss.ValueBool() {
		r.rt.checkRoutes(ctx, p.vhost, "", objects.Queues, arguments, p.acknowledged, diags)
	}
	if plan.Policies = plan.policyUnknown(queueArgumentsType); unmerged == nil {
		plan.Policies = plan.policiesOf(planPolicies(ctx, r.rt, &plan.partModel, objects.Queues, havePolicies, diags))
	} else {
		r.rt.sayUnchecked(diags, unmerged)
	}
	c := change{vhost: p.vhost, after: objects}
	if state != nil {
		c = r.change(ctx, plan, state, objects, req.Private)
		r.rt.planChange(ctx, c, diags)
	}
	if plan.custom() {
		r.rt.checkAddedBindings(ctx, c, state != nil, false, diags)
	}
}

// change returns the change from state to the planned objects.
func (r *holdLadderResource) change(ctx context.Context, plan, state *holdLadderModel, after rmqtopology.Objects, private tfutil.PrivateState) change {
	c := newChange(ctx, &plan.partModel, &plan.changeModel, &state.changeModel, true)
	c.after, c.have = after, ladderArguments(state)
	c.options.AllowMessageLoss = plan.AllowMessageLoss.ValueBool()
	c.options.Discard = plan.DeleteNonEmpty.ValueBool()
	if c.before, _ = r.objects(ctx, state, nil); len(c.before.Queues) == 0 { // Read reports an invalid state
		c.before.Queues = namedQueues(ownedQueues(state))
	}
	if tfutil.WasImported(ctx, private) || plan.custom() && !state.custom() {
		c.keepRoutes()
	}
	return c
}

// queuePlan lists the hold queues before and after. Either is nil if there is no ladder.
func (m *holdLadderModel) queuePlan(before, after *holdLadderModel) queuePlan {
	p := queuePlan{destroyed: after == nil, deleteNonEmpty: m.DeleteNonEmpty.ValueBool(), adopts: m.AdoptExisting.ValueBool()}
	if before != nil {
		p.before = queueObjects(before.VHost.ValueString(), ownedQueues(before))
	}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Queues}) {
		p.after = queueObjects(after.VHost.ValueString(), ownedQueues(after))
	}
	return p
}
