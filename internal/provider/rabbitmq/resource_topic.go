package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// TopicTypeName is the resource type of topics.
const TopicTypeName = tfutil.TypeName + "_rabbitmq_topic"

// The warnings that a topic's acknowledge_warnings accepts.
const (
	// warningClassicInPlace: retries that start anew with every lost connection are accepted.
	warningClassicInPlace = "in_place_on_classic"
	// warningUnusedHoldQueues: the hold queues are for delays that handlers ask for.
	warningUnusedHoldQueues = "unused_hold_queues"
	// warningUnusedParkedQueue: the parked queue is for applications that publish what they park; consumers in place do not.
	warningUnusedParkedQueue = "unused_parked_queue"
)

type topicResource struct{ configured }

var (
	_ resource.ResourceWithConfigure   = (*topicResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*topicResource)(nil)
	_ resource.ResourceWithImportState = (*topicResource)(nil)

	_ resource.ResourceWithValidateConfig = (*topicResource)(nil)
)

func newTopicResource() resource.Resource { return &topicResource{} }

func (*topicResource) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName, resp.ResourceBehavior.MutableIdentity = TopicTypeName, true // see [partModel.relabels]
}

func (r *topicResource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.configure(ctx, req.ProviderData, &resp.Diagnostics)
}

// ValidateConfig refuses what is wrong whatever the provider's defaults are.
func (r *topicResource) ValidateConfig(ctx context.Context, req resource.ValidateConfigRequest, resp *resource.ValidateConfigResponse) {
	var config topicModel
	if resp.Diagnostics.Append(req.Config.Get(ctx, &config)...); !resp.Diagnostics.HasError() {
		config.refuseDelaysTwice(ctx, &resp.Diagnostics)
	}
}

// topicQueues are the queues whose messages a destroyed topic strands: its own and its ladder's.
func topicQueues(ctx context.Context, m *topicModel) []string {
	queues := m.workQueues()
	for _, ref := range m.holdRefs(ctx) {
		queues = append(queues, ref.Name.ValueString())
	}
	return queues
}

// fill sets the computed attributes that follow from the configuration alone, and returns what the topic owns.
func (r *topicResource) fill(ctx context.Context, m *topicModel, spec rmqtopology.Spec, diags *diag.Diagnostics) (rmqtopology.Objects, bool) {
	objects, err := spec.BuildWorkQueue()
	if err != nil {
		AddBrokerError(diags, "Invalid topic", err)
		return objects, false
	}
	manifest, err := spec.Manifest()
	if err != nil {
		AddBrokerError(diags, "Invalid topic", err)
		return objects, false
	}
	m.ID = types.StringValue(r.importID(m))
	m.QueueType = types.StringValue(string(objects.Queues[0].Type))
	m.Park = types.StringValue(string(manifest.Park))
	m.Exchanges = tfutil.StringSet(exchangeNames(objects.Exchanges))
	home, err := m.home()
	if err != nil {
		AddBrokerError(diags, "Invalid topic", err)
		return objects, false
	}
	m.HomeBindings = homeBindings(home, home)
	m.Manifest = types.StringValue(string(manifest.Encode()))
	m.Retry = m.retryWith(ctx, manifest.Retry, diags)
	return objects, !diags.HasError()
}

// finish computes, with everything known, what a plan may have left unknown.
func (r *topicResource) finish(ctx context.Context, plan, config *topicModel, diags *diag.Diagnostics) (rmqtopology.Objects, bool) {
	arguments, shards, planned := plan.Arguments, plan.ShardArguments, plan.shown(ctx)
	plan.takeConfigured(config)
	plan.settleVia(plan.defaultVia(ctx))
	if !plan.settle(r.rt) {
		AddBrokerError(diags, "Could not apply the topic", errUnknown)
		return rmqtopology.Objects{}, false
	}
	spec, _ := plan.spec(ctx, diags)
	admin, err := r.rt.Admin()
	if AddBrokerError(diags, "Could not apply the topic", err); diags.HasError() {
		return rmqtopology.Objects{}, false
	}
	objects, ok := r.fill(ctx, plan, spec, diags)
	if !ok || !check(ctx, admin, spec, true, diags) {
		return objects, false
	}
	objects, err = r.rt.withPolicies(ctx, &plan.partModel, tfutil.StringsOf(ctx, plan.AcknowledgeWarnings), objects, diags)
	if AddBrokerError(diags, "Could not read the policies to merge", err); diags.HasError() {
		return objects, false
	}
	objects.Queues = r.rt.keepPlanned(ctx, plan.VHost.ValueString(), objects.Queues, planned, tfutil.StringsOf(ctx, plan.IgnoreArguments))
	computed := map[string]map[string]string{}
	for _, q := range objects.Queues {
		computed[q.Name] = q.Arguments.Canonical()
	}
	plan.show(computed)
	plan.showPolicies(plannedPolicies(objects.Queues))
	if !arguments.IsUnknown() {
		plan.Arguments = arguments
	}
	if !shards.IsUnknown() {
		plan.ShardArguments = shards
	}
	return objects, true
}

// check refuses what the broker cannot carry. A plan can do without its answer; an apply, which asks again before
// anything is made, must have it.
func check(ctx context.Context, admin *rabbitmqadmin.Client, spec rmqtopology.Spec, must bool, diags *diag.Diagnostics) bool {
	broker, err := admin.Ping(ctx)
	if err != nil {
		if must {
			AddBrokerError(diags, "Could not read the broker's capabilities", err)
		}
		return !must
	}
	at, err := lacking(broker, spec)
	if err != nil {
		diags.AddAttributeError(at, "The broker does not support the topic", tfutil.Sentence(err))
	}
	return err == nil
}

func (r *topicResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer topicForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, config topicModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.finish(ctx, &plan, &config, &resp.Diagnostics)
	if !ok {
		return
	}
	if err := r.checkFailureQueues(ctx, plan.Manifest.ValueString()); err != nil {
		r.rt.addFailure(&resp.Diagnostics, "Could not create the topic", err)
		return
	}
	left, err := r.rt.create(ctx, r.createRequest(ctx, &plan, objects, &resp.Diagnostics))
	r.rt.addFailure(&resp.Diagnostics, "Could not create the topic", err)
	if err == nil || len(left) > 0 {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *topicResource) createRequest(ctx context.Context, plan *topicModel, objects rmqtopology.Objects, diags *diag.Diagnostics) createRequest {
	return createRequest{
		vhost: plan.VHost.ValueString(), objects: objects, adopt: plan.AdoptExisting.ValueBool(), merge: plan.MergePolicy.ValueBool(), ignore: tfutil.StringsOf(ctx, plan.IgnoreArguments),
		resourceType: TopicTypeName, importID: plan.ID.ValueString(), diags: diags,
	}
}

// checkFailureQueues refuses a topic whose dead-letter or parked queue cannot be reached by the topic's own route: what is
// sent there would wait unseen in the work queue. A queue's own resource binds it to the exchange of its topic.
func (r *topicResource) checkFailureQueues(ctx context.Context, manifest string) error {
	admin, err := r.rt.Admin()
	if err != nil {
		return err
	}
	return eachFailureQueue(manifest, func(vhost string, route rmqtopology.Binding) (bool, error) {
		if r.rt.wasRouted(vhost, route) {
			return true, nil
		}
		return awaitRoute(ctx, admin, vhost, route)
	})
}

// planFailureQueues is checkFailureQueues before a replacement, which would find out after the old work queue is deleted. What the plan creates
// it believes to be bound.
func (r *topicResource) planFailureQueues(ctx context.Context, manifest string) error {
	view, err := r.rt.view()
	if err != nil || r.rt.Applying.Load() {
		return nil //nolint:nilerr // an apply asks again
	}
	return eachFailureQueue(manifest, func(vhost string, route rmqtopology.Binding) (bool, error) {
		if r.rt.claims.Has(tfutil.ObjectKey("queue", vhost, route.Destination), provides) {
			return true, nil
		}
		found, err := view.QueueBindings(ctx, vhost, route.Destination)
		return err != nil || len(present([]rmqtopology.Binding{route}, found)) > 0, nil //nolint:nilerr // an apply asks again
	})
}

// eachFailureQueue refuses the first dead-letter or parked queue of a topic that is not reached by its route.
func eachFailureQueue(manifest string, reached func(vhost string, route rmqtopology.Binding) (bool, error)) error {
	m, err := brokers.All.Decode([]byte(manifest))
	if err != nil {
		return err
	}
	for _, target := range []*topology.ManifestTarget{m.DeadLetter, m.Parked} {
		if target == nil || target.Exchange == "" {
			continue
		}
		route := rmqtopology.Binding{Source: target.Exchange, Destination: target.Name, DestinationType: rmqtopology.BindingToQueue, RoutingKey: target.RoutingKey}
		ok, err := reached(m.VHost, route)
		if err != nil {
			return err
		}
		if !ok {
			return fmt.Errorf("queue %q in vhost %q does not exist or is not bound to exchange %q with its name as the key, "+
				"so messages from topic %q would not reach it. Set dead_letter_queue or parked_queue to the name attribute of the queue resource of topic %q, "+
				"or bind another topic's queue with a redeliver_rabbitmq_binding. Topics with convention = \"custom\" can share a queue",
				target.Name, m.VHost, target.Exchange, m.Topic, m.Topic)
		}
	}
	return nil
}

// awaitRoute reports whether a dead end is bound to where the topic sends to it.
func awaitRoute(ctx context.Context, admin *rabbitmqadmin.Client, vhost string, route rmqtopology.Binding) (bool, error) {
	for deadline := time.Now().Add(tfutil.RouteWait); ; {
		found, err := admin.QueueBindings(ctx, vhost, route.Destination)
		if err != nil && !errors.Is(err, rabbitmqadmin.ErrNotFound) {
			return false, err
		}
		if missing, _ := rmqtopology.DiffBindings([]rmqtopology.Binding{route}, found); len(missing) == 0 {
			return true, nil
		}
		if time.Now().After(deadline) {
			return false, nil
		}
		if err := sleep.For(ctx, 250*time.Millisecond); err != nil {
			return false, err
		}
	}
}

func (r *topicResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer topicForm.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state topicModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	admin, ok := r.rt.Reader(&resp.Diagnostics)
	if !ok {
		return
	}
	vhost, imported := state.VHost.ValueString(), state.Arguments.IsNull()
	r.rt.See(queueKeys(vhost, state.workQueues())...)
	tfutil.NoteImported(ctx, imported, resp)
	if imported {
		err := r.recogniseShards(ctx, admin, &state)
		if AddBrokerError(&resp.Diagnostics, "Could not import the topic", err); err != nil {
			return
		}
	}
	shown, err := readArguments(ctx, admin, vhost, state.workQueues())
	if AddBrokerError(&resp.Diagnostics, "Could not read the topic", err); err != nil {
		return
	}
	migrating := false
	if state.SequenceShards.ValueInt64() == 0 { // shards are never migrated
		migrating, err = rabbitmqadmin.IsMigrating(ctx, admin, vhost, state.Name.ValueString())
		if AddBrokerError(&resp.Diagnostics, "Could not read the topic", err); err != nil {
			return
		}
	}
	if state.keepWhileMigrating(migrating, state.Arguments) {
		resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
		return
	}
	policies, err := state.readPolicies(ctx, admin, state.workQueues())
	if len(shown) == 0 {
		warnOfLeftPolicies(&resp.Diagnostics, vhost, policies)
		resp.State.RemoveResource(ctx)
		return
	}
	if AddBrokerError(&resp.Diagnostics, "Could not read the topic's policies", err); err != nil {
		return
	}
	if imported {
		err := r.recognise(ctx, admin, &state, shown)
		if AddBrokerError(&resp.Diagnostics, "Could not import the topic", err); err != nil {
			return
		}
	}
	state.show(shown)
	state.showPolicies(policies)
	objects, err := state.routes(ctx)
	if AddBrokerError(&resp.Diagnostics, "Invalid topic", err); err != nil {
		return
	}
	exchanges, found, err := mirrorRoutes(ctx, admin, vhost, objects)
	if AddBrokerError(&resp.Diagnostics, "Could not read the topic's routes", err); err != nil {
		return
	}
	if state.Manifest.IsNull() {
		// An imported topic may lack what only its configuration says, such as its delays: then the plan computes the rest.
		if spec, _ := state.spec(ctx, &resp.Diagnostics); spec.Validate() == nil {
			r.fill(ctx, &state, spec, &resp.Diagnostics)
		}
	}
	home, err := state.home()
	if AddBrokerError(&resp.Diagnostics, "Invalid topic", err); err != nil {
		return
	}
	state.Exchanges, state.HomeBindings = tfutil.StringSet(exchanges), homeBindings(home, found)
	if !state.Bindings.IsNull() {
		state.Bindings = bindingSet(present(state.bindings(), found))
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

func (r *topicResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer topicForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state, config topicModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	resp.Diagnostics.Append(req.Config.Get(ctx, &config)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.finish(ctx, &plan, &config, &resp.Diagnostics)
	if !ok {
		return
	}
	vhost := plan.VHost.ValueString()
	var err error
	redirected := !plan.DeadLetterQueue.Equal(state.DeadLetterQueue) // which a policy can do in place
	if redirected {
		err = r.checkFailureQueues(ctx, plan.Manifest.ValueString())
	}
	if err == nil {
		err = r.rt.migrate(ctx, plan.migration(ctx, &state, objects), &resp.Diagnostics)
	}
	if err == nil {
		err = r.makeMissing(ctx, &plan, objects, state.shown(ctx), &resp.Diagnostics)
	}
	if err == nil {
		err = r.rt.repairRoutes(ctx, vhost, objects)
	}
	if err == nil {
		err = r.rt.repairPolicies(ctx, vhost, plan.MergePolicy.ValueBool(), plan.DeleteNonEmpty.ValueBool(), objects.Queues)
	}
	if err == nil && !tfutil.WasImported(ctx, req.Private) { // see warnOfKeptBindings
		// Bindings are not authoritative: only those that this resource made and makes no more are removed.
		err = r.rt.unbind(ctx, vhost, without(state.bindings(), objects.Bindings))
	}
	if err == nil && redirected {
		err = r.dropExchanges(ctx, &state, objects)
	}
	if err != nil {
		r.rt.addFailure(&resp.Diagnostics, "Could not update the topic", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

// makeMissing makes shards anew that the broker lacks while it has others. A work queue that is missing is a topic that is.
func (r *topicResource) makeMissing(ctx context.Context, plan *topicModel, objects rmqtopology.Objects, shown map[string]map[string]string, diags *diag.Diagnostics) error {
	objects.Queues = slices.DeleteFunc(slices.Clone(objects.Queues), func(q rmqtopology.Queue) bool { return shown[q.Name] != nil })
	if len(objects.Queues) == 0 {
		return nil
	}
	_, err := r.rt.create(ctx, r.createRequest(ctx, plan, objects, diags))
	return err
}

// dropExchanges deletes the exchanges that the topic needed and needs no more, where nothing else uses them.
func (r *topicResource) dropExchanges(ctx context.Context, state *topicModel, objects rmqtopology.Objects) error {
	old, err := state.routes(ctx)
	if err != nil {
		return err
	}
	admin, err := r.rt.Admin()
	if err != nil {
		return err
	}
	for _, e := range old.Exchanges {
		if slices.Contains(objects.Exchanges, e) {
			continue
		}
		if err := r.rt.deleteExchange(ctx, admin, state.VHost.ValueString(), e); err != nil {
			return err
		}
	}
	return nil
}

func (r *topicResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state topicModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	objects, err := state.routes(ctx)
	if AddBrokerError(&resp.Diagnostics, "Invalid topic", err); err != nil {
		return
	}
	r.rt.carryArguments(state.VHost.ValueString(), state.shown(ctx))
	sources, err := r.rt.sourcesOf(ctx, &state)
	if err == nil {
		err = r.rt.removeMigrated(ctx, &state.migrateModel, rabbitmqadmin.SafeDelete{
			VHost: state.VHost.ValueString(), Queues: state.workQueues(), AlsoEmpty: append(topicQueues(ctx, &state)[len(state.workQueues()):], sources...),
			OwnBindings: objects.Bindings, DeleteNonEmpty: tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty),
		}, objects.Exchanges)
	}
	if err != nil {
		r.rt.addRefusal(&resp.Diagnostics, "Could not delete the topic", err)
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}
