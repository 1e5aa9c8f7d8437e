package rmqprovider

import (
	"context"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

type topicResource struct{ lifecycle }

var _ resource.ResourceWithValidateConfig = (*topicResource)(nil)

func newTopicResource() *topicResource {
	return &topicResource{lifecycle{
		Resource: rmqconfig.NewResource(rmqchange.TopicTypeName, topicIdentity), role: topology.RoleWork, noun: "topic",
		policies: "the topic's policies",
	}}
}

// ValidateConfig runs the checks that do not depend on the provider's defaults.
func (r *topicResource) ValidateConfig(
	ctx context.Context, req resource.ValidateConfigRequest, resp *resource.ValidateConfigResponse,
) {
	var config topicModel
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	if !resp.Diagnostics.HasError() {
		config.refuseConflictingDelays(ctx, &resp.Diagnostics)
	}
}

// holdQueueNames returns the names of the topic's hold queues.
func (m *topicModel) holdQueueNames(ctx context.Context) (names []string) {
	for _, ref := range m.holdRefs(ctx) {
		names = append(names, ref.Name.ValueString())
	}
	return names
}

// setComputed sets the computed attributes that follow from the configuration alone, and returns the topic's objects.
func (r *topicResource) setComputed(
	ctx context.Context, m *topicModel, spec rmqtopology.Spec, diags *diag.Diagnostics,
) (rmqtopology.Objects, bool) {
	objects, err := spec.BuildWorkQueue()
	if err != nil {
		rmqchange.AddBrokerError(diags, "Invalid topic", err)
		return objects, false
	}
	manifest, err := spec.Manifest()
	if err != nil {
		rmqchange.AddBrokerError(diags, "Invalid topic", err)
		return objects, false
	}
	m.ID = types.StringValue(m.idOf(m.Name.ValueString()).String())
	m.QueueType = types.StringValue(string(objects.Queues[0].Type))
	m.Park = types.StringValue(string(manifest.Park))
	m.Exchanges = tfutil.StringSet(rmqplan.ExchangeNames(objects.Exchanges))
	requiredBindings, err := m.conventionBindings()
	if err != nil {
		rmqchange.AddBrokerError(diags, "Invalid topic", err)
		return objects, false
	}
	m.HomeBindings = homeBindings(requiredBindings, requiredBindings)
	m.Manifest = tfutil.ManifestValue(manifest, m.Paused)
	m.Retry = m.retryWithDefaults(ctx, manifest.Retry, diags)
	return objects, !diags.HasError()
}

// completePlan computes the attributes that the plan left unknown.
func (r *topicResource) completePlan(
	ctx context.Context, plan *topicModel, diags *diag.Diagnostics,
) (rmqtopology.Objects, bool) {
	if !r.resolve(&plan.partModel, plan.defaultSettingsVia(ctx), diags) {
		return rmqtopology.Objects{}, false
	}
	spec, _ := plan.spec(ctx, diags)
	admin, err := r.Runtime.ClientForWrite()
	rmqchange.AddBrokerError(diags, "Could not apply the topic", err)
	if diags.HasError() {
		return rmqtopology.Objects{}, false
	}
	objects, ok := r.setComputed(ctx, plan, spec, diags)
	if !ok {
		return objects, false
	}

	broker, err := admin.Ping(ctx)
	rmqchange.AddBrokerError(diags, "Could not read the broker's capabilities", err)
	r.Runtime.Write(diags, rmqplan.Resource{Spec: &spec}.CheckSupport(rmqplan.Facts{
		Version: rmqplan.Fact[string]{Value: broker.Version, Known: err == nil}, ExchangeTypes: broker.ExchangeTypes,
	}))
	if diags.HasError() {
		return objects, false
	}
	return r.completeQueues(ctx, plan, objects, diags)
}

func (r *topicResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer topicIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan topicModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.completePlan(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	ownRoutes, err := r.missingFailureRoutes(ctx, plan.Manifest.ValueString())
	if err != nil {
		r.Runtime.AddFailure(&resp.Diagnostics, "Could not create the topic", err)
		return
	}
	r.create(ctx, &plan, withRoutes(objects, ownRoutes), plan.referencedQueues(ctx), resp, func([]string) {
		tfutil.StoreList(ctx, resp.Private, sharedRoutesKey, ownRoutes, &resp.Diagnostics)
	})
}

func (r *topicResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer topicIdentity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, admin, ok := rmqconfig.BeginRead[topicModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	vhost, isImport := state.VHost.ValueString(), state.Arguments.IsNull()
	tfutil.NoteImported(ctx, isImport, resp)
	if !state.DeleteNonEmpty.ValueBool() {
		r.Runtime.NoteGuarded(queuesOf(&state))
	}
	if isImport {
		err := r.importShards(ctx, admin, &state)
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not import the topic", err)
		if err != nil {
			return
		}
	}
	owned, _ := state.baseObjects(ctx) // an imported state may be incomplete; an error is reported below
	if !r.readQueues(ctx, admin, &state, owned, isImport, resp, func(liveArgs byQueue) error {
		return r.importAttributes(ctx, admin, &state, liveArgs)
	}) {
		return
	}
	restorePostponedBindings(ctx, &state.Bindings, resp)
	objects, err := state.baseObjects(ctx)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid topic", err)
	if err != nil {
		return
	}
	exchanges, liveBindings, err := rmqchange.ReadRoutes(ctx, admin, vhost, objects)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the topic's routes", err)
	if err != nil {
		return
	}
	if !isImport {
		state.warnOfRouteDrift(objects, liveRoutes{exchanges, liveBindings, state.queueArguments(ctx)}, &resp.Diagnostics)
	}
	if state.Manifest.IsNull() {
		// An imported topic may lack settings that only its configuration has, such as its delays. The plan then computes the
		// rest.
		if spec, known := state.spec(ctx, &resp.Diagnostics); known && spec.Validate() == nil {
			r.setComputed(ctx, &state, spec, &resp.Diagnostics)
		}
	}
	requiredBindings, err := state.conventionBindings()
	rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid topic", err)
	if err != nil {
		return
	}
	sharedRoutes := tfutil.Load[[]rmqtopology.Binding](ctx, req.Private, sharedRoutesKey)
	exchanges, err = state.markLostRoutes(ctx, admin, sharedRoutes, exchanges, &resp.Diagnostics)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the topic's routes", err)
	if err != nil {
		return
	}
	state.Exchanges, state.HomeBindings = tfutil.StringSet(exchanges), homeBindings(requiredBindings, liveBindings)
	if !state.Bindings.IsNull() {
		state.Bindings = bindingSet(rmqplan.IntersectBindings(state.bindings(), liveBindings))
	}
	if state.ExclusiveBindings.ValueBool() {
		err := r.readUnmanagedBindings(ctx, &state, state.Bindings)
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the topic's routes", err)
	}
	tfutil.SaveRefresh(ctx, &state, state.drift(ctx), resp)
}

func (r *topicResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer topicIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if tfutil.ApplyPause(req, resp) {
		return
	}
	var plan, state topicModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.completePlan(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(plan.Timeouts, "update", defaultChangeTimeout))
	defer cancel()
	if plan.mayTurnExclusive(&state) {
		if err := r.readUnmanagedBindings(ctx, &state, plan.Bindings); err != nil {
			r.Runtime.AddFailure(&resp.Diagnostics, "Could not update the topic", err)
			return
		}
	}
	c := plan.change(ctx, &state, objects, req.Private)
	var ownRoutes []rmqtopology.Binding
	err := r.Runtime.CheckShards(ctx, state.shardChange(c))
	if err == nil {
		ownRoutes, err = r.bindFailureQueues(ctx, plan.Manifest.ValueString(), &c, resp)
	}
	r.Runtime.AddFailure(&resp.Diagnostics, "Could not update the topic", err)
	if err == nil && r.update(ctx, &plan, c, resp) {
		tfutil.StoreList(ctx, resp.Private, sharedRoutesKey, ownRoutes, &resp.Diagnostics)
	}
}

// change returns the change from state to the planned objects.
func (m *topicModel) change(
	ctx context.Context, state *topicModel, after rmqtopology.Objects, private tfutil.PrivateState,
) rmqplan.Change {
	before, _ := state.baseObjects(ctx)
	c := newChange(ctx, m, state, before, after, private)
	c.Applied = state.configuredQueues(ctx)
	c.ReferencedQueues = slices.Concat(m.referencedQueues(ctx), state.referencedQueues(ctx))
	// A switch to convention = "custom" keeps the convention's routes, but can still remove configured bindings.
	if m.isCustom() && !state.isCustom() && !tfutil.WasImported(ctx, private) {
		c.Before.Bindings = state.bindings()
	}
	if m.ExclusiveBindings.ValueBool() {
		c.Before.Bindings = slices.Concat(c.Before.Bindings, state.bindingsIn(state.UnmanagedBindings))
	}
	// A client that recreates the queue drops its bindings, and a refresh drops them from the state.
	if len(state.Bindings.Elements()) == 0 && len(m.Bindings.Elements()) > 0 {
		applied, _ := brokers.All.Decode([]byte(state.Manifest.ValueString()))
		c.Options.WasBound = len(applied.Bindings) > 0
	}
	c.Options.DeadLetterQueue = m.DeadLetterQueue.ValueString()
	c.Options.HasRetryLoop = m.retry(ctx).Strategy.ValueString() == string(topology.DeadLetterLoop)
	c.Options.Ordered = m.Sequenced.ValueBool() || state.Sequenced.ValueBool()
	c.Options.NeedsUnusedName = c.NeedsUnusedNames()
	return c
}

// referencedQueues returns the names of the topic's work, dead-letter, parked and hold queues.
func (m *topicModel) referencedQueues(ctx context.Context) []string {
	failureQueues := []string{m.DeadLetterQueue.ValueString(), m.ParkedQueue.ValueString()}
	return slices.Concat(m.queueNames(), m.holdQueueNames(ctx), failureQueues)
}

func (r *topicResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state topicModel
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, err := state.baseObjects(ctx)
	rmqchange.AddBrokerError(&resp.Diagnostics, "Invalid topic", err)
	if err != nil {
		return
	}
	r.Runtime.Deletions.SaveArguments(state.VHost.ValueString(), state.queueArguments(ctx))
	workQueue := rmqchange.QueueObject(state.VHost.ValueString(), state.name())
	sources, err := r.Runtime.ForeignSources(ctx, workQueue, state.customQueues(ctx))
	if err == nil {
		request := rmqchange.DeleteRequest{Objects: objects, IsOrdered: state.Sequenced.ValueBool()}
		request.AlsoEmpty = append(state.holdQueueNames(ctx), sources...)
		request.OwnBindings = objects.Bindings
		request.DeleteNonEmpty = tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty)
		err = r.deleteQueues(ctx, &state, request, req.Private, &resp.Diagnostics)
	}
	if err == nil {
		sharedRoutes := tfutil.Load[[]rmqtopology.Binding](ctx, req.Private, sharedRoutesKey)
		err = r.unbindFailureQueues(ctx, &state, sharedRoutes, &resp.Diagnostics)
	}
	if err != nil {
		r.Runtime.AddRefusal(&resp.Diagnostics, "Could not delete the topic", err)
		tfutil.SetFlag(ctx, resp.Private, replacedKey, false, &resp.Diagnostics)
		tfutil.ClearDeleteAnyway(ctx, resp.Private, &resp.Diagnostics)
	}
}
