package rmqprovider

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// refuseDelaysTwice refuses retry.delays that differ from the ladder's. Equal delays are allowed, because Terraform
// generates them for an imported topic.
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
		r.Runtime.CheckQueues(ctx, state.queuePlan(ctx, state, nil), &resp.Diagnostics)
		warnOfConsumers(ctx, r.Runtime, state, &resp.Diagnostics)
		planSourcesOf(ctx, r.Runtime, state, rmqchange.FateDestroy, &resp.Diagnostics)
		r.Runtime.PlanUnbinds(state.VHost.ValueString(), state.bindings(), rmqchange.Destroys)
		return
	}
	// Computed attributes start from the configuration, so that removing an attribute unsets it.
	plan.VHost, plan.Convention, plan.ConsumerGroup = config.VHost, config.Convention, config.ConsumerGroup
	plan.takeConfigured(config)
	plan.Migrating = types.BoolNull()
	plan.refuseDelaysTwice(ctx, &resp.Diagnostics)
	queues := topicPlan{plan: plan, state: state, req: req, second: state == nil && tfutil.IsSecondPlan(ctx, req.Private)}
	var before *partModel
	if state != nil {
		before = &state.partModel
	}
	plan.planVia(&config.partModel, before, plan.defaultVia(ctx))
	known := planIdentity(ctx, r.Runtime, &plan.partModel, before, resp)
	spec, specKnown := plan.spec(ctx, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	replaced := len(resp.RequiresReplace) > 0
	if replaced {
		queues.state = nil
		r.Runtime.PlanUnbinds(state.VHost.ValueString(), state.bindings(), rmqchange.Leaves)
	}
	if known && specKnown && tfutil.AllKnown([]attr.Value{plan.Name, plan.SettingsVia, plan.MergePolicy}) {
		r.planKnown(ctx, queues, spec, state != nil, resp)
	} else {
		r.planUnknown(ctx, queues, resp)
	}
	if resp.Diagnostics.HasError() {
		return
	}
	all := plan.queuePlan(ctx, state, plan)
	all.Replaced, all.Second = replaced, queues.second
	r.Runtime.CheckQueues(ctx, all, &resp.Diagnostics)
	r.Runtime.ClaimTarget(plan.VHost.ValueString(), plan.Name.ValueString(), plan.DeadLetterQueue.ValueString(),
		&resp.Diagnostics)
	if replaced {
		r.planReplacement(ctx, plan, state, req, resp)
	} else if state != nil {
		plan.warnOfKeptBindings(ctx, state, req, &resp.Diagnostics)
	}
	if state != nil {
		tfutil.WarnOfRedeploy(ctx, req.Private, rmqtopology.Broker, state.Manifest, plan.Manifest, &resp.Diagnostics)
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	if plan.mergesLater(ctx, req, resp) {
		plan.policiesUnknown()
		resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	}
}

// topicPlan is one call of ModifyPlan.
type topicPlan struct {
	// state is nil if the topic is created, or replaced in another vhost.
	plan, state *topicModel
	req         resource.ModifyPlanRequest
	// second marks the create half of a replacement.
	second bool
}

// planKnown plans a topic whose configuration is known. exists is true if the state has the resource.
func (r *topicResource) planKnown(ctx context.Context, p topicPlan, spec rmqtopology.Spec, exists bool, resp *resource.ModifyPlanResponse) {
	plan, diags := p.plan, &resp.Diagnostics
	objects, ok := r.fill(ctx, plan, spec, diags)
	if !ok {
		return
	}
	if admin, err := r.Runtime.ReachableClient(); err == nil && !checkSupport(ctx, admin, spec, false, diags) {
		return
	}
	plan.warn(ctx, spec, diags)
	acknowledged := tfutil.StringsOf(ctx, plan.AcknowledgeWarnings)
	objects, unmerged := withPolicies(ctx, r.Runtime, &plan.partModel, acknowledged, objects, diags)
	live := rmqchange.Planned{
		Objects: objects, Spec: &spec, Exists: exists, Replacing: p.second, Extra: spec.Extra[topology.RoleWork],
	}
	plan.fillPlanned(ctx, &live, plan.AcknowledgeWarnings, TopicTypeName)
	if p.state != nil {
		live.Have = p.state.shown(ctx)
	}
	if !r.Runtime.CheckPlan(ctx, live, diags) {
		return
	}
	r.planWorkQueues(ctx, p, objects, unmerged, resp)
	if plan.custom() {
		r.Runtime.CheckCustomRoutes(ctx, spec, objects.Queues[0], plan.shown(ctx)[spec.Topic], acknowledged, diags)
	} else if spec.DeadLetterQueue != "" && !spec.AllowMessageLoss {
		r.Runtime.CheckRoutes(ctx, spec.VHost, spec.DeadLetterQueue, objects.Queues, plan.shown(ctx), acknowledged, diags)
	}
	if p.state != nil {
		r.Runtime.CheckExchangesExist(ctx, spec.VHost, rmqchange.Without(plan.bindings(), p.state.bindings()), true, diags)
	} else if !exists && !p.second {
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
		planSourcesOf(ctx, r.Runtime, state, rmqchange.FateReplace, &resp.Diagnostics)
	}
	warnOfConsumers(ctx, r.Runtime, state, &resp.Diagnostics)
	r.warnOfLostBindings(ctx, state, &resp.Diagnostics)
	guardImport(ctx, state.VHost.ValueString(), state.Name.ValueString(), plan.AdoptExisting, req, resp)
}

// warnOfLostBindings names other configurations' bindings, which cannot follow a topic to another vhost.
func (r *topicResource) warnOfLostBindings(ctx context.Context, state *topicModel, diags *diag.Diagnostics) {
	view, err := r.Runtime.View()
	own, invalid := state.routes(ctx)
	if err != nil || invalid != nil || r.Runtime.Applying.Load() {
		return
	}
	var lost []rmqtopology.Binding
	for _, queue := range state.workQueues() {
		live, err := view.QueueBindings(ctx, state.VHost.ValueString(), queue)
		if err != nil {
			r.Runtime.WarnUnchecked(diags, err)
			return
		}
		lost = append(lost, rmqchange.Without(live, own.Bindings)...)
	}
	if lost = slices.DeleteFunc(lost, func(b rmqtopology.Binding) bool { return b.Source == "" }); len(lost) > 0 {
		diags.AddWarning(fmt.Sprintf("Topic %q loses bindings", state.Name.ValueString()),
			fmt.Sprintf("The new queue gets only the bindings of this configuration. These are deleted with the old queue:\n%s\n"+
				"Add them to bindings, unless a %s already has them.", rmqchange.ListBindings(lost), bindingTypeName))
	}
}

// queuePlan lists the work queues before and after. Either is nil if there is no topic.
func (m *topicModel) queuePlan(ctx context.Context, before, after *topicModel) rmqchange.QueuePlan {
	p := rmqchange.QueuePlan{
		Destroyed: after == nil, DeleteNonEmpty: m.DeleteNonEmpty.ValueBool(), Adopts: m.AdoptExisting.ValueBool(),
	}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Convention, after.Name, after.SequenceShards}) {
		p.After = rmqchange.QueueObjects(after.VHost.ValueString(), after.workQueues())
	}
	held := after
	if before != nil {
		held = before
		p.Before = rmqchange.QueueObjects(before.VHost.ValueString(), before.workQueues())
	}
	p.AlsoEmpty = topicQueues(ctx, held)[len(held.workQueues()):]
	return p
}

// planWorkQueues plans the arguments and policies of the work queue or the shards, and the steps to them. unmerged is
// the reason if the policies are unknown.
func (r *topicResource) planWorkQueues(ctx context.Context, p topicPlan, objects rmqtopology.Objects, unmerged error, resp *resource.ModifyPlanResponse) {
	plan, ignore := p.plan, tfutil.StringsOf(ctx, p.plan.IgnoreArguments)
	var have, havePolicies map[string]map[string]string
	if p.state == nil {
		objects.Queues = r.Runtime.KeepLive(ctx, plan.VHost.ValueString(), objects.Queues, ignore)
	} else if have = p.state.shown(ctx); have[objects.Queues[0].Name] != nil && plan.viaPolicy() == p.state.viaPolicy() {
		havePolicies = p.state.shownPolicies(ctx)
	}
	plan.show(rmqchange.PlanArguments(objects.Queues, have, ignore))
	if unmerged == nil {
		plan.showPolicies(planPolicies(ctx, r.Runtime, &plan.partModel, objects.Queues, havePolicies, &resp.Diagnostics))
	} else {
		plan.policiesUnknown()
		r.Runtime.WarnUnchecked(&resp.Diagnostics, unmerged)
	}
	if p.state == nil {
		return
	}
	c := plan.change(ctx, p.state, objects, p.req.Private)
	if plan.Bindings.IsUnknown() || plan.Manifest.IsUnknown() {
		c.KeepRoutes()
	}
	if r.Runtime.PlanChange(ctx, c, &resp.Diagnostics) && !plan.migrates() {
		guardImport(ctx, c.VHost, p.state.Name.ValueString(), plan.AdoptExisting, p.req, resp)
	}
	if !r.Runtime.Applying.Load() {
		summary := fmt.Sprintf("The shards of topic %q cannot be changed", p.state.Name.ValueString())
		AddBrokerError(&resp.Diagnostics, summary, r.checkShards(ctx, c, p.state))
	}
}

// checkShards refuses another set of shards while the topic is in use, or while other bindings route to the old set.
func (r *topicResource) checkShards(ctx context.Context, c rmqchange.Change, state *topicModel) error {
	old := rmqchange.QueueNames(c.Before.Queues)
	client, err := r.Runtime.ReachableClient()
	if err != nil || state.SequenceShards.IsNull() || slices.Equal(old, rmqchange.QueueNames(c.After.Queues)) ||
		c.Options.Discard {
		return nil //nolint:nilerr // the change itself reports an unreachable broker
	}
	for _, queue := range old {
		if use, err := migration.InUse(ctx, client, c.VHost, queue, true); err != nil {
			return err
		} else if use != "" {
			return fmt.Errorf("in vhost %q %s. Keys would move to other shards and lose their order. "+
				"Stop the topic's publishers and consumers, and drain it first", c.VHost, use)
		}
	}
	hash := state.identityOf(state.Name).SequenceExchangeName()
	_, inbound, err := client.View().ExchangeBindings(ctx, c.VHost, hash)
	if other := rmqchange.Without(inbound, state.bindings()); len(other) > 0 && slices.Contains(c.OldExchanges(), hash) {
		return fmt.Errorf("in vhost %q the topic would stop using exchange %q, which would then drop the messages of "+
			"these bindings:\n%s\nRemove them first", c.VHost, hash, rmqchange.ListBindings(other))
	}
	return err
}

// policiesUnknown marks the policies as unknown.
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

// planUnknown plans a topic that depends on unknown values. Its arguments are unknown only if they depend on those.
func (r *topicResource) planUnknown(ctx context.Context, p topicPlan, resp *resource.ModifyPlanResponse) {
	plan := p.plan
	plan.Arguments, plan.ShardArguments = types.MapUnknown(types.StringType), types.MapUnknown(queueArgumentsType)
	plan.Manifest = types.StringUnknown()
	plan.policiesUnknown()
	spec, known := plan.queueSpec(ctx, &resp.Diagnostics)
	switch {
	case known && tfutil.AllKnown([]attr.Value{plan.SettingsVia, plan.MergePolicy}):
		objects, err := spec.BuildWorkQueue()
		AddBrokerError(&resp.Diagnostics, "Invalid topic", err)
		if err != nil {
			return
		}
		acknowledged := tfutil.StringsOf(ctx, plan.AcknowledgeWarnings)
		objects, unmerged := withPolicies(ctx, r.Runtime, &plan.partModel, acknowledged, objects, &resp.Diagnostics)
		r.planWorkQueues(ctx, p, objects, unmerged, resp)
	case p.state != nil:
		depends := map[string]attr.Value{
			"name": plan.Name, "convention": plan.Convention, "extra_arguments": plan.ExtraArguments,
			"queue_type": plan.QueueType, "max_priority": plan.MaxPriority, "sequenced": plan.Sequenced,
			"sequence_shards": plan.SequenceShards, "settings_via": plan.SettingsVia,
		}
		if !plan.viaPolicy() {
			depends["dead_letter_queue"], depends["delivery_limit"] = plan.DeadLetterQueue, plan.DeliveryLimit
			if plan.retryDecides(ctx) {
				depends["retry"] = types.ObjectUnknown(retryAttrTypes)
			}
		}
		planUnknownChange(ctx, r.Runtime, plan.change(ctx, p.state, rmqtopology.Objects{}, p.req.Private), depends,
			&resp.Diagnostics)
	}
	plan.unknown(ctx)
	if plan.custom() && !r.Runtime.Applying.Load() {
		resp.Diagnostics.AddWarning("The routes were not checked",
			"The topic depends on values that are not known yet. Plan again after the apply, before you publish to it.")
	}
}
