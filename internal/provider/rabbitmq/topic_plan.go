package rabbitmq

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

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// refuseDelaysTwice refuses retry.delays that differ from the ladder's. Terraform writes equal ones for an imported topic.
func (m *topicModel) refuseDelaysTwice(ctx context.Context, diags *diag.Diagnostics) {
	if m.HoldQueues.IsNull() || m.HoldQueues.IsUnknown() || m.Retry.IsNull() || m.Retry.IsUnknown() {
		return
	}
	delays, _ := m.Retry.Attributes()["delays"].(types.List)
	if delays.IsNull() || m.delaysOf().Equal(delays) {
		return
	}
	own, known, _ := tfutil.Durations(ctx, delays)
	if ladder, _, _ := tfutil.Durations(ctx, m.delaysOf()); !known || own == nil || !slices.Equal(own, ladder) {
		diags.AddAttributeError(path.Root("retry").AtName("delays"), "Delays are given twice",
			"The topic takes its delays from hold_queues. Remove either retry.delays or hold_queues.")
	}
}

func (r *topicResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[topicModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.checkQueues(ctx, state.queuePlan(ctx, state, nil), &resp.Diagnostics)
		r.rt.planSourcesOf(ctx, state, destroysThem, &resp.Diagnostics)
		r.rt.unbinds(state.VHost.ValueString(), state.bindings(), destroys)
		return
	}
	// Everything computed is computed anew from the configuration, so that removing an attribute unsets it.
	plan.VHost, plan.Convention, plan.ConsumerGroup = config.VHost, config.Convention, config.ConsumerGroup
	plan.takeConfigured(config)
	plan.Migrating = types.BoolNull()
	plan.refuseDelaysTwice(ctx, &resp.Diagnostics)
	var before *partModel
	replacing := state == nil && tfutil.IsSecondPlan(ctx, req.Private)
	if state != nil {
		before = &state.partModel
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"name": {state.Name, plan.Name}, "sequence_shards": {state.SequenceShards, plan.SequenceShards}})
	}
	plan.planVia(&config.partModel, before, plan.defaultVia(ctx), resp)
	known := r.rt.planIdentity(ctx, &plan.partModel, before, resp)
	spec, specKnown := plan.spec(ctx, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if state != nil && !plan.Bindings.IsUnknown() {
		r.rt.unbinds(state.VHost.ValueString(), without(state.bindings(), plan.bindings()), leaves)
	}
	if !known || !specKnown || !tfutil.AllKnown([]attr.Value{plan.Name, plan.SettingsVia, plan.MergePolicy}) {
		r.planArguments(ctx, plan, state, resp)
		if resp.Diagnostics.HasError() {
			return
		}
		plan.unknown(ctx)
		if plan.custom() && !r.rt.Applying.Load() {
			resp.Diagnostics.AddWarning("The routes were not checked",
				"The topic depends on values that are not known yet. Plan again after the apply, before you publish to it.")
		}
	} else {
		objects, ok := r.fill(ctx, plan, spec, &resp.Diagnostics)
		if !ok {
			return
		}
		if admin, err := r.rt.asker(); err == nil && !check(ctx, admin, spec, false, &resp.Diagnostics) {
			return
		}
		plan.warn(ctx, spec, &resp.Diagnostics)
		acknowledged := tfutil.StringsOf(ctx, plan.AcknowledgeWarnings)
		objects, unmerged := r.rt.withPolicies(ctx, &plan.partModel, acknowledged, objects, &resp.Diagnostics)
		have := map[string]map[string]string{}
		if state != nil {
			have = state.shown(ctx)
		}
		if !r.rt.checkPlan(ctx, planned{
			vhost: plan.VHost.ValueString(), convention: spec.Convention, objects: objects, spec: &spec, exists: state != nil, replacing: replacing,
			adopt: plan.AdoptExisting.ValueBool(), ignore: tfutil.StringsOf(ctx, plan.IgnoreArguments), acknowledged: acknowledged, merge: plan.MergePolicy.ValueBool(),
			extra: spec.Extra[topology.RoleWork], have: have,
			resourceType: TopicTypeName, importID: plan.ID.ValueString(),
		}, &resp.Diagnostics) {
			return
		}
		r.planWorkQueues(ctx, plan, state, objects.Queues, unmerged, resp)
		if plan.custom() {
			r.rt.checkCustomRoutes(ctx, spec, objects.Queues[0], plan.shown(ctx)[spec.Topic], acknowledged, &resp.Diagnostics)
		} else if spec.DeadLetterQueue != "" && !spec.AllowMessageLoss {
			r.rt.checkRoutes(ctx, spec.VHost, spec.DeadLetterQueue, objects.Queues, plan.shown(ctx), acknowledged, &resp.Diagnostics)
		}
		if state == nil && !replacing {
			r.rt.checkSharedQueue(ctx, spec, &resp.Diagnostics)
		}
		r.rt.planMigration(ctx, plan.migration(ctx, state, objects), resp)
	}
	queues := plan.queuePlan(ctx, state, plan)
	queues.replaced, queues.second = len(resp.RequiresReplace) > 0, replacing
	queues.migratable = !plan.Sequenced.ValueBool() && !replacesAnyway(resp)
	r.rt.checkQueues(ctx, queues, &resp.Diagnostics)
	r.rt.pointsAt(plan.VHost.ValueString(), plan.Name.ValueString(), plan.DeadLetterQueue.ValueString(), &resp.Diagnostics)
	if state != nil && queues.replaced {
		if tfutil.AllKnown([]attr.Value{plan.Manifest, plan.VHost}) {
			for _, b := range plan.bindings() {
				r.rt.refuseMissing(ctx, path.Root("bindings"), object{rmqtopology.BindingToExchange, plan.VHost.ValueString(), b.Source}, &resp.Diagnostics)
			}
			if err := r.planFailureQueues(ctx, plan.Manifest.ValueString()); err != nil {
				resp.Diagnostics.AddError("The topic cannot be replaced", tfutil.Sentence(err)+createItFirst)
			}
		}
		if !plan.DeleteNonEmpty.ValueBool() {
			r.rt.planSourcesOf(ctx, state, replacesThem, &resp.Diagnostics)
		}
		r.warnOfLostBindings(ctx, state, queues, &resp.Diagnostics)
		guardImport(ctx, state.VHost.ValueString(), state.Name.ValueString(), plan.AdoptExisting, req, resp)
	}
	if state != nil {
		tfutil.WarnOfRedeploy(ctx, req.Private, rmqtopology.Broker, state.Manifest, plan.Manifest, &resp.Diagnostics)
	}
	if state != nil && len(resp.RequiresReplace) == 0 {
		plan.warnOfKeptBindings(ctx, state, req, &resp.Diagnostics)
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	if plan.mergesLater(ctx, req, resp) {
		plan.policiesUnknown()
		resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	}
}

// warnOfLostBindings names the bindings that a renamed work queue does not get back, because they are not the topic's.
func (r *topicResource) warnOfLostBindings(ctx context.Context, state *topicModel, queues queuePlan, diags *diag.Diagnostics) {
	view, err := r.rt.view()
	own, invalid := state.routes(ctx)
	if err != nil || invalid != nil || r.rt.Applying.Load() || replacement(queues.before, queues.after) != renamesThem {
		return
	}
	var lost []rmqtopology.Binding
	for _, o := range queues.before {
		live, err := view.QueueBindings(ctx, o.vhost, o.name)
		if err != nil {
			r.rt.sayUnchecked(diags, err)
			return
		}
		lost = append(lost, without(live, own.Bindings)...)
	}
	if lost = slices.DeleteFunc(lost, func(b rmqtopology.Binding) bool { return b.Source == "" }); len(lost) > 0 {
		diags.AddWarning(fmt.Sprintf("Topic %q loses bindings", state.Name.ValueString()),
			fmt.Sprintf("The renamed queue gets only the bindings of this configuration. These are deleted with the old queue:\n%s\n"+
				"Add them to bindings, unless a %s already has them.", listBindings(lost), bindingTypeName))
	}
}

// queuePlan is what a plan does to the topic's queues. m has what is configured; before and after are nil where there is no topic.
func (m *topicModel) queuePlan(ctx context.Context, before, after *topicModel) queuePlan {
	p := queuePlan{destroyed: after == nil, deleteNonEmpty: m.DeleteNonEmpty.ValueBool(), adopts: m.AdoptExisting.ValueBool()}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Convention, after.Name, after.SequenceShards}) {
		p.after = queueObjects(after.VHost.ValueString(), after.workQueues())
	}
	held := after
	if before != nil {
		held = before
		p.before = queueObjects(before.VHost.ValueString(), before.workQueues())
	}
	p.alsoEmpty = topicQueues(ctx, held)[len(held.workQueues()):]
	return p
}

// planWorkQueues plans the arguments and the policies of the work queue or of the shards, compared with what the state has
// of them. unmerged is why it is not known what the policies are to be; nil where it is.
func (r *topicResource) planWorkQueues(ctx context.Context, plan, state *topicModel, queues []rmqtopology.Queue, unmerged error, resp *resource.ModifyPlanResponse) {
	compared := state != nil && len(resp.RequiresReplace) == 0
	if state == nil {
		queues = r.rt.keepLive(ctx, plan.VHost.ValueString(), queues, tfutil.StringsOf(ctx, plan.IgnoreArguments))
	}
	have, haveShards, havePolicies := types.MapNull(types.StringType), map[string]map[string]string{}, map[string]map[string]string(nil)
	if compared {
		have, haveShards, havePolicies = state.Arguments, state.shown(ctx), state.shownPolicies(ctx)
	}
	if plan.SequenceShards.ValueInt64() == 0 {
		plan.Arguments, plan.ShardArguments = planQueue(ctx, queues[0], have, plan.IgnoreArguments, plan.migrates(), resp), types.MapNull(queueArgumentsType)
	} else {
		plan.Arguments, plan.ShardArguments = tfutil.StringMap(nil), planShards(ctx, queues, haveShards, plan.IgnoreArguments, resp)
	}
	if unmerged != nil {
		plan.policiesUnknown()
		r.rt.sayUnchecked(&resp.Diagnostics, unmerged)
		return
	}
	plan.showPolicies(r.rt.planPolicies(ctx, &plan.partModel, queues, havePolicies, &resp.Diagnostics))
}

// policiesUnknown leaves open what the policies of the queues are.
func (m *topicModel) policiesUnknown() {
	m.Policy, m.ShardPolicies = m.policyUnknown(types.StringType), m.policyUnknown(queueArgumentsType)
	switch {
	case m.SequenceShards.IsUnknown():
	case m.SequenceShards.ValueInt64() > 0:
		m.Policy = types.MapNull(types.StringType)
	default:
		m.ShardPolicies = types.MapNull(queueArgumentsType)
	}
}

// planArguments plans the arguments and policies of the work queue or of the shards while something else of the topic is
// not known yet. They are unknown only where they depend on it, and then an existing queue is replaced, unless that is
// the policy's, or migrated.
func (r *topicResource) planArguments(ctx context.Context, plan, state *topicModel, resp *resource.ModifyPlanResponse) {
	plan.Arguments, plan.ShardArguments = types.MapUnknown(types.StringType), types.MapUnknown(queueArgumentsType)
	plan.policiesUnknown()
	spec, known := plan.queueSpec(ctx, &resp.Diagnostics)
	if !known || !tfutil.AllKnown([]attr.Value{plan.SettingsVia, plan.MergePolicy}) {
		if state != nil {
			depends := map[string]attr.Value{
				"extra_arguments": plan.ExtraArguments, "queue_type": plan.QueueType,
				"max_priority": plan.MaxPriority, "sequenced": plan.Sequenced, "sequence_shards": plan.SequenceShards,
			}
			if !plan.viaPolicy() {
				depends["dead_letter_queue"], depends["delivery_limit"] = plan.DeadLetterQueue, plan.DeliveryLimit
				if plan.retryDecides(ctx) {
					depends["retry"] = types.ObjectUnknown(retryAttrTypes)
				}
			}
			if state.SequenceShards.IsNull() {
				plan.planUnknown(topicQueues(ctx, state), depends, resp)
			} else {
				tfutil.ReplaceUnknown(resp, depends) // shards are never migrated
			}
		}
		return
	}
	objects, err := spec.BuildWorkQueue()
	if err != nil {
		AddBrokerError(&resp.Diagnostics, "Invalid topic", err)
		return
	}
	objects, unmerged := r.rt.withPolicies(ctx, &plan.partModel, tfutil.StringsOf(ctx, plan.AcknowledgeWarnings), objects, &resp.Diagnostics)
	r.planWorkQueues(ctx, plan, state, objects.Queues, unmerged, resp)
	r.rt.planMigration(ctx, plan.migration(ctx, state, objects), resp)
}

// warn adds the topic's standing warnings that are not acknowledged.
func (m *topicModel) warn(ctx context.Context, spec rmqtopology.Spec, diags *diag.Diagnostics) {
	acknowledged := tfutil.StringsOf(ctx, m.AcknowledgeWarnings)
	warnOfMissingTiers(spec, acknowledged, diags)
	if spec.ParkedQueue != "" && m.Park.ValueString() == string(topology.ParkReject) && !slices.Contains(acknowledged, warningUnusedParkedQueue) {
		diags.AddAttributeWarning(path.Root("parked_queue"), "Nothing is parked",
			fmt.Sprintf("Topic %q has the parked queue %q, but with park = %q consumers dead-letter unreadable messages. Set park = %q, "+
				"which needs write permission, or remove parked_queue. If other applications publish to the queue, set acknowledge_warnings = [%q].",
				spec.Topic, spec.ParkedQueue, topology.ParkReject, topology.ParkPublish, warningUnusedParkedQueue))
	}
	if holdFrom := cmp.Or(spec.Retry.HoldFrom, topology.DefaultHoldFrom); spec.Retry.Strategy == topology.Hybrid && len(spec.Retry.Delays) > 0 &&
		slices.Max(spec.Retry.Delays) < holdFrom && !slices.Contains(acknowledged, warningUnusedHoldQueues) {
		diags.AddAttributeWarning(path.Root("retry").AtName("hold_from"), "No retry waits in a hold queue",
			fmt.Sprintf("Topic %q has the strategy %q and hold_from %s, but its longest delay is %s. Every retry therefore waits in the consumer, as with %q. "+
				"Lower retry.hold_from to the shortest delay that should use a hold queue. "+
				"If the hold queues are for longer delays that handlers request, set acknowledge_warnings = [%q].",
				spec.Topic, topology.Hybrid, topology.FormatDuration(holdFrom), topology.FormatDuration(slices.Max(spec.Retry.Delays)), topology.InPlace, warningUnusedHoldQueues))
	}
	if m.QueueType.ValueString() == string(rmqtopology.Classic) && spec.Retry.MaxRetries > 0 && !slices.Contains(acknowledged, warningClassicInPlace) &&
		(spec.Retry.Strategy == "" || spec.Retry.Strategy == topology.InPlace) {
		diags.AddAttributeWarning(path.Root("retry").AtName("strategy"), "Retries in place on a classic queue",
			fmt.Sprintf("Topic %q retries in the consumer, but its classic work queue does not count deliveries. "+
				"If the consumer or its connection fails, a message gets all %d retries again, "+
				"so one that crashes its consumer is redelivered forever. Use the strategy %q with hold queues, or a convention with quorum queues. "+
				"To accept this, set acknowledge_warnings = [%q].",
				spec.Topic, spec.Retry.MaxRetries, topology.Republish, warningClassicInPlace))
	}
	if slices.Contains(acknowledged, tfutil.WarningForeignFailureQueue) {
		return
	}
	for _, end := range []struct{ attribute, name string }{
		{"dead_letter_queue", spec.DeadLetterQueue}, {"parked_queue", spec.ParkedQueue},
	} {
		if other := spec.ForeignFailureQueue(end.name); other != "" {
			diags.AddAttributeWarning(path.Root(end.attribute), "The queue looks like another topic's",
				fmt.Sprintf("Topic %q sends failed messages to %q, which appears to belong to topic %q. If this is intended, "+
					"set acknowledge_warnings = [%q]. This topic's own route must also reach the queue.", spec.Topic, end.name, other, tfutil.WarningForeignFailureQueue))
		}
	}
}
