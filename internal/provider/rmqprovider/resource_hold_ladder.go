package rmqprovider

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework-timeouts/resource/timeouts"
	"github.com/hashicorp/terraform-plugin-framework-validators/float64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/int64validator"
	"github.com/hashicorp/terraform-plugin-framework-validators/listvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

const ladderTypeName = tfutil.TypeName + "_rabbitmq_hold_ladder"

type holdLadderResource struct{ rmqconfig.Base }

var (
	_ resource.ResourceWithConfigure   = (*holdLadderResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*holdLadderResource)(nil)
	_ resource.ResourceWithImportState = (*holdLadderResource)(nil)
)

func newHoldLadderResource() resource.Resource { return &holdLadderResource{} }

func (*holdLadderResource) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName, resp.ResourceBehavior.MutableIdentity = ladderTypeName, true // a rename is an update
}

func (*holdLadderResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "The hold queues of a topic, shortest delay first. They have no consumers: " +
			"a message returns to the work queue after the queue's delay. A ladder is updated in place, and its " +
			"waiting messages move to the new queues. Under `custom`, a ladder is one named hold queue.",
		Attributes: partAttributes("the hold queues", "VHOST/TOPIC?convention=...&consumer_group=...", sideQueueAttributes(map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Optional: true, Validators: tfutil.NameValidators("hold queue"),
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
			"acknowledge_warnings": tfutil.WarningsAttribute(rmqplan.WarningPolicy, rmqplan.WarningDefaultType,
				rmqplan.WarningRoute, rmqplan.WarningLibraryArguments),
			"allow_message_loss": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Allow hold queues whose messages do not return to the work queue because of `ignore_arguments`. " +
					"Those messages are discarded after their delay. Defaults to `false`.",
			},
			"arguments": schema.MapAttribute{
				Computed: true, ElementType: queueArgumentsType,
				MarkdownDescription: "All arguments of each hold queue as canonical JSON, by queue and name. " +
					"A hold queue that differs is recreated with its messages. A queue that is missing on the broker is omitted.",
			},
			"policies":                    policiesAttribute("hold queue"),
			"allow_default_exchange_loss": defaultExchangeLossAttribute("a hold queue"),
			"migrating":                   migratingAttribute(),
			"timeouts":                    ladderTimeouts(ctx),
		})),
	}
}

func ladderTimeouts(ctx context.Context) schema.Attribute {
	return tfutil.TimeoutsAttribute(ctx, timeouts.Opts{
		Update: true, UpdateDescription: "The time limit for an update. Defaults to an hour plus the longest old delay, " +
			"because without AMQP a removed tier drains by itself.",
	})
}

func (r *holdLadderResource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.Attach(ctx, req.ProviderData, &resp.Diagnostics)
}

// objects computes the resource's queues, exchanges and bindings.
func (r *holdLadderResource) objects(ctx context.Context, m *holdLadderModel, extra topology.Arguments) (rmqtopology.Objects, error) {
	delays, _, err := tfutil.Durations(ctx, m.Delays)
	if err != nil {
		return rmqtopology.Objects{}, err
	}
	if m.isCustom() {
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

func (r *holdLadderResource) lifecycle() lifecycle {
	return lifecycle{
		rt: r.Runtime, typeName: ladderTypeName, noun: "hold ladder", policies: "the policies of the hold ladder",
	}
}

func (r *holdLadderResource) importID(m *holdLadderModel) string {
	return tfutil.ImportID{
		Segments: []string{m.VHost.ValueString(), m.idName(&m.partModel)}, Params: m.importParams(),
	}.String()
}

// setComputed sets the computed attributes that follow from the configuration alone.
func (r *holdLadderResource) setComputed(m *holdLadderModel, objects rmqtopology.Objects, diags *diag.Diagnostics) {
	m.ID = types.StringValue(r.importID(m))
	m.Exchanges = tfutil.StringSet(rmqplan.ExchangeNames(objects.Exchanges))
	m.planBindings(&m.partModel, objects, diags)
	m.Queues = holdRefList(objects.HoldRefs())
}

// completePlan computes the attributes that the plan left unknown.
func (r *holdLadderResource) completePlan(
	ctx context.Context, plan *holdLadderModel, diags *diag.Diagnostics,
) (rmqtopology.Objects, bool) {
	if !r.lifecycle().resolve(&plan.partModel, defaultSettingsVia(), diags) {
		return rmqtopology.Objects{}, false
	}
	extra, _ := plan.extraArguments(diags)
	objects, err := r.objects(ctx, plan, extra)
	AddBrokerError(diags, "Invalid hold ladder", err)
	if diags.HasError() {
		return objects, false
	}
	r.setComputed(plan, objects, diags)
	return r.lifecycle().completeQueues(ctx, plan, objects, diags)
}

func (r *holdLadderResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer ladderIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan holdLadderModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.completePlan(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	r.lifecycle().create(ctx, &plan, objects, nil, resp, func(leftoverQueues []string) {
		if len(leftoverQueues) > 0 {
			plan.keepOnly(ctx, objects, leftoverQueues)
		}
	})
}

// keepOnly reduces the state of a failed create to the queues that it left on the broker.
func (m *holdLadderModel) keepOnly(ctx context.Context, objects rmqtopology.Objects, leftoverQueues []string) {
	isAbsent := func(name string, _ map[string]string) bool { return !slices.Contains(leftoverQueues, name) }
	arguments, policies := m.queueArguments(ctx), argumentsByQueue(ctx, m.Policies)
	maps.DeleteFunc(arguments, isAbsent)
	maps.DeleteFunc(policies, isAbsent)
	refs := slices.DeleteFunc(objects.HoldRefs(), func(ref rmqtopology.HoldRef) bool { return isAbsent(ref.Name, nil) })
	m.Arguments, m.Policies, m.Queues = argumentsMap(arguments), m.policiesOf(policies), holdRefList(refs)
}

func (r *holdLadderResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer ladderIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state holdLadderModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.completePlan(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	c := r.change(ctx, &plan, &state, objects, req.Private)
	defaultTimeout := defaultChangeTimeout
	for _, q := range c.Before.Queues {
		defaultTimeout = max(defaultTimeout, defaultChangeTimeout+q.Delay)
	}
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(plan.Timeouts, "update", defaultTimeout))
	defer cancel()
	r.lifecycle().update(ctx, &plan, c, resp)
}

func (r *holdLadderResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer ladderIdentity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state holdLadderModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	admin, ok := r.Runtime.Reader(&resp.Diagnostics)
	if !ok {
		return
	}
	vhost := state.VHost.ValueString()
	isImport := state.Arguments.IsNull()
	tfutil.NoteImported(ctx, isImport, resp)
	if state.Delays.IsNull() {
		found, err := r.importAttributes(ctx, admin, &state, &resp.Diagnostics)
		AddBrokerError(&resp.Diagnostics, "Could not read the hold ladder", err)
		if err != nil {
			return
		}
		if !found {
			resp.State.RemoveResource(ctx)
			return
		}
	}
	objects, err := r.objects(ctx, &state, nil) // an error is reported below
	if !r.lifecycle().readQueues(ctx, admin, &state, objects, isImport, resp, func(liveArgs byQueue) error {
		if state.isCustom() {
			return nil
		}
		settings, mergedSettings, err := state.importSettingsVia(ctx, admin, liveArgs)
		if err == nil {
			state.importExtraArguments(objects.Queues, settings, mergedSettings)
		}
		return err
	}) {
		return
	}
	AddBrokerError(&resp.Diagnostics, "Invalid hold ladder", err)
	if err != nil {
		return
	}
	exchanges, bindings, err := rmqchange.ReadRoutes(ctx, admin, vhost, objects)
	AddBrokerError(&resp.Diagnostics, "Could not read the hold ladder", err)
	if err != nil {
		return
	}
	state.Exchanges, state.Bindings = tfutil.StringSet(exchanges), bindingSet(bindings)
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

// importAttributes fills in the delays, shards and hold queues of a ladder that is being imported. It returns false if
// the broker has no such ladder.
func (r *holdLadderResource) importAttributes(
	ctx context.Context, admin rmqchange.BrokerReader, state *holdLadderModel, diags *diag.Diagnostics,
) (bool, error) {
	if state.isCustom() {
		return r.importCustomLadder(ctx, admin, state)
	}
	queues, err := rmqchange.LiveQueues(ctx, admin, state.VHost.ValueString())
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
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, err := r.objects(ctx, &state, nil)
	AddBrokerError(&resp.Diagnostics, "Invalid hold ladder", err)
	if err != nil {
		return
	}
	queues := state.queueNames()
	r.Runtime.SaveDeletedArguments(state.VHost.ValueString(), state.queueArguments(ctx))
	request := rmqadmin.SafeDelete{
		VHost: state.VHost.ValueString(), Queues: queues, OwnBindings: rmqchange.BindingsTo(objects.Bindings, queues...),
		RefuseDeadLetterTarget: state.isCustom(), DeleteNonEmpty: tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty),
	}
	deleteTarget(ctx, r.Runtime, "hold ladder", func(ctx context.Context, diags *diag.Diagnostics) error {
		return deleteQueues(ctx, r.Runtime, &migrateModel{changeModel: state.changeModel}, request, objects.Exchanges, diags)
	}, req, resp)
}

func (r *holdLadderResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer ladderIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if !r.CanImport(&resp.Diagnostics) {
		return
	}
	m := holdLadderModel{
		partModel: nullPart(), Delays: types.ListNull(types.StringType), Queues: types.ListNull(holdRefType),
		Arguments: types.MapNull(queueArgumentsType), Policies: types.MapNull(queueArgumentsType),
		changeModel: nullChangeModel("update"),
	}
	id, topic, err := m.importPart(ladderIdentity.ImportText(ctx, req, &resp.Diagnostics), "delays")
	AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
	if err != nil {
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
