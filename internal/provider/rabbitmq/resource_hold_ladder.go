package rabbitmq

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework-validators/float64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/listvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

const ladderTypeName = tfutil.TypeName + "_rabbitmq_hold_ladder"

// defaultLadderTimeout bounds a change of a ladder beyond the delays it has to wait out.
const defaultLadderTimeout = 10 * time.Minute

type holdLadderResource struct{ configured }

var (
	_ resource.ResourceWithConfigure   = (*holdLadderResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*holdLadderResource)(nil)
	_ resource.ResourceWithImportState = (*holdLadderResource)(nil)
)

func newHoldLadderResource() resource.Resource { return &holdLadderResource{} }

func (*holdLadderResource) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName, resp.ResourceBehavior.MutableIdentity = ladderTypeName, true // see [partModel.relabels]
}

func (*holdLadderResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "The hold queues of a topic, shortest delay first. They have no consumers: " +
			"a message returns to the work queue after the queue's delay. A ladder is updated in place, tier by tier, " +
			"and a removed tier is deleted after it drains. Under `custom`, a ladder is one named hold queue.",
		Attributes: partAttributes("the hold queues", "VHOST/TOPIC?convention=...&consumer_group=...", sideQueueAttributes(map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Optional: true, Validators: tfutil.NameOf("hold queue"),
				MarkdownDescription: "The hold queue's name. Required under `custom`; other conventions derive the names.",
			},
			"delays": schema.ListAttribute{
				Required: true, ElementType: types.StringType,
				Validators:          []validator.List{listvalidator.SizeAtLeast(1), listvalidator.ValueStringsAre(tfutil.Duration)},
				MarkdownDescription: "The tiers' delays, shortest first, such as `[\"5s\", \"30s\", \"2m\"]`. Under `rabbitkit`, list one delay per retry; they may repeat or fall. Under `custom`, list one delay: the queue's `x-message-ttl`.",
			},
			"jitter_shards": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.Between(1, 100)},
				MarkdownDescription: "The number of hold queues per tier, with staggered delays, " +
					"so that messages that failed together do not return together (`redeliver` and `rabbitkit`). Tiers are not split by default.",
			},
			"jitter_factor": schema.Float64Attribute{
				Optional: true, Validators: []validator.Float64{float64validator.Between(0, 1)},
				MarkdownDescription: "The factor by which the shards' delays vary around the tier's delay: above 0 and below 1. " +
					"Use it with `jitter_shards`.",
			},
			"sequence_shards": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.Between(1, rmqtopology.MaxSequenceShards)},
				MarkdownDescription: "The topic's `sequence_shards`, if it has any (`shove`). Each tier then has one hold queue per shard. " +
					"Applications that use shove need these queues; the Go library does not.",
			},
			"queues": schema.ListNestedAttribute{
				Computed: true,
				NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
					"delay": schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's delay."},
					"name":  schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's name."},
					"shard": schema.Int64Attribute{Computed: true, MarkdownDescription: "The queue's jitter shard or sequence shard number, " +
						"or 0 if there are no shards."},
				}},
				MarkdownDescription: "The hold queues. Pass them to the topic's `hold_queues`.",
			},
			"acknowledge_warnings": tfutil.WarningsAttribute(warningPolicy, warningDefaultType, warningRoute, warningLibraryArguments),
			"allow_message_loss": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Allow hold queues whose messages do not return to the work queue because of `ignore_arguments`. " +
					"Those messages are discarded after their delay. Defaults to `false`.",
			},
			"arguments": schema.MapAttribute{
				Computed: true, ElementType: queueArgumentsType,
				MarkdownDescription: "All arguments of each hold queue as canonical JSON, by queue and name. " +
					"A hold queue that differs is recreated if it is empty. A queue that is missing on the broker is omitted.",
			},
			"policies": policiesAttribute("hold queue"),
			"timeouts": ladderTimeouts(ctx),
		})),
	}
}

func ladderTimeouts(ctx context.Context) schema.Attribute {
	return tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
		Update: true, UpdateDescription: "The time limit for an update, including the wait for removed tiers to drain. " +
			"Defaults to the longest removed delay plus ten minutes.",
	})
}

func (r *holdLadderResource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.configure(ctx, req.ProviderData, &resp.Diagnostics)
}

// objects computes what the resource owns.
func (r *holdLadderResource) objects(ctx context.Context, m *holdLadderModel, extra topology.Arguments) (rmqtopology.Objects, error) {
	delays, _, err := tfutil.Durations(ctx, m.Delays)
	if err != nil {
		return rmqtopology.Objects{}, err
	}
	if m.custom() {
		if len(delays) != 1 {
			return rmqtopology.Objects{}, fmt.Errorf("the ladder has %d delays, and under the %s convention it is one hold queue; use one ladder for each delay", len(delays), topology.Custom)
		}
		queue := m.customQueue(&m.partModel, topology.RoleHold, extra)
		queue.Delay = delays[0]
		return queue.Build()
	}
	return rmqtopology.Spec{
		Identity: m.identityOf(m.Topic), HoldDelays: delays,
		JitterShards: int(m.JitterShards.ValueInt64()), JitterFactor: m.JitterFactor.ValueFloat64(), SequenceShards: int(m.SequenceShards.ValueInt64()),
		Extra: map[topology.Role]topology.Arguments{topology.RoleHold: extra},
	}.BuildLadder()
}

func (r *holdLadderResource) importID(m *holdLadderModel) string {
	return tfutil.ImportID{Segments: []string{m.VHost.ValueString(), m.subject(&m.partModel)}, Params: m.params()}.String()
}

func (r *holdLadderResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[holdLadderModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.checkQueues(ctx, state.queuePlan(state, nil), &resp.Diagnostics)
		if state.custom() {
			r.rt.planTargetDestroy(ctx, &state.partModel, &state.sideQueueModel, resp)
		}
		return
	}
	plan.VHost, plan.Convention, plan.ConsumerGroup, plan.Bindings = config.VHost, config.Convention, config.ConsumerGroup, config.Bindings
	var before *partModel
	replacing := state == nil && tfutil.IsSecondPlan(ctx, req.Private)
	if state != nil {
		before = &state.partModel
	}
	plan.planVia(&config.partModel, before, defaultVia(), resp)
	known := r.rt.planIdentity(ctx, &plan.partModel, before, resp)
	if state != nil {
		plan.planTopic(&state.sideQueueModel, plan.relabels(ctx, before, resp), resp)
	}
	plan.refuseMisplaced(&plan.partModel, map[string]attr.Value{"name": plan.Name},
		map[string]attr.Value{"jitter_shards": plan.JitterShards, "jitter_factor": plan.JitterFactor, "sequence_shards": plan.SequenceShards}, &resp.Diagnostics)
	extra, extraKnown := plan.extra(&resp.Diagnostics)
	_, delaysKnown, _ := tfutil.Durations(ctx, plan.Delays)
	if resp.Diagnostics.HasError() {
		return
	}
	if !known || !extraKnown || !delaysKnown || !plan.known() || !tfutil.AllKnown([]attr.Value{plan.JitterShards, plan.JitterFactor, plan.SequenceShards, plan.SettingsVia, plan.MergePolicy}) {
		plan.ID, plan.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
		plan.Queues, plan.Arguments = types.ListUnknown(holdRefType), types.MapUnknown(queueArgumentsType)
		plan.unknown()
		plan.Policies = plan.policyUnknown(queueArgumentsType)
	} else {
		objects, err := r.objects(ctx, plan, extra)
		if err != nil {
			AddBrokerError(&resp.Diagnostics, "Invalid hold ladder", err)
			return
		}
		r.fill(plan, objects, &resp.Diagnostics)
		if state != nil && !tfutil.WasImported(ctx, req.Private) {
			r.rt.unbinds(state.VHost.ValueString(), state.dropped(before, objects), leaves)
		}
		acknowledged := tfutil.StringsOf(ctx, plan.AcknowledgeWarnings)
		objects, unmerged := r.rt.withPolicies(ctx, &plan.partModel, acknowledged, objects, &resp.Diagnostics)
		shown := map[string]map[string]string{}
		if state != nil {
			shown = ladderArguments(state)
		}
		if !r.rt.checkPlan(ctx, planned{
			vhost: plan.VHost.ValueString(), convention: topology.Convention(plan.Convention.ValueString()), objects: objects, exists: state != nil, replacing: replacing,
			adopt: plan.AdoptExisting.ValueBool(), ignore: tfutil.StringsOf(ctx, plan.IgnoreArguments), acknowledged: acknowledged, merge: plan.MergePolicy.ValueBool(),
			extra: extra, have: shown, resourceType: ladderTypeName, importID: plan.ID.ValueString(),
		}, &resp.Diagnostics) {
			return
		}
		have, havePolicies := map[string]map[string]string{}, map[string]map[string]string(nil)
		if state != nil && len(resp.RequiresReplace) == 0 {
			have, havePolicies = ladderArguments(state), argumentsByQueue(ctx, state.Policies)
		}
		kept := objects
		if state == nil {
			kept.Queues = r.rt.keepLive(ctx, plan.VHost.ValueString(), objects.Queues, tfutil.StringsOf(ctx, plan.IgnoreArguments))
		}
		plan.Arguments = r.planTiers(ctx, plan, kept, have, state != nil && state.custom(), &resp.Diagnostics)
		if !plan.AllowMessageLoss.ValueBool() {
			r.rt.checkRoutes(ctx, plan.VHost.ValueString(), "", objects.Queues, ladderArguments(plan), acknowledged, &resp.Diagnostics)
		}
		if plan.Policies = plan.policyUnknown(queueArgumentsType); unmerged == nil {
			plan.Policies = plan.policiesOf(r.rt.planPolicies(ctx, &plan.partModel, objects.Queues, havePolicies, &resp.Diagnostics))
		} else {
			r.rt.sayUnchecked(&resp.Diagnostics, unmerged)
		}
	}
	queues := plan.queuePlan(state, plan)
	queues.replaced, queues.second = len(resp.RequiresReplace) > 0, replacing
	r.rt.checkQueues(ctx, queues, &resp.Diagnostics)
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	if plan.mergesLater(ctx, req, resp) {
		plan.Policies = plan.policyUnknown(queueArgumentsType)
		resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	}
}

// queuePlan is what a plan does to the hold queues. The receiver has what is configured; before and after are nil where there is no ladder.
func (plan *holdLadderModel) queuePlan(before, after *holdLadderModel) queuePlan {
	p := queuePlan{destroyed: after == nil, deleteNonEmpty: plan.DeleteNonEmpty.ValueBool(), adopts: plan.AdoptExisting.ValueBool()}
	if before != nil {
		p.before = queueObjects(before.VHost.ValueString(), ownedQueues(before))
	}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Queues}) {
		p.after = queueObjects(after.VHost.ValueString(), ownedQueues(after))
	}
	return p
}

// planTiers plans the arguments of every hold queue, and says what happens to those that differ and to those of tiers
// that are removed. have is what the state has of them, and custom says that it is a custom queue.
func (r *holdLadderResource) planTiers(ctx context.Context, plan *holdLadderModel, objects rmqtopology.Objects, have map[string]map[string]string, custom bool, diags *diag.Diagnostics) types.Map {
	vhost, lose := plan.VHost.ValueString(), plan.DeleteNonEmpty.ValueBool()
	planned := map[string]map[string]string{}
	var replaced, removed, differ []string
	for _, q := range objects.Queues {
		differences := queueDifferences(q, have[q.Name], tfutil.StringsOf(ctx, plan.IgnoreArguments))
		planned[q.Name] = plannedArguments(q.Arguments, have[q.Name], differences)
		if len(differences) > 0 {
			replaced = append(replaced, q.Name)
			differ = append(differ, fmt.Sprintf("%q:\n%s", q.Name, describeQueue(q, differences)))
		}
	}
	if len(differ) > 0 {
		diags.AddAttributeWarning(path.Root("arguments"), fmt.Sprintf("Hold queues of topic %q differ from the configuration", plan.subject(&plan.partModel)),
			"RabbitMQ cannot change a queue's arguments, so apply recreates these queues if they are empty:\n"+strings.Join(differ, "\n"))
	}
	for name := range have {
		if _, kept := planned[name]; !kept {
			removed = append(removed, name)
		}
	}
	slices.Sort(removed)
	if !r.rt.AsksLive(true) {
		return argumentsMap(planned)
	}
	r.rt.refuseLoss(ctx, diags, loss{vhost: vhost, queues: replaced, fate: recreatesThem, accepted: lose})
	if lose {
		r.rt.refuseLoss(ctx, diags, loss{vhost: vhost, queues: removed, fate: destroysThem, accepted: true})
	} else {
		if custom {
			r.rt.refuseLoopGap(ctx, vhost, slices.Concat(replaced, removed), diags)
		}
		r.rt.warnOf(diags, vhost, r.rt.count(ctx, (*rabbitmqadmin.View).Depths, vhost, removed, diags),
			"This plan removes their tiers. Apply waits up to the tier's delay for each queue to drain, then deletes it.")
		r.rt.refuseUnprovable(ctx, vhost, removed, diags)
	}
	return argumentsMap(planned)
}

// fill sets the computed attributes that follow from the configuration alone.
func (r *holdLadderResource) fill(m *holdLadderModel, objects rmqtopology.Objects, diags *diag.Diagnostics) {
	m.ID = types.StringValue(r.importID(m))
	m.Exchanges = tfutil.StringSet(exchangeNames(objects.Exchanges))
	m.planBindings(&m.partModel, objects, diags)
	m.Queues = holdRefList(objects.HoldRefs())
}

// finish computes, with everything known, what a plan may have left unknown.
func (r *holdLadderResource) finish(ctx context.Context, plan *holdLadderModel, diags *diag.Diagnostics) (rmqtopology.Objects, bool) {
	plan.settleVia(defaultVia())
	if !plan.settle(r.rt) {
		AddBrokerError(diags, "Could not apply the hold ladder", errUnknown)
		return rmqtopology.Objects{}, false
	}
	extra, _ := plan.extra(diags)
	objects, err := r.objects(ctx, plan, extra)
	if AddBrokerError(diags, "Invalid hold ladder", err); diags.HasError() {
		return objects, false
	}
	r.fill(plan, objects, diags)
	objects, err = r.rt.withPolicies(ctx, &plan.partModel, tfutil.StringsOf(ctx, plan.AcknowledgeWarnings), objects, diags)
	if AddBrokerError(diags, "Could not read the policies to merge", err); diags.HasError() {
		return objects, false
	}
	plan.Policies = plan.policiesOf(plannedPolicies(objects.Queues))
	objects.Queues = r.rt.keepPlanned(ctx, plan.VHost.ValueString(), objects.Queues, ladderArguments(plan), tfutil.StringsOf(ctx, plan.IgnoreArguments))
	if plan.Arguments.IsUnknown() {
		computed := map[string]map[string]string{}
		for _, q := range objects.Queues {
			computed[q.Name] = q.Arguments.Canonical()
		}
		plan.Arguments = argumentsMap(computed)
	}
	return objects, true
}

func (r *holdLadderResource) createRequest(ctx context.Context, plan *holdLadderModel, objects rmqtopology.Objects, diags *diag.Diagnostics) createRequest {
	return createRequest{
		vhost: plan.VHost.ValueString(), objects: objects, adopt: plan.AdoptExisting.ValueBool(), merge: plan.MergePolicy.ValueBool(), ignore: tfutil.StringsOf(ctx, plan.IgnoreArguments),
		resourceType: ladderTypeName, importID: plan.ID.ValueString(), diags: diags,
	}
}

func (r *holdLadderResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer ladderForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan holdLadderModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.finish(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	left, err := r.rt.create(ctx, r.createRequest(ctx, &plan, objects, &resp.Diagnostics))
	r.rt.addFailure(&resp.Diagnostics, "Could not create the hold ladder", err)
	if err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	} else if len(left) > 0 {
		// Nothing but what is left is the resource's own: not what it was to adopt, nor what it did not get to make.
		notLeft := func(name string, _ map[string]string) bool { return !slices.Contains(left, name) }
		owned, policies := ladderArguments(&plan), argumentsByQueue(ctx, plan.Policies)
		maps.DeleteFunc(owned, notLeft)
		maps.DeleteFunc(policies, notLeft)
		plan.Policies = plan.policiesOf(policies)
		refs := slices.DeleteFunc(objects.HoldRefs(), func(ref rmqtopology.HoldRef) bool { return !slices.Contains(left, ref.Name) })
		plan.Arguments, plan.Queues = argumentsMap(owned), holdRefList(refs)
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *holdLadderResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer ladderForm.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state holdLadderModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	admin, ok := r.rt.Reader(&resp.Diagnostics)
	if !ok {
		return
	}
	vhost := state.VHost.ValueString()
	imported := state.Arguments.IsNull()
	if state.Delays.IsNull() {
		found, err := r.recognise(ctx, admin, &state, &resp.Diagnostics)
		if AddBrokerError(&resp.Diagnostics, "Could not read the hold ladder", err); err != nil {
			return
		}
		if !found {
			resp.State.RemoveResource(ctx)
			return
		}
	}
	r.rt.See(queueKeys(vhost, ownedQueues(&state))...)
	live, err := readArguments(ctx, admin, vhost, ownedQueues(&state))
	if AddBrokerError(&resp.Diagnostics, "Could not read the hold ladder", err); err != nil {
		return
	}
	settings, copied := live, topology.Arguments(nil)
	if imported && !state.custom() {
		settings, copied, err = state.recogniseVia(ctx, admin, live)
		if AddBrokerError(&resp.Diagnostics, "Could not import the hold ladder", err); err != nil {
			return
		}
	}
	policies, err := state.readPolicies(ctx, admin, ownedQueues(&state))
	if len(live) == 0 {
		warnOfLeftPolicies(&resp.Diagnostics, vhost, policies)
		resp.State.RemoveResource(ctx)
		return
	}
	if AddBrokerError(&resp.Diagnostics, "Could not read the policies of the hold ladder", err); err != nil {
		return
	}
	state.Arguments, state.Policies = argumentsMap(live), state.policiesOf(policies)
	objects, err := r.objects(ctx, &state, nil)
	if AddBrokerError(&resp.Diagnostics, "Invalid hold ladder", err); err != nil {
		return
	}
	if imported && !state.custom() {
		state.recogniseExtra(objects.Queues, settings, copied)
	}
	exchanges, bindings, err := mirrorRoutes(ctx, admin, vhost, objects)
	if AddBrokerError(&resp.Diagnostics, "Could not read the hold ladder", err); err != nil {
		return
	}
	state.Exchanges, state.Bindings = tfutil.StringSet(exchanges), bindingSet(bindings)
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

// recognise fills in the tiers of a ladder that is being imported.
func (r *holdLadderResource) recognise(ctx context.Context, admin broker, state *holdLadderModel, diags *diag.Diagnostics) (bool, error) {
	if state.custom() {
		return r.recogniseCustom(ctx, admin, state)
	}
	queues, err := liveQueues(ctx, admin, state.VHost.ValueString())
	if err != nil {
		return false, err
	}
	refs, sequenceShards := state.identityOf(state.Topic).RecogniseLadder(queues)
	warnOfGap(state, queues, refs, diags)
	var delays []attr.Value
	shards := int64(0)
	for _, ref := range refs {
		if ref.Shard == 0 {
			delays = append(delays, types.StringValue(topology.FormatDuration(ref.Delay)))
		}
		shards = max(shards, int64(ref.Shard)+1)
	}
	if len(refs) == 0 {
		return false, nil
	}
	state.Delays = types.ListValueMust(types.StringType, delays)
	state.Queues = holdRefList(refs)
	switch {
	case sequenceShards > 0:
		state.SequenceShards = types.Int64Value(int64(sequenceShards))
	case shards > 1:
		state.JitterShards, state.JitterFactor = types.Int64Value(shards), types.Float64Value(rmqtopology.JitterFactorOf(refs))
	}
	return true, nil
}

func (r *holdLadderResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state holdLadderModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	objects, err := r.objects(ctx, &state, nil)
	if AddBrokerError(&resp.Diagnostics, "Invalid hold ladder", err); err != nil {
		return
	}
	queues := ownedQueues(&state)
	r.rt.carryArguments(state.VHost.ValueString(), ladderArguments(&state))
	err = r.rt.remove(ctx, rabbitmqadmin.SafeDelete{
		VHost: state.VHost.ValueString(), Queues: queues, OwnBindings: ladderRoutes(objects, queues), NotPointedAt: state.custom(),
		DeleteNonEmpty: tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty),
	}, objects.Exchanges)
	r.rt.reportDelete(ctx, "hold ladder", err, req, resp)
}

func (r *holdLadderResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer ladderForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if !r.canImport(&resp.Diagnostics) {
		return
	}
	m := holdLadderModel{
		partModel: nullPart(), Delays: types.ListNull(types.StringType), Queues: types.ListNull(holdRefType),
		Arguments: types.MapNull(queueArgumentsType), Policies: types.MapNull(queueArgumentsType), AcknowledgeWarnings: types.SetNull(types.StringType),
		Timeouts: timeouts.Value{Object: types.ObjectNull(map[string]attr.Type{"update": types.StringType})},
	}
	id, topic, err := m.importPart(ladderForm.ImportText(ctx, req, &resp.Diagnostics), "delays")
	if AddBrokerError(&resp.Diagnostics, "Invalid import id", err); err != nil {
		return
	}
	m.sideQueueModel = importedSideQueue(&m.partModel, topic, "")
	m.ID = types.StringValue(r.importID(&m))
	if err := r.importDelays(ctx, &m, id.Params["delays"]); err != nil {
		AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}
