package rmqprovider

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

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

// exchangeEdit is what one plan does to an exchange. plan is nil for a destroy, and state is nil for a create.
type exchangeEdit struct {
	plan, state *exchangeModel
	// want is the planned exchange, or nil if it depends on unknown values.
	want *rmqadmin.LiveExchange
	// movesVHost requires a replacement. isSecondPlan marks the create half of a replacement.
	movesVHost, isSecondPlan bool
}

func (r *exchangeResource) ModifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) {
	e := r.resolve(ctx, req, resp)
	if resp.Diagnostics.HasError() {
		return
	}

	g := r.Runtime.Gatherer()
	facts, isDeclared := gatherExchange(ctx, g, e)
	if isDeclared && !facts.Judge().Refuses() {
		facts.Trial = tryExchange(ctx, g, *e.want)
	}

	if e.plan != nil && !e.movesVHost {
		r.Runtime.Report(ctx, &resp.Diagnostics, rmqchange.Verdict{Gaps: g.Gaps, Findings: facts.Judge()})
		return
	}

	use := gatherExchangeUse(ctx, g, e)
	isAnswered := r.Runtime.Report(ctx, &resp.Diagnostics, rmqchange.Verdict{
		Gaps: g.Gaps, Findings: facts.Judge(), Subject: fmt.Sprintf("exchange %q", use.name), Open: use.judge,
	})

	// Unless the plan is a full destroy, Delete may find the exchange in use even if all its users are planned away. A
	// binding that another resource drops is removed by that resource's update, which can run after the delete.
	mayLeave := !isAnswered || g.Claims.KeepsAny.Load() || len(use.remaining(g)) > 0
	deletesAnyway := cmp.Or(e.plan, e.state).DeleteInUse.ValueBool()
	tfutil.SetFlag(ctx, resp.Private, leaveIfUsedKey, mayLeave && !deletesAnyway, &resp.Diagnostics)
}

func (r *exchangeResource) resolve(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) exchangeEdit {
	diags := &resp.Diagnostics
	config, plan, state := tfutil.PlanModels[exchangeModel](ctx, req, diags)
	e := exchangeEdit{plan: plan, state: state, isSecondPlan: state == nil && tfutil.IsReplacementCreate(ctx, req.Private)}
	if plan == nil || diags.HasError() {
		return e
	}

	tfutil.StoreDeleteAnyway(ctx, resp.Private, plan.DeleteInUse, diags)
	args, argsKnown, err := tfutil.DynamicArguments(plan.ExtraArguments)
	if err != nil {
		diags.AddAttributeError(path.Root("extra_arguments"), "Invalid extra arguments", topology.Sentence(err))
		return e
	}

	r.Runtime.RefuseUnconfigured(diags)
	plan.VHost = r.Runtime.PlannedVHost(config.VHost, cmp.Or(state, &exchangeModel{}).VHost)
	var stateArgs map[string]string
	if state != nil {
		r.Runtime.ReplaceChanged(resp, "vhost", state.VHost, plan.VHost)
		stateArgs = tfutil.MapOf(ctx, state.Arguments)
	}
	e.movesVHost = len(resp.RequiresReplace) > 0

	plan.ID, plan.Arguments, plan.Migrating = types.StringUnknown(), types.MapUnknown(types.StringType), types.BoolNull()
	if !plan.VHost.IsUnknown() && !plan.Name.IsUnknown() {
		plan.ID = types.StringValue(plan.importID())
	}
	if argsKnown {
		plan.Arguments = tfutil.StringMap(rmqplan.PlannedArguments(args, stateArgs, exchangeDifferences(args, stateArgs)))
	}
	if argsKnown && !plan.ID.IsUnknown() && !plan.Type.IsUnknown() {
		e.want = new(plan.toExchange(args))
	}
	diags.Append(resp.Plan.Set(ctx, plan)...)
	return e
}

// gatherExchange claims the exchange and reads its facts. isDeclared is true if the apply declares it.
func gatherExchange(
	ctx context.Context, g *rmqchange.Gatherer, e exchangeEdit,
) (f rmqplan.OwnExchange, isDeclared bool) {
	plan, state, want := e.plan, e.state, e.want
	if plan == nil {
		f.Conflict = g.Claim(state.objects(), nil, false)
	}
	if want == nil {
		return f, false
	}

	planned := routes.Exchange{Name: want.Name, Type: want.Type, Arguments: want.Arguments}
	g.RoutingOf(want.VHost).Plan(routes.VHost{Exchanges: []routes.Exchange{planned}})
	if e.isSecondPlan {
		return f, false
	}

	var oldObjects []rmqchange.Object
	var old rmqadmin.LiveExchange
	if state != nil {
		oldObjects = state.objects()
		old = state.toExchange(rmqplan.ParseStateArguments("", tfutil.MapOf(ctx, state.Arguments)).Arguments)
	}
	f.Conflict = g.Claim(oldObjects, plan.objects(), plan.AdoptExisting.ValueBool())

	keepsName := slices.Equal(oldObjects, plan.objects())
	isUnchanged := keepsName && !rmqchange.ExchangeDiffers(old, *want)
	if isUnchanged || f.Conflict.Name != "" {
		return f, false
	}

	f.IsPlan = g.Refreshed.Load()
	f.VHost = want.VHost
	f.Name = want.Name
	f.Settings = describeExchange(*want)
	f.Arguments = want.Arguments
	f.Replaces = keepsName || e.movesVHost

	// A rename recreates the new exchange if that exists with other settings, as when an earlier rename has left it.
	isRenamed := state != nil && !f.Replaces
	isRecreated := keepsName
	if !keepsName {
		live, found := findExchange(ctx, g, *want)
		isRecreated = isRenamed && found && rmqchange.ExchangeDiffers(live, *want)
		if found && !g.IsInState(plan.objects()[0].Key()) {
			f.Existing = plan.existing(live, *want)
		}
	}

	if isRecreated && !plan.DeleteInUse.ValueBool() {
		f.RecreatedUsers = rmqchange.ListUsers(exchangeUsers(ctx, g, want.VHost, want.Name))
	}
	if f.RecreatedUsers != "" {
		f.Advice = g.AlternateAdvice(ctx, *want)
	}
	if isRenamed {
		gatherRename(ctx, g, rmqplan.Step{Kind: rmqplan.Rename, From: old.Name, To: want.Name}, &f)
	}
	return f, true
}

func findExchange(
	ctx context.Context, g *rmqchange.Gatherer, want rmqadmin.LiveExchange,
) (live rmqadmin.LiveExchange, found bool) {
	view, ok := g.CheckedView()
	if !ok {
		return live, false
	}

	live, err := view.Exchange(ctx, want.VHost, want.Name)
	return live, !errors.Is(err, rmqadmin.ErrNotFound) && g.OK(err)
}

// gatherRename also tells the other resources' checks about the bindings that apply copies to the new exchange.
func gatherRename(ctx context.Context, g *rmqchange.Gatherer, s rmqplan.Step, f *rmqplan.OwnExchange) {
	client, err := g.ReachableClient()
	if err != nil || !g.MayQueryBroker(true) {
		return
	}

	f.Rename = &s
	f.RenameUsers = rmqchange.ListUsers(exchangeUsers(ctx, g, f.VHost, s.From))

	bindings, _ := rmqchange.ExchangeBindings(ctx, client.View(), f.VHost, s.From) // exchangeUsers has noted an error
	g.RoutingOf(f.VHost).Plan(routes.VHost{Bindings: s.RenameBindings(bindings)})

	err = rmqchange.CheckExchangeRename(ctx, client, f.VHost, s, bindings)
	if err != nil && !g.IsReadOnly(ctx, f.VHost, s.From) {
		f.RenameObstacle = err
	}
}

// exchangeUsers returns the bindings, queues and exchanges that refer to an exchange. It returns nothing during an
// apply, which checks again.
func exchangeUsers(ctx context.Context, g *rmqchange.Gatherer, vhost, name string) []rmqadmin.ExchangeUser {
	view, err := g.ViewForChecks()
	if err != nil {
		return nil
	}

	users, err := view.ExchangeUsers(ctx, vhost, name)
	g.OK(err)
	return users
}

// tryExchange declares a trial exchange, to find out whether RabbitMQ accepts its type and arguments.
func tryExchange(ctx context.Context, g *rmqchange.Gatherer, want rmqadmin.LiveExchange) rmqplan.Tried {
	client, err := g.ClientForChecks()
	isPlain := len(want.Arguments) == 0 && slices.Contains(builtInTypes, want.Type)
	if err != nil || isPlain {
		return rmqplan.Tried{}
	}

	o := rmqchange.Object{Kind: "exchange", VHost: want.VHost, Name: want.Name}
	key := tfutil.ObjectKey("exchange", want.VHost, want.Type+topology.CanonicalJSON(want.Arguments))
	return g.Try(ctx, o, key, func() (string, error) { return client.TryExchange(ctx, want.VHost, want) })
}

// exchangeUse has the users of an exchange that the plan deletes, unless delete_in_use accepts them.
type exchangeUse struct {
	vhost, name string
	users       []rmqadmin.ExchangeUser
}

func gatherExchangeUse(ctx context.Context, g *rmqchange.Gatherer, e exchangeEdit) exchangeUse {
	use := exchangeUse{vhost: e.state.VHost.ValueString(), name: e.state.Name.ValueString()}
	if !cmp.Or(e.plan, e.state).DeleteInUse.ValueBool() {
		use.users = exchangeUsers(ctx, g, use.vhost, use.name)
	}
	return use
}

// remaining returns the users that the resources planned so far do not remove.
func (u exchangeUse) remaining(g *rmqchange.Gatherer) []rmqadmin.ExchangeUser {
	return slices.DeleteFunc(slices.Clone(u.users), func(user rmqadmin.ExchangeUser) bool {
		return g.Claims.RemovesUser(u.vhost, u.name, user)
	})
}

func (u exchangeUse) judge(_ context.Context, g *rmqchange.Gatherer) rmqplan.Findings {
	return rmqplan.CheckUsedExchange(u.vhost, u.name, rmqchange.ListUsers(u.remaining(g)), g.IsUpdatePlan())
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

// builtInTypes are the exchange types that need no plugin.
var builtInTypes = []string{"direct", "fanout", "headers", "topic"}
