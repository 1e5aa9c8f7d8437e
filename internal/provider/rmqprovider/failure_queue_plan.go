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

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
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
	plan.Name, plan.Bindings = config.Name, config.Bindings
	isSecondPlan := state == nil && tfutil.IsReplacementCreate(ctx, req.Private)
	identityKnown := r.lifecycle().beginPlan(ctx, &config.partModel, plan, orNil(state), defaultSettingsVia(), resp)
	plan.refuseUnsupported(&plan.partModel, nil, map[string]attr.Value{"work_queue_type": plan.WorkQueueType},
		&resp.Diagnostics)
	extra, extraKnown := plan.extraArguments(&resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	requiresReplace, priorState := len(resp.RequiresReplace) > 0, state
	if requiresReplace {
		priorState = nil
	}
	if identityKnown && extraKnown && plan.isKnown() &&
		tfutil.AllKnown([]attr.Value{plan.WorkQueueType, plan.SettingsVia, plan.MergePolicy}) {
		r.planKnown(ctx, plan, priorState,
			rmqplan.Resource{Extra: extra, Exists: state != nil, IsReplacementCreate: isSecondPlan}, req, resp)
	} else {
		r.planUnknown(ctx, plan, priorState, req, resp)
	}
	if resp.Diagnostics.HasError() {
		return
	}
	queues := plan.queuePlan(state, plan)
	queues.Replaced, queues.IsReplacementCreate = requiresReplace, isSecondPlan
	r.Runtime.CheckQueues(ctx, queues, &resp.Diagnostics)
	if requiresReplace {
		if !plan.DeleteNonEmpty.ValueBool() {
			mayLeave := r.Runtime.CheckDeadLetterSources(ctx, queues.Before[0], state.Topic.ValueString(), &resp.Diagnostics)
			allowLeaving(ctx, resp.Private, mayLeave, &resp.Diagnostics)
		}
		refuseRecreateOnImport(ctx, state.VHost.ValueString(), state.Name.ValueString(), plan.AdoptExisting, req, resp)
	}
	savePlan(ctx, plan, req, resp)
}

// planKnown plans a queue whose configuration is known. The parameter state is nil if the queue is created.
func (r *failureQueueResource) planKnown(
	ctx context.Context, plan, state *failureQueueModel, p rmqplan.Resource, req resource.ModifyPlanRequest,
	resp *resource.ModifyPlanResponse,
) {
	diags := &resp.Diagnostics
	objects, err := r.objects(plan, p.Extra)
	AddBrokerError(diags, "Invalid "+r.noun(), err)
	if err != nil {
		return
	}
	r.setComputed(plan, objects, diags)
	p.Objects = objects
	objects, ok := r.lifecycle().planKnown(ctx, plan, orNil(state), p, diags)
	r.warnOfDrops(ctx, plan, objects.Queues[0].Settings(), diags)
	if !ok {
		return
	}
	vhost, name := plan.VHost.ValueString(), plan.Name.ValueString()
	c := rmqplan.Change{VHost: vhost, After: objects}
	if state != nil {
		c = r.change(ctx, plan, state, objects, req.Private)
		if r.Runtime.PlanChange(ctx, c, diags) && !plan.migrates() {
			refuseRecreateOnImport(ctx, vhost, state.Name.ValueString(), plan.AdoptExisting, req, resp)
		}
		if plan.isCustom() {
			warnOfKeptBindings(ctx, "Queue", vhost, name, state.Bindings, plan.Bindings, req.Private, diags)
		}
	}
	if plan.isCustom() {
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
	plan.markBindingsUnknown()
	plan.markPoliciesUnknown()
}

// change returns the change from state to the planned objects.
func (r *failureQueueResource) change(
	ctx context.Context, plan, state *failureQueueModel, after rmqtopology.Objects, private tfutil.PrivateState,
) rmqplan.Change {
	before, _ := r.objects(state, nil)
	c := newChange(ctx, plan, state, before, after, plan.migrates(), private)
	if !state.Topic.IsNull() {
		c.Options.Feeders = []string{state.Topic.ValueString()}
	}
	return c
}

// queuePlan lists the queue before and after the apply. The parameter before is nil for a create, and after is nil for
// a destroy.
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

// warnOfDrops warns if the queue can drop messages. The attribute acknowledge_warnings can silence the warning. The
// parameter settings holds the queue's settings, including any that merge_policy copies from another policy.
func (r *failureQueueResource) warnOfDrops(
	ctx context.Context, m *failureQueueModel, settings topology.Arguments, diags *diag.Diagnostics,
) {
	lossySettings := rmqtopology.LossyArguments(topology.Convention(m.Convention.ValueString()), settings)
	if len(lossySettings) == 0 || slices.Contains(tfutil.StringsOf(ctx, m.AcknowledgeWarnings), warningMessagesDropped) {
		return
	}
	diags.AddAttributeWarning(path.Root("extra_arguments"), "Dead-lettered or parked messages can be dropped",
		fmt.Sprintf("Because of %s, the broker can silently and permanently drop messages from the %s %q. Remove the setting, "+
			"or give the queue an %s that routes to an archive. To accept the loss, set acknowledge_warnings = [%q].",
			strings.Join(lossySettings, " and "), r.noun(), m.Name.ValueString(), rmqtopology.ArgDeadLetterExchange,
			warningMessagesDropped))
}
