package rmqprovider

import (
	"cmp"
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/tfsdk"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// sideQueue is the plan or the state of a ladder, or of a dead-letter or parked queue.
type sideQueue interface {
	queueModel
	side() *sideQueueModel
	// objects computes the resource's queues, exchanges and bindings.
	objects(ctx context.Context, role topology.Role, extra topology.Arguments) (rmqtopology.Objects, error)
	// setNames sets the attributes that name the queues, and the id.
	setNames(objects rmqtopology.Objects)
	// setOptions sets the options of a change that only this kind of resource has.
	setOptions(state sideQueue, o *rmqplan.Options)
}

func (m *sideQueueModel) side() *sideQueueModel { return m }

// sideLifecycle is the part that ladders share with dead-letter and parked queues.
type sideLifecycle struct {
	lifecycle
	newModel func() sideQueue
}

// setComputed sets the computed attributes that follow from the configuration alone, and returns the objects.
func (l *sideLifecycle) setComputed(
	ctx context.Context, m sideQueue, extra topology.Arguments, diags *diag.Diagnostics,
) (rmqtopology.Objects, bool) {
	objects, err := m.objects(ctx, l.role, extra)
	rmqchange.AddBrokerError(diags, "Invalid "+l.noun, err)
	if diags.HasError() {
		return objects, false
	}
	m.setNames(objects)
	m.part().Exchanges = tfutil.StringSet(rmqplan.ExchangeNames(objects.Exchanges))
	m.side().planBindings(m.part(), objects, diags)
	return objects, true
}

// change returns the change from state to the planned objects.
func (l *sideLifecycle) change(
	ctx context.Context, plan, state sideQueue, after rmqtopology.Objects, private tfutil.PrivateState,
) rmqplan.Change {
	before, _ := state.objects(ctx, l.role, nil)
	c := newChange(ctx, plan, state, before, after, private)
	c.Applied = l.configuredQueues(ctx, state)
	plan.setOptions(state, &c.Options)
	return c
}

// configuredQueues returns a state's queues with all their settings. It returns none if the state is invalid.
func (l *sideLifecycle) configuredQueues(ctx context.Context, state sideQueue) []rmqtopology.Queue {
	extra, _ := state.part().extraArguments(&diag.Diagnostics{})
	objects, _ := state.objects(ctx, l.role, extra)
	return objects.Queues
}

// resolveObjects describes a resource whose configuration is known.
func (l *sideLifecycle) resolveObjects(ctx context.Context, e *resolution, plan sideQueue) {
	objects, ok := l.setComputed(ctx, plan, e.Extra, &e.resp.Diagnostics)
	if !ok {
		return
	}
	e.IsKnown = true
	e.resolveQueues(ctx, objects)

	isCustom := plan.part().isCustom()
	if isCustom {
		e.NewBindings = objects.Bindings
	}

	prior, isUpdate := e.prior.(sideQueue)
	if !isUpdate {
		return
	}
	e.Change = new(l.change(ctx, plan, prior, e.Objects, e.req.Private))
	e.StateQueues = e.Change.Applied

	if isCustom {
		e.NewBindings = rmqplan.SubtractBindings(objects.Bindings, e.Change.InheritedBindings())
		e.UpdatesBindings = true
		e.resolveImportedBindings(ctx, "Queue", plan.name(), prior.side().Bindings, plan.side().Bindings)
	}
}

// resolveTarget describes the delete of a queue that other queues may dead-letter to.
func resolveTarget(e *resolution, state sideQueue) {
	if !cmp.Or(e.plan, e.state).part().DeleteNonEmpty.ValueBool() {
		e.Target = &rmqplan.Target{
			VHost: state.part().VHost.ValueString(), Queue: state.name(), Topic: state.side().Topic.ValueString(),
		}
	}
}

// completePlan reads the plan of an apply, and computes the attributes that it left unknown.
func (l *sideLifecycle) completePlan(
	ctx context.Context, source tfsdk.Plan, diags *diag.Diagnostics,
) (plan sideQueue, objects rmqtopology.Objects, ok bool) {
	plan = l.newModel()
	diags.Append(source.Get(ctx, plan)...)
	if diags.HasError() || !l.resolve(plan.part(), defaultSettingsVia(), diags) {
		return plan, objects, false
	}
	extra, _ := plan.part().extraArguments(diags)
	if objects, ok = l.setComputed(ctx, plan, extra, diags); ok {
		objects, ok = l.completeQueues(ctx, plan, objects, diags)
	}
	return plan, objects, ok
}

func (l *sideLifecycle) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer l.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if plan, objects, ok := l.completePlan(ctx, req.Plan, &resp.Diagnostics); ok {
		l.create(ctx, plan, objects, nil, resp, func(leftoverQueues []string) {
			if ladder, isLadder := plan.(*holdLadderModel); isLadder && len(leftoverQueues) > 0 {
				ladder.keepOnly(ctx, objects, leftoverQueues)
			}
		})
	}
}

// readRoutes ends a Read: it refreshes the exchanges and bindings, and saves the state.
func (l *sideLifecycle) readRoutes(
	ctx context.Context, view *rmqadmin.View, state sideQueue, resp *resource.ReadResponse,
) {
	restorePostponedBindings(ctx, &state.side().Bindings, resp)
	objects, err := state.objects(ctx, l.role, nil)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid "+l.noun, err)
	if err != nil {
		return
	}
	exchanges, bindings, err := rmqchange.ReadRoutes(ctx, view, state.part().VHost.ValueString(), objects)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the "+l.noun, err)
	if err == nil && resp.Private != nil && !tfutil.IsImporting(ctx, resp.Private) {
		live := liveRoutes{exchanges, bindings, state.queueArguments(ctx)}
		state.part().warnOfRouteDrift(objects, live, &resp.Diagnostics)
	}
	if err == nil {
		state.part().Exchanges, state.side().Bindings = tfutil.StringSet(exchanges), bindingSet(bindings)
		tfutil.SaveRefresh(ctx, state, l.drift(ctx, state), resp)
	}
}

func (l *sideLifecycle) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer l.Identity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	state := l.newModel()
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, state)...)
	plan, objects, ok := l.completePlan(ctx, req.Plan, &resp.Diagnostics)
	if !ok {
		return
	}
	c := l.change(ctx, plan, state, objects, req.Private)
	defaultTimeout := defaultChangeTimeout
	for _, q := range c.Before.Queues {
		defaultTimeout = max(defaultTimeout, defaultChangeTimeout+q.Delay)
	}
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(plan.changes().Timeouts, "update", defaultTimeout))
	defer cancel()
	l.update(ctx, plan, c, resp)
}

func (l *sideLifecycle) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	state := l.newModel()
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, err := state.objects(ctx, l.role, nil)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid "+l.noun, err)
	if err != nil {
		return
	}
	l.Runtime.Deletions.SaveArguments(state.part().VHost.ValueString(), state.queueArguments(ctx))
	request := rmqchange.DeleteRequest{Objects: objects, SafeDelete: rmqadmin.SafeDelete{
		DeleteNonEmpty:         tfutil.DeleteAnyway(ctx, req.Private, state.part().DeleteNonEmpty),
		OwnBindings:            rmqchange.BindingsTo(objects.Bindings, state.queueNames()...),
		RefuseDeadLetterTarget: l.role != topology.RoleHold || state.part().isCustom(),
	}}
	deleteTarget(ctx, l.Runtime, l.noun, func(ctx context.Context, diags *diag.Diagnostics) error {
		return l.deleteQueues(ctx, state, request, req.Private, diags)
	}, req, resp)
}
