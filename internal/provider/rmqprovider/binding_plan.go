package rmqprovider

import (
	"cmp"
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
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

// bindingEdit is what one plan does to a binding. plan is nil for a destroy, and state is nil for a create.
type bindingEdit struct {
	plan, state *bindingResourceModel
	// isSecondPlan marks the create half of a replacement.
	isSecondPlan bool
}

func (r *bindingResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	e := r.resolve(ctx, req, resp)
	if resp.Diagnostics.HasError() {
		return
	}

	g := r.Runtime.Gatherer()
	facts := gatherBinding(ctx, g, e)

	r.Runtime.Report(ctx, &resp.Diagnostics, rmqchange.Verdict{Gaps: g.Gaps, Findings: facts.Judge()})
	if e.state != nil {
		tfutil.SetFlag(ctx, resp.Private, guardedKey, r.goesWithGuardedTopic(ctx, e, req), &resp.Diagnostics)
	}
}

func (r *bindingResource) resolve(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) bindingEdit {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[bindingResourceModel](ctx, req, diags)
	e := bindingEdit{plan: plan, state: state, isSecondPlan: state == nil && tfutil.IsReplacementCreate(ctx, req.Private)}
	if plan == nil || diags.HasError() {
		return e
	}

	tfutil.StoreDeleteAnyway(ctx, resp.Private, types.BoolNull(), diags)
	b, argsKnown, err := plan.binding()
	if err != nil {
		diags.AddAttributeError(path.Root("arguments"), "Invalid arguments", topology.Sentence(err))
		return e
	}

	r.Runtime.RefuseUnconfigured(diags)
	plan.VHost = r.Runtime.PlannedVHost(config.VHost, cmp.Or(state, &bindingResourceModel{}).VHost)
	if state != nil {
		r.Runtime.ReplaceChanged(resp, "vhost", state.VHost, plan.VHost)
	}

	plan.ID = types.StringUnknown()
	plan.Migrating = types.BoolNull()
	if argsKnown &&
		tfutil.AllKnown([]attr.Value{plan.VHost, plan.Source, plan.Destination, plan.DestinationType, plan.RoutingKey}) {
		plan.ID = types.StringValue(rmqchange.BindingID(plan.VHost.ValueString(), b))
	}
	diags.Append(resp.Plan.Set(ctx, plan)...)
	return e
}

func gatherBinding(ctx context.Context, g *rmqchange.Gatherer, e bindingEdit) (f rmqplan.OwnBinding) {
	plan, state := e.plan, e.state
	if plan == nil {
		f.VHost = state.VHost.ValueString()
		f.Conflict = g.Claim(state.objects(), nil, false)
		names := []string{state.Source.ValueString(), state.Destination.ValueString()}
		f.FinishedRenames = g.FinishedRenames(ctx, f.VHost, names, nil)
		return f
	}
	if plan.ID.IsUnknown() {
		return f
	}

	b, _, _ := plan.binding()
	f.Binding = b
	f.VHost = plan.VHost.ValueString()
	g.RoutingOf(f.VHost).Plan(routes.VHost{Bindings: []rmqtopology.Binding{b}})
	f.SharedDestination = g.ClaimBindingsTo(f.VHost, b, tfutil.Uses)
	if e.isSecondPlan {
		return f
	}

	var oldObjects []rmqchange.Object
	if state != nil {
		oldObjects = state.objects()
	}
	if f.Conflict = g.Claim(oldObjects, plan.objects(), plan.AdoptExisting.ValueBool()); f.Conflict.Name != "" {
		return f
	}
	if slices.Equal(oldObjects, plan.objects()) {
		f.IsRemovedByQueue = g.Claims.Has(oldObjects[0].Key(), rmqchange.RenamesFrom)
		return f
	}

	source := rmqchange.Object{Kind: rmqtopology.BindingToExchange, VHost: f.VHost, Name: b.Source}
	f.Ends = slices.Concat(
		g.BindingEnd(ctx, "source", source, state != nil), g.BindingEnd(ctx, "destination", plan.destination(), state != nil),
	)
	f.Keys = []rmqplan.BindingKey{g.BindingKey(ctx, "routing_key", f.VHost, b)}
	f.Renames, f.Denied = g.ObstaclesTo(ctx, f.VHost, []rmqtopology.Binding{b})

	if state == nil || !state.VHost.Equal(plan.VHost) {
		gatherNewBinding(ctx, g, plan, &f)
	} else {
		gatherRebinding(ctx, g, state, &f)
	}
	return f
}

// gatherNewBinding reads whether a binding exists, and who has it.
func gatherNewBinding(ctx context.Context, g *rmqchange.Gatherer, plan *bindingResourceModel, f *rmqplan.OwnBinding) {
	view, ok := g.CheckedView()
	if !ok {
		return
	}
	f.Duplicating = g.Duplicates(ctx, f.VHost, []rmqtopology.Binding{f.Binding}, nil, false)

	switch key := plan.objects()[0].Key(); {
	case g.Claims.Has(key, rmqchange.RenamesFrom):
		f.HandoverUsage, _ = migration.DescribeUsage(ctx, g.Admin, f.VHost, f.Binding.Destination, true)
	case !g.IsInState(key) && !g.Claims.Has(key, rmqchange.Destroys):
		if found, err := rmqchange.FindBinding(ctx, view, f.VHost, f.Binding); g.OK(err) && found {
			f.Existing = existing(bindingTypeName, plan.ID, plan.AdoptExisting).OfBinding(f.VHost, f.Binding)
			f.IsPlan = g.Refreshed.Load()
		}
	}
}

// gatherRebinding reads what depends on the state's binding.
func gatherRebinding(ctx context.Context, g *rmqchange.Gatherer, state *bindingResourceModel, f *rmqplan.OwnBinding) {
	old, _, _ := state.binding()
	added := []rmqtopology.Binding{f.Binding}

	// A topic with exclusive_bindings is applied first, and would remove the old binding before the new one exists.
	f.SharedDestination = cmp.Or(f.SharedDestination, g.ClaimBindingsTo(f.VHost, old, tfutil.Uses))

	j, err := g.Journal(ctx, f.VHost)
	if err != nil || !g.MayQueryBroker(true) {
		return
	}

	g.RoutingOf(f.VHost).Remove([]rmqtopology.Binding{old})
	names := rmqplan.NamesOf(rmqtopology.Objects{Bindings: []rmqtopology.Binding{old, f.Binding}})
	f.FinishedRenames = g.FinishedRenames(ctx, f.VHost, names, added)
	f.Duplicating = g.Duplicates(ctx, f.VHost, added, []string{old.Destination}, false)

	if movesWithDestination := g.Claims.Has(state.destination().Key(), rmqchange.RenamesFrom); !movesWithDestination {
		f.Needed = g.NeededBindings(ctx, j, []rmqtopology.Binding{old})
		f.OldDestination = old.Destination
	}
}
