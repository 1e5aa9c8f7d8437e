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

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/migration"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

func (r *bindingResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[bindingResourceModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.Runtime.Claim(state.objects(), nil, false, &resp.Diagnostics)
		names := []string{state.Source.ValueString(), state.Destination.ValueString()}
		r.Runtime.WarnOfFinishedRenames(ctx, state.VHost.ValueString(), names, nil, &resp.Diagnostics)
		setFlag(ctx, resp.Private, guardedKey, r.goesWithBusyTopic(ctx, state, req), &resp.Diagnostics)
		return
	}
	isReplacement := state == nil && tfutil.IsReplacementCreate(ctx, req.Private)
	tfutil.StoreDeleteAnyway(ctx, resp.Private, types.BoolNull(), &resp.Diagnostics)
	b, argsKnown, err := plan.binding()
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("arguments"), "Invalid arguments", topology.Sentence(err))
		return
	}
	plan.VHost = r.Runtime.PlannedVHost(config.VHost, cmp.Or(state, &bindingResourceModel{}).VHost, &resp.Diagnostics)
	if state != nil {
		r.Runtime.ReplaceChanged(resp, "vhost", state.VHost, plan.VHost)
		movesWithTopic := len(r.Runtime.GuardedDeletes(state.destination().Key())) > 0
		setFlag(ctx, resp.Private, guardedKey, movesWithTopic, &resp.Diagnostics)
	}
	plan.ID, plan.Migrating = types.StringUnknown(), types.BoolNull()
	if argsKnown &&
		tfutil.AllKnown([]attr.Value{plan.VHost, plan.Source, plan.Destination, plan.DestinationType, plan.RoutingKey}) {
		plan.ID = types.StringValue(rmqchange.BindingID(plan.VHost.ValueString(), b))
		r.Runtime.RoutingOf(plan.VHost.ValueString()).Plan(routes.VHost{Bindings: []rmqtopology.Binding{b}})
		claimBindingsTo(r.Runtime, plan.VHost.ValueString(), b, tfutil.Uses, &resp.Diagnostics)
		if !isReplacement {
			r.check(ctx, plan, state, b, &resp.Diagnostics)
		}
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// check refuses a binding that apply would refuse.
func (r *bindingResource) check(ctx context.Context, plan, state *bindingResourceModel, b rmqtopology.Binding, diags *diag.Diagnostics) {
	var oldObjects []rmqchange.Object
	if state != nil {
		oldObjects = state.objects()
	}
	vhost, bindings := plan.VHost.ValueString(), []rmqtopology.Binding{b}
	if !r.Runtime.Claim(oldObjects, plan.objects(), plan.AdoptExisting.ValueBool(), diags) {
		return
	}
	isUnchanged := slices.Equal(oldObjects, plan.objects())
	if !isUnchanged {
		source := rmqchange.Object{Kind: rmqtopology.BindingToExchange, VHost: vhost, Name: b.Source}
		destination := rmqchange.Object{Kind: b.DestinationType, VHost: vhost, Name: b.Destination}
		r.Runtime.ReportMissing(ctx, path.Root("source"), source, state != nil, diags)
		r.Runtime.ReportMissing(ctx, path.Root("destination"), destination, state != nil, diags)
		r.Runtime.CheckNewBindings(ctx, vhost, bindings, diags)
	}
	switch {
	case isUnchanged:
		isRemoved := r.Runtime.Claims.Has(oldObjects[0].Key(), rmqchange.RenamesFrom)
		rmqchange.AddFindings(diags, rmqplan.CheckRemovedByQueue(vhost, b, isRemoved)...)
	case state == nil || !state.VHost.Equal(plan.VHost):
		r.checkExisting(ctx, plan, b, diags)
		r.Runtime.WarnOfDuplicates(ctx, vhost, bindings, nil, false, diags)
	default:
		r.planUpdate(ctx, state, b, diags)
	}
}

// planUpdate describes a change from the state's binding to b.
func (r *bindingResource) planUpdate(ctx context.Context, state *bindingResourceModel, b rmqtopology.Binding, diags *diag.Diagnostics) {
	vhost := state.VHost.ValueString()
	oldBinding, _, _ := state.binding()
	// A topic with exclusive_bindings is applied first, and would remove the old binding before the new one exists.
	claimBindingsTo(r.Runtime, vhost, oldBinding, tfutil.Uses, diags)
	j, err := r.Runtime.Journal(ctx, vhost)
	if err != nil || !r.Runtime.MayQueryBroker(true) {
		return
	}
	r.Runtime.RoutingOf(vhost).Remove([]rmqtopology.Binding{oldBinding})
	names := rmqplan.NamesOf(rmqtopology.Objects{Bindings: []rmqtopology.Binding{oldBinding, b}})
	r.Runtime.WarnOfFinishedRenames(ctx, vhost, names, []rmqtopology.Binding{b}, diags)
	r.Runtime.WarnOfDuplicates(ctx, vhost, []rmqtopology.Binding{b}, []string{oldBinding.Destination}, false, diags)
	if r.Runtime.Claims.Has(tfutil.ObjectKey(oldBinding.DestinationType, vhost, oldBinding.Destination),
		rmqchange.RenamesFrom) {
		return // the binding moves with its destination
	}
	r.Runtime.WarnOfNeededBindings(ctx, j, vhost, []rmqtopology.Binding{oldBinding}, diags)
	rmqchange.AddFindings(diags, rmqplan.CheckRebind(vhost, oldBinding.Destination, b.Destination)...)
}

// checkExisting refuses to create a binding that exists.
func (r *bindingResource) checkExisting(ctx context.Context, plan *bindingResourceModel, b rmqtopology.Binding, diags *diag.Diagnostics) {
	view, err := r.Runtime.ViewForChecks()
	if err != nil {
		r.Runtime.WarnUnchecked(diags, err)
		return
	}
	key := plan.objects()[0].Key()
	if r.Runtime.Claims.Has(key, rmqchange.RenamesFrom) {
		usage, _ := migration.DescribeUsage(ctx, r.Runtime.Admin, plan.VHost.ValueString(), b.Destination, true)
		rmqchange.AddFindings(diags, rmqplan.CheckHandover(plan.VHost.ValueString(), usage, b)...)
	}
	if r.Runtime.IsInState(key) || r.Runtime.Claims.Has(key, rmqchange.RenamesFrom|rmqchange.Destroys) {
		return
	}
	found, err := rmqchange.FindBinding(ctx, view, plan.VHost.ValueString(), b)
	if err != nil {
		r.Runtime.WarnUnchecked(diags, err)
	} else if found {
		e := existing(r.Runtime, plan.VHost.ValueString(), bindingTypeName, plan.ID.ValueString(), plan.AdoptExisting)
		rmqchange.AddFindings(diags, e.CheckBinding(b))
	}
}
