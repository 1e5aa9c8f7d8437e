package rmqprovider

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/routes"
)

func (r *exchangeResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[exchangeModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.Runtime.Claim(state.objects(), nil, false, &resp.Diagnostics)
		if !state.DeleteInUse.ValueBool() {
			allowLeaving(ctx, resp.Private, r.checkUse(ctx, state, &resp.Diagnostics), &resp.Diagnostics)
		}
		return
	}
	args, argsKnown, err := tfutil.DynamicArguments(plan.ExtraArguments)
	if err != nil {
		resp.Diagnostics.AddAttributeError(path.Root("extra_arguments"), "Invalid extra arguments", topology.Sentence(err))
	}
	isReplacement := state == nil && tfutil.IsReplacementCreate(ctx, req.Private)
	tfutil.StoreDeleteAnyway(ctx, resp.Private, plan.DeleteInUse, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	var stateArgs map[string]string
	plan.VHost = r.Runtime.PlannedVHost(config.VHost, cmp.Or(state, &exchangeModel{}).VHost, &resp.Diagnostics)
	if state != nil {
		r.Runtime.ReplaceChanged(resp, "vhost", state.VHost, plan.VHost)
		stateArgs = tfutil.MapOf(ctx, state.Arguments)
	}
	plan.ID, plan.Arguments, plan.Migrating = types.StringUnknown(), types.MapUnknown(types.StringType), types.BoolNull()
	if !plan.VHost.IsUnknown() && !plan.Name.IsUnknown() {
		plan.ID = types.StringValue(plan.importID())
	}
	if argsKnown && !plan.ID.IsUnknown() && !plan.Type.IsUnknown() {
		exchange := routes.Exchange{Name: plan.Name.ValueString(), Type: plan.Type.ValueString(), Arguments: args}
		r.Runtime.RoutingOf(plan.VHost.ValueString()).Plan(routes.VHost{Exchanges: []routes.Exchange{exchange}})
	}
	if argsKnown {
		plan.Arguments = tfutil.StringMap(rmqplan.PlannedArguments(args, stateArgs, exchangeDifferences(args, stateArgs)))
	}
	if argsKnown && !plan.ID.IsUnknown() && !plan.Type.IsUnknown() && !isReplacement {
		r.check(ctx, plan, state, args, resp)
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// check refuses an exchange that apply would refuse.
func (r *exchangeResource) check(ctx context.Context, plan, state *exchangeModel, args topology.Arguments, resp *resource.ModifyPlanResponse) {
	diags, want := &resp.Diagnostics, plan.toExchange(args)
	var oldObjects []rmqchange.Object
	if state != nil {
		oldObjects = state.objects()
	}
	if !r.Runtime.Claim(oldObjects, plan.objects(), plan.AdoptExisting.ValueBool(), diags) {
		return
	}
	keepsName := slices.Equal(oldObjects, plan.objects())
	if keepsName && !rmqchange.ExchangeDiffers(
		state.toExchange(rmqplan.ParseStateArguments("", tfutil.MapOf(ctx, state.Arguments)).Arguments), want,
	) {
		return
	}
	rmqchange.AddFindings(diags, rmqplan.CheckSpelling(want.Name, rmqtopology.ExchangeMisspellings(args))...)
	r.tryExchange(ctx, want, keepsName || len(resp.RequiresReplace) > 0, diags)
	if !keepsName {
		r.checkExisting(ctx, plan, args, diags)
	}
	switch {
	case state == nil:
	case len(resp.RequiresReplace) > 0:
		allowLeaving(ctx, resp.Private, !plan.DeleteInUse.ValueBool() && r.checkUse(ctx, state, diags), diags)
	case keepsName && !plan.DeleteInUse.ValueBool():
		r.refuseRecreate(ctx, want, diags)
	case !keepsName:
		if view, err := r.Runtime.View(); err == nil && !plan.DeleteInUse.ValueBool() && !diags.HasError() {
			if live, err := view.Exchange(ctx, want.VHost, want.Name); err == nil && rmqchange.ExchangeDiffers(live, want) {
				// The new name exists with other settings, as when an earlier rename left that exchange in place. Apply
				// would have to recreate it.
				r.refuseRecreate(ctx, want, diags)
			}
		}
		rename := rmqplan.Step{Kind: rmqplan.Rename, From: state.Name.ValueString(), To: want.Name}
		r.planRename(ctx, rename, want.VHost, diags)
	}
}

// refuseRecreate refuses to recreate an exchange that is in use.
func (r *exchangeResource) refuseRecreate(ctx context.Context, want rmqadmin.LiveExchange, diags *diag.Diagnostics) {
	users, advice := rmqchange.ListUsers(r.users(ctx, want.VHost, want.Name, diags)), ""
	if users != "" {
		advice = r.Runtime.AlternateAdvice(ctx, want)
	}
	rmqchange.AddFindings(diags, rmqplan.CheckExchangeRecreate(want.VHost, want.Name, users, advice)...)
}

// planRename adds a warning that describes a rename. Apply will copy the old exchange's bindings to the new exchange,
// so planRename records those copies for the routing checks of other resources.
func (r *exchangeResource) planRename(ctx context.Context, s rmqplan.Step, vhost string, diags *diag.Diagnostics) {
	client, err := r.Runtime.ReachableClient()
	if err != nil || !r.Runtime.MayQueryBroker(true) {
		return
	}
	bindings, _ := rmqchange.ExchangeBindings(ctx, client.View(), vhost, s.From) // r.users below reports the error
	err = rmqchange.CheckExchangeRename(ctx, client, vhost, s, bindings)
	isReadOnly := err != nil && r.Runtime.PlansReadOnly(ctx, vhost, s.From, diags)
	if found := rmqplan.CheckExchangeRename(s.From, err, isReadOnly); found.Refuses() {
		rmqchange.AddFindings(diags, found...)
		return
	}
	r.Runtime.RoutingOf(vhost).Plan(routes.VHost{Bindings: s.RenameBindings(bindings)})
	rmqchange.AddFindings(diags, rmqplan.ExchangeMoves(vhost, s, rmqchange.ListUsers(r.users(ctx, vhost, s.From, diags))))
}

// users returns the bindings, queues and exchanges that refer to an exchange. It returns nothing during an apply, which
// checks again.
func (r *exchangeResource) users(ctx context.Context, vhost, name string, diags *diag.Diagnostics) []rmqadmin.ExchangeUser {
	view, err := r.Runtime.ViewForChecks()
	if err != nil {
		return nil
	}
	users, err := view.ExchangeUsers(ctx, vhost, name)
	r.Runtime.WarnUnchecked(diags, err)
	return users
}

// checkExisting refuses to create an exchange that exists.
func (r *exchangeResource) checkExisting(ctx context.Context, plan *exchangeModel, args topology.Arguments, diags *diag.Diagnostics) {
	vhost, name := plan.VHost.ValueString(), plan.Name.ValueString()
	view, err := r.Runtime.ViewForChecks()
	if err != nil {
		r.Runtime.WarnUnchecked(diags, err)
		return
	}
	if r.Runtime.IsInState(tfutil.ObjectKey("exchange", vhost, name)) {
		return
	}
	live, err := view.Exchange(ctx, vhost, name)
	switch {
	case errors.Is(err, rmqadmin.ErrNotFound):
	case err != nil:
		r.Runtime.WarnUnchecked(diags, err)
	default:
		e := existing(r.Runtime, vhost, exchangeTypeName, plan.importID(), plan.AdoptExisting)
		rmqchange.AddFindings(diags, e.CheckExchange(name, describeExchange(live), describeExchange(plan.toExchange(args))))
	}
}

// exchangeDifferences compares arguments with the state's arguments. It returns nil if stateArgs is nil.
func exchangeDifferences(want topology.Arguments, stateArgs map[string]string) []topology.Difference {
	if stateArgs == nil {
		return nil
	}
	live, err := topology.ParseCanonical(stateArgs)
	if err != nil {
		// This provider did not write the value. Treat all arguments as missing, so that they show as drift.
		live = nil
	}
	return rmqtopology.DiffArguments(want, live)
}

func (m *exchangeModel) objects() []rmqchange.Object {
	return []rmqchange.Object{{Kind: "exchange", VHost: m.VHost.ValueString(), Name: m.Name.ValueString()}}
}

// tryExchange declares a trial exchange, to find out whether RabbitMQ accepts its type and arguments.
func (r *exchangeResource) tryExchange(ctx context.Context, want rmqadmin.LiveExchange, replaces bool, diags *diag.Diagnostics) {
	client, err := r.Runtime.ClientForChecks()
	if err != nil || len(want.Arguments) == 0 && slices.Contains(builtInTypes, want.Type) {
		return
	}
	key := tfutil.ObjectKey("exchange", want.VHost, want.Type+topology.CanonicalJSON(want.Arguments))
	refusal, err := r.Runtime.TrialCache.Once(key, func() (string, error) {
		return client.TryExchange(ctx, want.VHost, want)
	})
	r.Runtime.WarnOfSkippedTrial(ctx, diags, rmqchange.Object{
		Kind: "exchange", VHost: want.VHost, Name: want.Name,
	}, replaces,
		err)
	rmqchange.AddFindings(diags, rmqplan.CheckExchangeTrial(want.VHost, want.Name, describeExchange(want), refusal)...)
}

// builtInTypes are the exchange types that need no plugin.
var builtInTypes = []string{"direct", "fanout", "headers", "topic"}

// checkUse reports the objects that still use an exchange that the plan destroys. In a full destroy Terraform first
// plans the resources that refer to the exchange, so any objects that remain belong to another configuration. It
// returns whether Delete may leave the exchange in place.
func (r *exchangeResource) checkUse(ctx context.Context, m *exchangeModel, diags *diag.Diagnostics) (mayLeave bool) {
	vhost, name := m.VHost.ValueString(), m.Name.ValueString()
	users := r.users(ctx, vhost, name, diags)
	remaining := func() []rmqadmin.ExchangeUser {
		return slices.DeleteFunc(slices.Clone(users), func(user rmqadmin.ExchangeUser) bool {
			return r.Runtime.Claims.RemovesUser(vhost, name, user)
		})
	}
	isUsed := func() bool { return len(remaining()) > 0 }

	var isLeft bool
	report := func(blocksDestroy bool, diags *diag.Diagnostics) {
		left := remaining()
		if len(left) == 0 {
			// Let Delete leave the exchange in place if the plan is not a full destroy. Delete may then still find the
			// exchange in use: a binding that another resource drops is removed by that resource's update, which can run
			// after the delete.
			isLeft = r.Runtime.Claims.KeepsAny.Load()
			return
		}

		rmqchange.AddFindings(diags, rmqplan.CheckUsedExchange(vhost, name, rmqchange.ListUsers(left), blocksDestroy))
		isLeft = !blocksDestroy
	}

	o := rmqchange.Object{Kind: "exchange", VHost: vhost, Name: name}
	return !r.Runtime.AskIfUsed(ctx, diags, o, isUsed, report) || isLeft
}
