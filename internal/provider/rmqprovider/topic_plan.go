package rmqprovider

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// refuseConflictingDelays refuses retry.delays that differ from the ladder's. Equal delays are allowed, because
// Terraform generates them for an imported topic.
func (m *topicModel) refuseConflictingDelays(ctx context.Context, diags *diag.Diagnostics) {
	if len(m.HoldQueues.Elements()) == 0 || m.Retry.IsNull() || m.Retry.IsUnknown() {
		return
	}
	delays, _ := m.Retry.Attributes()["delays"].(types.List)
	if delays.IsNull() || !tfutil.AllKnown([]attr.Value{delays, m.HoldQueues}) || m.holdDelays().Equal(delays) {
		return
	}
	retryDelays, _, _ := tfutil.Durations(ctx, delays)
	if ladderDelays, _, _ := tfutil.Durations(ctx, m.holdDelays()); retryDelays == nil ||
		!slices.Equal(retryDelays, ladderDelays) {
		diags.AddAttributeError(path.Root("retry").AtName("delays"), "Delays are given twice",
			"The topic takes its delays from hold_queues. Remove either retry.delays or hold_queues.")
	}
}

func (r *topicResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	defer tfutil.ExplainLiveValues(ctx, req, resp)
	config, plan, state := tfutil.PlanModels[topicModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		if !state.DeleteNonEmpty.ValueBool() {
			r.Runtime.PlanGuardedDelete(queuesOf(state))
		}
		r.checkQueues(ctx, nil, state, rmqchange.QueuePlan{AlsoEmpty: state.holdQueueNames(ctx)}, resp)
		warnOfConsumers(ctx, r.Runtime, state.Name, queuesOf(state), &resp.Diagnostics)
		checkTopicSources(ctx, r.Runtime, state, rmqplan.ActionDestroy, &resp.Diagnostics)
		r.Runtime.PlanUnbinds(state.VHost.ValueString(), state.bindings(), rmqchange.Destroys)
		return
	}
	plan.resetToConfig(config)
	plan.refuseConflictingDelays(ctx, &resp.Diagnostics)
	r.refuseIDs(plan, &resp.Diagnostics)
	if !slices.Contains(plan.acknowledged(ctx), rmqplan.WarningUnusedHoldQueues) {
		tfutil.WarnOfUnusedLadder(plan.Name, plan.Retry, cmp.Or(state, &topicModel{}).HoldQueues, plan.HoldQueues,
			&resp.Diagnostics)
	}
	p := topicPlan{
		plan: plan, state: state, req: req, isSecondPlan: state == nil && tfutil.IsReplacementCreate(ctx, req.Private),
	}
	defaultVia := plan.defaultSettingsVia(ctx)
	identityKnown := r.beginPlan(ctx, &config.partModel, plan, orNil(state), defaultVia, resp)
	plan.DeadLetterVia = plan.deadLetterViaOrDefault()
	spec, specKnown := plan.spec(ctx, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	requiresReplace := len(resp.RequiresReplace) > 0
	if requiresReplace {
		p.state = nil
		r.Runtime.PlanUnbinds(state.VHost.ValueString(), state.bindings(), rmqchange.RenamesFrom)
	}
	r.planExclusiveBindings(ctx, p, &resp.Diagnostics)
	if identityKnown && specKnown && tfutil.AllKnown([]attr.Value{plan.Name, plan.SettingsVia, plan.MergePolicy}) {
		r.planKnown(ctx, p, spec, state != nil, resp)
	} else {
		r.planUnknown(ctx, p, resp)
	}
	if resp.Diagnostics.HasError() {
		return
	}
	r.checkQueues(ctx, plan, orNil(state), rmqchange.QueuePlan{
		AlsoEmpty: cmp.Or(state, plan).holdQueueNames(ctx), IsReplacementCreate: p.isSecondPlan,
	}, resp)
	r.Runtime.ClaimTarget(plan.VHost.ValueString(), plan.Name.ValueString(), plan.DeadLetterQueue.ValueString(),
		&resp.Diagnostics)
	switch {
	case requiresReplace:
		r.planReplacement(ctx, plan, state, req, resp)
	case state == nil:
		r.checkRequestedReplacement(ctx, p, &resp.Diagnostics)
	case !plan.ExclusiveBindings.ValueBool():
		planImportedBindings(ctx, "Topic", state.VHost.ValueString(), state.Name.ValueString(), state.Bindings,
			plan.Bindings, req, resp)
	}
	if state != nil {
		tfutil.WarnOfRedeploy(ctx, req.Private, rmqtopology.Broker,
			tfutil.Deployment{Manifest: state.Manifest, SetLive: state.liveWorkQueue(ctx)},
			tfutil.Deployment{Manifest: plan.Manifest, SetLive: plan.liveWorkQueue(ctx)}, &resp.Diagnostics)
	}
	savePlan(ctx, plan, req, resp)
}

// topicPlan holds the inputs of one ModifyPlan call.
type topicPlan struct {
	// state is nil if the topic is created, or replaced in another vhost.
	plan, state *topicModel
	req         resource.ModifyPlanRequest
	// isSecondPlan marks the create half of a replacement.
	isSecondPlan bool
}

// planKnown plans a topic whose configuration is known. The parameter exists is true if the state has the resource.
func (r *topicResource) planKnown(ctx context.Context, p topicPlan, spec rmqtopology.Spec, exists bool, resp *resource.ModifyPlanResponse) {
	plan, diags := p.plan, &resp.Diagnostics
	objects, ok := r.setComputed(ctx, plan, spec, diags)
	if !ok {
		return
	}
	if admin, err := r.Runtime.ReachableClient(); err == nil && !checkSupport(ctx, admin, spec, false, diags) {
		return
	}
	plan.warnOfRiskySettings(ctx, spec, diags)

	planned := rmqplan.Resource{
		Objects: objects, Spec: &spec, Exists: exists, IsReplacementCreate: p.isSecondPlan,
		Extra: spec.Extra[topology.RoleWork], ExclusiveBindings: plan.ExclusiveBindings.ValueBool(),
	}
	if p.state != nil {
		planned.StateBindings = p.state.bindings()
		planned.StateQueues = p.state.configuredQueues(ctx)
	}
	objects, ok = r.planResource(ctx, plan, orNil(p.state), planned, diags)
	if !ok {
		return
	}
	r.planChange(ctx, p, objects, resp)
	acknowledged := plan.acknowledged(ctx)
	if plan.isCustom() {
		r.Runtime.CheckCustomRoutes(ctx, spec, objects.Queues[0], plan.queueArguments(ctx)[spec.Topic], acknowledged, diags)
	} else if spec.DeadLetterQueue != "" && !spec.AllowMessageLoss {
		r.Runtime.CheckRoutes(ctx, spec.VHost, spec.DeadLetterQueue, objects.Queues, plan.queueArguments(ctx),
			acknowledged, diags)
	}
	if p.state != nil {
		r.Runtime.CheckExchangesExist(ctx, spec.VHost, rmqplan.SubtractBindings(plan.bindings(), p.state.bindings()),
			true, diags)
	} else if !exists && !p.isSecondPlan {
		r.Runtime.CheckExchangesExist(ctx, spec.VHost, plan.bindings(), false, diags)
	}
	r.planFailureRoutes(ctx, p, exists, diags)
}

// planReplacement checks a move to another vhost, which deletes the old topic first.
func (r *topicResource) planReplacement(ctx context.Context, plan, state *topicModel, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	if tfutil.AllKnown([]attr.Value{plan.Manifest, plan.VHost}) {
		r.Runtime.CheckExchangesExist(ctx, plan.VHost.ValueString(), plan.bindings(), true, &resp.Diagnostics)
	}
	if !plan.DeleteNonEmpty.ValueBool() {
		r.Runtime.PlanGuardedDelete(queuesOf(state))
		checkTopicSources(ctx, r.Runtime, state, rmqplan.ActionReplace, &resp.Diagnostics)
	}
	warnOfConsumers(ctx, r.Runtime, state.Name, queuesOf(state), &resp.Diagnostics)
	r.warnOfLostBindings(ctx, state, &resp.Diagnostics)
	refuseRecreateOnImport(ctx, state.VHost.ValueString(), state.Name.ValueString(), plan.AdoptExisting, req, resp)
}

// warnOfLostBindings warns of bindings to the topic's queues that this resource does not manage. They are lost if the
// topic moves to another vhost.
func (r *topicResource) warnOfLostBindings(ctx context.Context, state *topicModel, diags *diag.Diagnostics) {
	view, err := r.Runtime.ViewForChecks()
	ownObjects, stateErr := state.baseObjects(ctx)
	if err != nil || stateErr != nil {
		return
	}
	var bindings []rmqtopology.Binding
	for _, queue := range state.queueNames() {
		live, err := view.QueueBindings(ctx, state.VHost.ValueString(), queue)
		if err != nil {
			r.Runtime.WarnUnchecked(diags, err)
			return
		}
		bindings = append(bindings, live...)
	}
	rmqchange.AddFindings(diags,
		rmqplan.CheckLostBindings(state.Name.ValueString(), bindingTypeName, bindings, ownObjects.Bindings)...)
}

// planChange checks the broker changes that the planned work queue or shards require.
func (r *topicResource) planChange(
	ctx context.Context, p topicPlan, objects rmqtopology.Objects, resp *resource.ModifyPlanResponse,
) {
	plan := p.plan
	if p.state == nil {
		return
	}
	c := plan.change(ctx, p.state, objects, p.req.Private)
	if plan.Bindings.IsUnknown() || plan.Manifest.IsUnknown() {
		c.KeepRoutes()
	}
	if r.Runtime.PlanChange(ctx, &c, &resp.Diagnostics) && guardsImport(ctx, plan, p.state, c, p.req.Private) {
		refuseRecreateOnImport(ctx, c.VHost, p.state.Name.ValueString(), plan.AdoptExisting, p.req, resp)
	}
	if !r.Runtime.Applying.Load() {
		summary := fmt.Sprintf("The shards of topic %q cannot be changed", p.state.Name.ValueString())
		rmqchange.AddBrokerError(&resp.Diagnostics, summary, r.checkShards(ctx, c, p.state))
	}
}

// checkShards gathers the facts of [rmqplan.ShardChange], and returns its refusal or the broker's error.
func (r *topicResource) checkShards(ctx context.Context, c rmqplan.Change, state *topicModel) error {
	s := rmqplan.ShardChange{Change: c, WasSharded: !state.SequenceShards.IsNull()}
	client, err := r.Runtime.ReachableClient()
	if err != nil || !s.NeedsCheck() {
		return nil //nolint:nilerr // the change itself reports an unreachable broker
	}
	for _, q := range c.Before.Queues {
		if s.Usage, err = migration.DescribeUsage(ctx, client, c.VHost, q.Name, true); err != nil || s.Usage != "" {
			return cmp.Or(err, s.Refuse())
		}
	}
	s.Exchange, s.Own = state.identityOf(state.Name).SequenceExchangeName(), state.bindings()
	_, s.Inbound, err = client.View().ExchangeBindings(ctx, c.VHost, s.Exchange)
	return cmp.Or(s.Refuse(), err)
}

// markPoliciesUnknown marks the policies as unknown.
func (m *topicModel) markPoliciesUnknown() {
	m.Policy, m.ShardPolicies = m.unknownPolicyValue(types.StringType), m.unknownPolicyValue(queueArgumentsType)
	switch {
	case m.SequenceShards.IsUnknown():
	case m.SequenceShards.ValueInt64() > 0:
		m.Policy = types.MapNull(types.StringType)
	default:
		m.ShardPolicies = types.MapNull(queueArgumentsType)
	}
}

// planUnknown plans a topic that depends on unknown values. Its arguments are unknown only if they depend on these
// values.
func (r *topicResource) planUnknown(ctx context.Context, p topicPlan, resp *resource.ModifyPlanResponse) {
	plan := p.plan
	plan.Arguments, plan.ShardArguments = types.MapUnknown(types.StringType), types.MapUnknown(queueArgumentsType)
	plan.Manifest = types.StringUnknown()
	plan.markPoliciesUnknown()
	spec, known := plan.workQueueSpec(ctx)
	spec.Bindings = nil // they may be unknown
	switch {
	case known && tfutil.AllKnown([]attr.Value{plan.SettingsVia, plan.MergePolicy}):
		objects, err := spec.BuildWorkQueue()
		rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid topic", err)
		if err != nil {
			return
		}
		objects, mergeErr := withPolicies(ctx, r.Runtime, &plan.partModel, plan.acknowledged(ctx), objects, &resp.Diagnostics)
		r.planQueues(ctx, plan, orNil(p.state), objects.Queues, p.state.configuredQueues(ctx), mergeErr,
			&resp.Diagnostics)
		r.planChange(ctx, p, objects, resp)
	case p.state != nil:
		inputs := map[string]attr.Value{
			"name": plan.Name, "convention": plan.Convention, "extra_arguments": plan.ExtraArguments,
			"queue_type": plan.QueueType, "max_priority": plan.MaxPriority, "sequenced": plan.Sequenced,
			"sequence_shards": plan.SequenceShards, "settings_via": plan.SettingsVia,
		}
		if !plan.usesPolicy() {
			inputs["dead_letter_queue"], inputs["delivery_limit"] = plan.DeadLetterQueue, plan.DeliveryLimit
			if plan.dependsOnUnknownRetry(ctx) {
				inputs["retry"] = types.ObjectUnknown(retryAttrTypes)
			}
		}
		planUnknownChange(ctx, r.Runtime, plan.change(ctx, p.state, rmqtopology.Objects{}, p.req.Private), inputs,
			&resp.Diagnostics)
	}
	plan.markComputedUnknown(ctx)
	rmqchange.AddFindings(&resp.Diagnostics, rmqplan.CheckUnknownRoutes(plan.isCustom(), r.Runtime.Applying.Load())...)
}
