package rmqprovider

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/each"
)

// resolver turns the configuration and the state of one kind of queue resource into the edit, and writes the plan. It
// adds a diagnostic only for an invalid configuration.
type resolver func(context.Context, resource.ModifyPlanRequest, *resource.ModifyPlanResponse) rmqplan.Edit

// modifyPlan plans a topic, a ladder, or a dead-letter or parked queue: it resolves, gathers, judges and reports.
func (l *lifecycle) modifyPlan(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse, resolve resolver,
) {
	defer tfutil.ExplainLiveValues(ctx, req, resp)

	edit := resolve(ctx, req, resp)
	if resp.Diagnostics.HasError() {
		return
	}

	var found rmqplan.Findings
	g := l.Runtime.QueueGatherer(&edit)
	for _, gather := range g.Rounds() {
		if !found.Refuses() && gather(ctx) {
			found = edit.Judge(g.Facts)
		}
	}

	isAnswered := l.Runtime.Report(ctx, &resp.Diagnostics, g.Verdict(found))

	if edit.Target != nil {
		mayLeave := g.Facts.Target != nil && (!isAnswered || l.Runtime.IsUpdatePlan())
		tfutil.SetFlag(ctx, resp.Private, leaveIfUsedKey, mayLeave, &resp.Diagnostics)
	}
}

// resolution is an edit while it is resolved.
type resolution struct {
	rmqplan.Edit
	*lifecycle
	req  resource.ModifyPlanRequest
	resp *resource.ModifyPlanResponse

	// plan is nil for a destroy, and state is nil for a create. prior is the state, unless the resource moves to another
	// vhost.
	plan, state, prior queueModel
}

func (l *lifecycle) beginPlan(
	ctx context.Context, plan, state queueModel, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse,
) *resolution {
	e := &resolution{lifecycle: l, req: req, resp: resp, plan: plan, state: state, prior: state}
	e.Exists = state != nil
	e.IsReplacementCreate = state == nil && tfutil.IsReplacementCreate(ctx, req.Private)
	return e
}

// resolveDefaults fills in settings_via and the provider's defaults for the vhost, convention and consumer group, and
// reports whether those three are known. Only a change of the vhost replaces a resource, because messages cannot be
// routed between vhosts.
func (e *resolution) resolveDefaults(ctx context.Context, config *partModel, defaultVia types.String) (known bool) {
	m, diags := e.plan.part(), &e.resp.Diagnostics
	var state *partModel
	if e.state != nil {
		state = e.state.part()
	}

	// Computed attributes start from the configuration, so that removing an attribute unsets it.
	m.VHost, m.Convention, m.ConsumerGroup = config.VHost, config.Convention, config.ConsumerGroup
	e.plan.changes().Migrating = types.BoolNull()
	m.planSettingsVia(config, state, defaultVia)
	known = m.resolveDefaults(e.Runtime, state)

	e.Runtime.RefuseUnconfigured(diags)
	tfutil.StoreDeleteAnyway(ctx, e.resp.Private, m.DeleteNonEmpty, diags)

	if state != nil {
		e.Runtime.ReplaceChanged(e.resp, "vhost", state.VHost, m.VHost)
	}
	if e.Removal.MovesVHost = len(e.resp.RequiresReplace) > 0; e.Removal.MovesVHost {
		e.prior = nil
	}
	return known
}

// resolveQueues plans the queues' arguments and policies. It reads the broker only for the values that the
// configuration takes from there: ignored arguments, and the policies to merge.
func (e *resolution) resolveQueues(ctx context.Context, objects rmqtopology.Objects) {
	m := e.plan.part()
	e.Ignore = tfutil.StringsOf(ctx, m.IgnoreArguments)

	objects, found, mergeErr := withPolicies(ctx, e.Runtime, e.plan, objects)
	e.Objects = objects
	e.Found = append(e.Found, found...)
	e.Policies = rmqplan.OwnPolicies{IsKnown: mergeErr == nil && e.plan.limits().areKnown()}

	queues := objects.Queues
	if e.prior == nil {
		queues = e.Runtime.WithLiveIgnoredArguments(ctx, m.VHost.ValueString(), queues, e.Ignore)
	} else {
		e.StateArguments = e.prior.queueArguments(ctx)
		e.StateExchanges = tfutil.StringsOf(ctx, e.prior.part().Exchanges)

		// A ladder can keep some queues although its first one is new.
		keepsQueues := e.role == topology.RoleHold || e.StateArguments[queues[0].Name] != nil
		if keepsQueues && m.usesPolicy() == e.prior.part().usesPolicy() {
			e.Policies.InState = e.prior.queuePolicies(ctx)
		}
	}

	e.PlannedArguments = rmqplan.PlanArguments(queues, e.StateArguments, e.Ignore)
	e.plan.setQueueArguments(e.PlannedArguments)
	if e.Policies.IsKnown {
		e.plan.setQueuePolicies(plannedPolicies(queues))
	} else {
		e.plan.markPoliciesUnknown()
	}
}

// resolveUnknownChange describes an update whose queues depend on those of the inputs that are not known yet.
func (e *resolution) resolveUnknownChange(c rmqplan.Change, inputs map[string]attr.Value) {
	isKnown := func(name string) bool { return tfutil.FullyKnown(inputs[name]) }
	e.UnknownInputs = slices.DeleteFunc(slices.Sorted(maps.Keys(inputs)), isKnown)
	e.Change = &c
}

// finish saves the plan, and returns the edit with the attributes that all queue resources have.
func (e *resolution) finish(ctx context.Context) rmqplan.Edit {
	if e.resp.Diagnostics.HasError() {
		return e.Edit
	}

	model := cmp.Or(e.plan, e.state)
	m := model.part()
	e.VHost = m.VHost.ValueString()
	e.Convention = topology.Convention(m.Convention.ValueString())
	e.Adopt = m.AdoptExisting.ValueBool()
	e.Merge = mergesPolicies(model)
	e.DeleteNonEmpty = m.DeleteNonEmpty.ValueBool()
	e.Acknowledged = model.changes().acknowledged(ctx)
	e.ImportBlock = tfutil.ImportBlock(e.TypeName, m.ID.ValueString())

	e.resolveRemoval(ctx)
	if e.plan == nil {
		return e.Edit
	}

	if e.IsKnown && e.Change != nil {
		e.Successors = e.Change.Successors()
	}

	e.resolveImport(ctx)
	e.resp.Diagnostics.Append(e.resp.Plan.Set(ctx, e.plan)...)
	if e.mergesAtApply(ctx) {
		e.plan.markPoliciesUnknown()
		e.resp.Diagnostics.Append(e.resp.Plan.Set(ctx, e.plan)...)
	}
	return e.Edit
}

// resolveRemoval finds the queues before and after the plan.
func (e *resolution) resolveRemoval(ctx context.Context) {
	private, diags := e.resp.Private, &e.resp.Diagnostics

	var before, after []rmqchange.Object
	if e.plan != nil && !e.plan.part().VHost.IsUnknown() && e.plan.hasKnownNames() {
		after = queuesOf(e.plan)
	}

	switch {
	case e.state == nil:
		before = tfutil.Load[[]rmqchange.Object](ctx, private, priorQueuesKey)
	case e.plan != nil && e.prior != nil:
		before = queuesOf(e.state)
		tfutil.StoreList(ctx, private, priorQueuesKey, before, diags)
	default:
		before = queuesOf(e.state)
		diags.Append(private.SetKey(ctx, priorQueuesKey, nil)...)
	}

	isRequested := e.state == nil && len(before) > 0
	tfutil.SetFlag(ctx, private, replacedKey, isRequested && slices.Equal(before, after), diags)

	owned := func(o rmqchange.Object) rmqplan.OwnedQueue { return rmqplan.OwnedQueue{VHost: o.VHost, Name: o.Name} }
	e.Removal.Before = each.Map(before, owned)
	e.Removal.After = each.Map(after, owned)
	e.Removal.Destroyed = e.plan == nil
	e.Removal.Replaced = e.Removal.MovesVHost || isRequested
	e.Removal.IsReplacementCreate = e.IsReplacementCreate
}
