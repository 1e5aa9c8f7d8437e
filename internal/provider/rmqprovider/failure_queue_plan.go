package rmqprovider

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

func (r *failureQueueResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[failureQueueModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.Runtime.CheckQueues(ctx, state.queuePlan(state, nil), &resp.Diagnostics)
		planTargetDestroy(ctx, r.Runtime, &state.partModel, &state.sideQueueModel, resp)
		return
	}
	plan.VHost, plan.Convention, plan.ConsumerGroup, plan.Name = config.VHost, config.Convention, config.ConsumerGroup, config.Name
	plan.Bindings, plan.Migrating = config.Bindings, types.BoolNull()
	var before *partModel
	replacing := state == nil && tfutil.IsSecondPlan(ctx, req.Private)
	if state != nil {
		before = &state.partModel
	}
	plan.planVia(&config.partModel, before, defaultVia())
	known := planIdentity(ctx, r.Runtime, &plan.partModel, before, resp)
	plan.refuseMisplaced(&plan.partModel, nil, map[string]attr.Value{"work_queue_type": plan.WorkQueueType}, &resp.Diagnostics)
	extra, extraKnown := plan.extra(&resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	replaced, current := len(resp.RequiresReplace) > 0, state
	if replaced {
		current = nil
	}
	if known && extraKnown && plan.known() && tfutil.AllKnown([]attr.Value{plan.WorkQueueType, plan.SettingsVia, plan.MergePolicy}) {
		r.planKnown(ctx, plan, current, rmqchange.Planned{Extra: extra, Exists: state != nil, Replacing: replacing}, req,
			resp)
	} else {
		r.planUnknown(ctx, plan, current, req, resp)
	}
	if resp.Diagnostics.HasError() {
		return
	}
	queues := plan.queuePlan(state, plan)
	queues.Replaced, queues.Second = replaced, replacing
	r.Runtime.CheckQueues(ctx, queues, &resp.Diagnostics)
	if replaced {
		if !plan.DeleteNonEmpty.ValueBool() {
			leave := r.Runtime.CheckDeadLetterSources(ctx, queues.Before[0], state.Topic.ValueString(), &resp.Diagnostics)
			allowLeaving(ctx, resp.Private, leave, &resp.Diagnostics)
		}
		guardImport(ctx, state.VHost.ValueString(), state.Name.ValueString(), plan.AdoptExisting, req, resp)
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	if plan.mergesLater(ctx, req, resp) {
		plan.Policy = plan.policyUnknown(types.StringType)
		resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	}
}

// planKnown plans a queue whose configuration is known. state is nil if the queue is created.
func (r *failureQueueResource) planKnown(
	ctx context.Context, plan, state *failureQueueModel, p rmqchange.Planned, req resource.ModifyPlanRequest,
	resp *resource.ModifyPlanResponse,
) {
	diags := &resp.Diagnostics
	objects, err := r.objects(plan, p.Extra)
	AddBrokerError(diags, "Invalid "+r.noun(), err)
	if err != nil {
		return
	}
	r.fill(plan, objects, diags)
	name := plan.Name.ValueString()
	plan.fillPlanned(ctx, &p, plan.AcknowledgeWarnings, r.typeName())
	objects, unmerged := withPolicies(ctx, r.Runtime, &plan.partModel, p.Acknowledged, objects, diags)
	r.warn(ctx, plan, objects.Queues[0].Settings(), diags)
	var havePolicy map[string]map[string]string
	if p.Objects = objects; state != nil {
		p.Have = state.shown(ctx)
	}
	if p.Have[name] != nil && plan.viaPolicy() == state.viaPolicy() {
		havePolicy = map[string]map[string]string{name: tfutil.MapOf(ctx, state.Policy)}
	}
	if !r.Runtime.CheckPlan(ctx, p, diags) {
		return
	}
	queues := objects.Queues
	if state == nil {
		queues = r.Runtime.KeepLive(ctx, p.VHost, queues, p.Ignore)
	}
	plan.Arguments = tfutil.StringMap(rmqchange.PlanArguments(queues, p.Have, p.Ignore)[name])
	if plan.Policy = plan.policyUnknown(types.StringType); unmerged == nil {
		plan.Policy = plan.policyOf(planPolicies(ctx, r.Runtime, &plan.partModel, objects.Queues, havePolicy, diags), name)
	} else {
		r.Runtime.WarnUnchecked(diags, unmerged)
	}
	c := rmqchange.Change{VHost: p.VHost, After: objects}
	if state != nil {
		c = r.change(ctx, plan, state, objects, req.Private)
		if r.Runtime.PlanChange(ctx, c, diags) && !plan.migrates() {
			guardImport(ctx, p.VHost, state.Name.ValueString(), plan.AdoptExisting, req, resp)
		}
	}
	if plan.custom() {
		r.Runtime.CheckAddedBindings(ctx, c, state != nil, true, diags)
	}
}

// planUnknown plans a queue that depends on unknown values.
func (r *failureQueueResource) planUnknown(ctx context.Context, plan, state *failureQueueModel, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	if state != nil {
		planUnknownChange(ctx, r.Runtime, r.change(ctx, plan, state, rmqtopology.Objects{}, req.Private),
			map[string]attr.Value{
				"name": plan.Name, "topic": plan.Topic, "convention": plan.Convention, "work_queue_type": plan.WorkQueueType,
				"queue_type": plan.QueueType, "extra_arguments": plan.ExtraArguments, "settings_via": plan.SettingsVia,
			}, &resp.Diagnostics)
	}
	if plan.Name.IsNull() {
		plan.Name = types.StringUnknown()
	}
	plan.ID, plan.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
	plan.Arguments = types.MapUnknown(types.StringType)
	plan.unknown()
	plan.Policy = plan.policyUnknown(types.StringType)
}

// shown returns the queue's arguments in the state, by its name.
func (m *failureQueueModel) shown(ctx context.Context) map[string]map[string]string {
	return map[string]map[string]string{m.Name.ValueString(): tfutil.MapOf(ctx, m.Arguments)}
}

// change returns the change from state to the planned objects.
func (r *failureQueueResource) change(
	ctx context.Context, plan, state *failureQueueModel, after rmqtopology.Objects, private tfutil.PrivateState,
) rmqchange.Change {
	c := newChange(ctx, &plan.partModel, &plan.changeModel, &state.changeModel, plan.migrates())
	c.After, c.Have = after, state.shown(ctx)
	if c.Before, _ = r.objects(state, nil); len(c.Before.Queues) == 0 { // Read reports an invalid state
		c.Before.Queues = rmqchange.NamedQueues([]string{state.Name.ValueString()})
	}
	if tfutil.WasImported(ctx, private) || plan.custom() && !state.custom() {
		c.KeepRoutes()
	}
	if !state.Topic.IsNull() {
		c.Options.Feeders = []string{state.Topic.ValueString()}
	}
	return c
}

// queuePlan lists the queue before and after. Either is nil if there is no queue.
func (m *failureQueueModel) queuePlan(before, after *failureQueueModel) rmqchange.QueuePlan {
	p := rmqchange.QueuePlan{
		Destroyed: after == nil, DeleteNonEmpty: m.DeleteNonEmpty.ValueBool(), Adopts: m.AdoptExisting.ValueBool(),
	}
	if before != nil {
		p.Before = rmqchange.QueueObjects(before.VHost.ValueString(), []string{before.Name.ValueString()})
	}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Name}) {
		p.After = rmqchange.QueueObjects(after.VHost.ValueString(), []string{after.Name.ValueString()})
	}
	return p
}

// warn warns if the queue can drop messages, unless that is acknowledged. settings includes the keys of a merged
// policy.
func (r *failureQueueResource) warn(ctx context.Context, m *failureQueueModel, settings topology.Arguments, diags *diag.Diagnostics) {
	dropping := rmqtopology.Dropping(topology.Convention(m.Convention.ValueString()), settings)
	if len(dropping) == 0 || slices.Contains(tfutil.StringsOf(ctx, m.AcknowledgeWarnings), warningBounded) {
		return
	}
	diags.AddAttributeWarning(path.Root("extra_arguments"), "Dead-lettered or parked messages can be dropped",
		fmt.Sprintf("Because of %s, the broker can silently and permanently drop messages from the %s %q. Remove the setting, "+
			"or give the queue an %s that routes to an archive. To accept the loss, set acknowledge_warnings = [%q].",
			strings.Join(dropping, " and "), r.noun(), m.Name.ValueString(), rmqtopology.ArgDeadLetterExchange, warningBounded))
}
