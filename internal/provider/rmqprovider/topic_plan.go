package rmqprovider

import (
	"cmp"
	"context"
	"slices"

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

func (r *topicResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	r.modifyPlan(ctx, req, resp, r.resolveEdit)
}

func (r *topicResource) resolveEdit(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) rmqplan.Edit {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[topicModel](ctx, req, diags)
	if diags.HasError() {
		return rmqplan.Edit{}
	}

	e := r.beginPlan(ctx, orNil(plan), orNil(state), req, resp)
	e.Removal.AlsoEmpty = cmp.Or(state, plan).holdQueueNames(ctx)
	e.Topic = &rmqplan.TopicEdit{Name: cmp.Or(plan, state).name(), OldName: cmp.Or(state, plan).name()}
	if plan == nil {
		state.describeDeletion(ctx, e.Topic)
		return e.finish(ctx)
	}

	plan.resetToConfig(config)
	plan.refuseConflictingDelays(ctx, diags)
	r.refuseIDs(plan, diags)

	oldLadder := cmp.Or(state, &topicModel{}).HoldQueues
	for _, f := range tfutil.UnusedLadder(plan.Name, plan.Retry, oldLadder, plan.HoldQueues) {
		e.Found = append(e.Found, f.Named(rmqplan.WarningUnusedHoldQueues))
	}

	identityKnown := e.resolveDefaults(ctx, &config.partModel, plan.defaultSettingsVia(ctx))
	plan.DeadLetterVia = plan.deadLetterViaOrDefault()
	spec, specKnown := plan.spec(ctx, diags)

	switch {
	case diags.HasError():
	case identityKnown && specKnown && tfutil.AllKnown([]attr.Value{plan.Name, plan.SettingsVia, plan.MergePolicy}):
		r.resolveKnown(ctx, e, plan, spec)
	default:
		plan.resolveUnknown(ctx, e)
	}

	e.ExclusiveBindings = plan.ExclusiveBindings.ValueBool()
	e.Topic.Inbound = plan.inbound()
	e.Topic.DeadLetterQueue = plan.DeadLetterQueue.ValueString()
	e.Topic.AllowsLossByName = plan.AllowDefaultExchangeLoss.ValueBool()
	if state != nil && !diags.HasError() {
		plan.resolveUpdate(ctx, e, state)
	}
	return e.finish(ctx)
}

// resolveKnown describes a topic whose configuration is known.
func (r *topicResource) resolveKnown(ctx context.Context, e *resolution, plan *topicModel, spec rmqtopology.Spec) {
	objects, ok := r.setComputed(ctx, plan, spec, &e.resp.Diagnostics)
	if !ok {
		return
	}

	settings := spec
	settings.QueueType = topology.QueueType(plan.QueueType.ValueString())
	settings.Park = topology.ParkMode(plan.Park.ValueString())
	e.Topic.Settings = &settings

	e.IsKnown = true
	e.Spec = &spec
	e.Extra = spec.Extra[topology.RoleWork]
	e.KeepsRoutes = spec.DeadLetterQueue != "" && !spec.AllowMessageLoss
	plan.resolveWorkQueues(ctx, e, objects)

	if !e.IsReplacementCreate {
		e.NewBindings = rmqplan.SubtractBindings(plan.bindings(), e.StateBindings)
		e.UpdatesBindings = e.Exists
	}
}

// resolveWorkQueues plans the work queue or the shards, and their change.
func (m *topicModel) resolveWorkQueues(ctx context.Context, e *resolution, objects rmqtopology.Objects) {
	e.resolveQueues(ctx, objects)
	prior, isUpdate := e.prior.(*topicModel)
	if !isUpdate {
		return
	}

	c := m.change(ctx, prior, e.Objects, e.req.Private)
	if m.Bindings.IsUnknown() || m.Manifest.IsUnknown() {
		c.KeepRoutes()
	}

	e.Change = &c
	e.StateQueues = c.Applied
	e.StateBindings = prior.bindings()
	e.Topic.Shards = new(prior.shardChange(c))
}

func (m *topicModel) shardChange(c rmqplan.Change) rmqplan.ShardChange {
	return rmqplan.ShardChange{
		Change: c, WasSharded: !m.SequenceShards.IsNull(),
		Exchange: m.identityOf(m.Name).SequenceExchangeName(), Own: m.bindings(),
	}
}

// resolveUpdate describes what the plan means for the topic in the state.
func (m *topicModel) resolveUpdate(ctx context.Context, e *resolution, state *topicModel) {
	e.Found = append(e.Found, tfutil.Redeploy(ctx, e.req.Private, rmqtopology.Broker,
		tfutil.Deployment{Manifest: state.Manifest, SetLive: state.liveWorkQueue(ctx)},
		tfutil.Deployment{Manifest: m.Manifest, SetLive: m.liveWorkQueue(ctx)})...)

	e.Topic.ChangesManifest = !m.Manifest.Equal(state.Manifest)
	keepsTargets := !e.Removal.MovesVHost && state.Convention.Equal(m.Convention)
	for _, queue := range []string{m.DeadLetterQueue.ValueString(), m.ParkedQueue.ValueString()} {
		isKept := keepsTargets && slices.Contains(state.referencedQueues(ctx), queue)
		if !isKept && !m.isCustom() {
			e.Topic.NewTargets = append(e.Topic.NewTargets, queue)
		}
	}

	if e.Removal.MovesVHost {
		state.describeDeletion(ctx, e.Topic)
		return
	}
	if m.mayTurnExclusive(state) {
		e.Topic.TurnsExclusive = new(state.ownership(m.Bindings))
	}
	if !m.ExclusiveBindings.ValueBool() {
		e.resolveImportedBindings(ctx, "Topic", state.name(), state.Bindings, m.Bindings)
	}
}

// describeDeletion describes the state's topic for a plan that deletes it.
func (m *topicModel) describeDeletion(ctx context.Context, t *rmqplan.TopicEdit) {
	objects, _ := m.baseObjects(ctx) // a refresh reports an invalid state
	t.OldBindings = objects.Bindings
	t.ConfiguredBindings = m.bindings()
	t.OldCustomQueues = m.customQueues(ctx)
}

// customQueues returns the topic's work and hold queues, if it has the convention custom.
func (m *topicModel) customQueues(ctx context.Context) []string {
	if !m.isCustom() {
		return nil
	}
	return slices.Concat(m.queueNames(), m.holdQueueNames(ctx))
}

// markPoliciesUnknown marks the policies as unknown.
func (m *topicModel) markPoliciesUnknown() {
	m.Policy, m.ShardPolicies = unknownPolicyValue(m, types.StringType), unknownPolicyValue(m, queueArgumentsType)
	switch {
	case m.SequenceShards.IsUnknown():
	case m.SequenceShards.ValueInt64() > 0:
		m.Policy = types.MapNull(types.StringType)
	default:
		m.ShardPolicies = types.MapNull(queueArgumentsType)
	}
}

// resolveUnknown plans a topic that depends on unknown values. Its arguments are unknown only if they depend on these
// values.
func (m *topicModel) resolveUnknown(ctx context.Context, e *resolution) {
	m.Arguments, m.ShardArguments = types.MapUnknown(types.StringType), types.MapUnknown(queueArgumentsType)
	m.Manifest = types.StringUnknown()
	m.markPoliciesUnknown()

	spec, known := m.workQueueSpec(ctx)
	spec.Bindings = nil // they may be unknown
	prior, isUpdate := e.prior.(*topicModel)

	switch {
	case known && tfutil.AllKnown([]attr.Value{m.SettingsVia, m.MergePolicy}):
		objects, err := spec.BuildWorkQueue()
		rmqchange.AddBrokerError(&e.resp.Diagnostics, "Invalid topic", err)
		if err != nil {
			return
		}
		m.resolveWorkQueues(ctx, e, objects)
	case isUpdate:
		inputs := map[string]attr.Value{
			"name": m.Name, "convention": m.Convention, "extra_arguments": m.ExtraArguments,
			"queue_type": m.QueueType, "max_priority": m.MaxPriority, "sequenced": m.Sequenced,
			"sequence_shards": m.SequenceShards, "settings_via": m.SettingsVia,
		}
		if !m.usesPolicy() {
			inputs["dead_letter_queue"], inputs["delivery_limit"] = m.DeadLetterQueue, m.DeliveryLimit
			if m.dependsOnUnknownRetry(ctx) {
				inputs["retry"] = types.ObjectUnknown(retryAttrTypes)
			}
		}
		e.resolveUnknownChange(m.change(ctx, prior, rmqtopology.Objects{}, e.req.Private), inputs)
	}
	m.markComputedUnknown(ctx)
}
