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
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

const ladderIDForm = "VHOST/TOPIC?convention=...&consumer_group=..."

const ladderTypeName = tfutil.TypeName + "_rabbitmq_hold_ladder"

type holdLadderResource struct{ sideLifecycle }

func newHoldLadderResource() *holdLadderResource {
	return &holdLadderResource{sideLifecycle{
		lifecycle: lifecycle{
			Resource: rmqconfig.NewResource(ladderTypeName, ladderIdentity), role: topology.RoleHold, noun: "hold ladder",
			policies: "the policies of the hold ladder",
		},
		newModel: func() sideQueue { return &holdLadderModel{} },
	}}
}

func (*holdLadderResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	resp.Schema = schema.Schema{
		MarkdownDescription: "The hold queues of a topic, shortest delay first. They have no consumers: " +
			"a message returns to the work queue after the queue's delay. A ladder is updated in place, and its " +
			"waiting messages move to the new queues. Under `custom`, a ladder is one named hold queue.",
		Attributes: partAttributes("the hold queues", ladderIDForm, sideQueueAttributes(map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Optional: true, Validators: tfutil.NameValidators("hold queue"),
				MarkdownDescription: "The hold queue's name. Required under `custom`; other conventions derive the names.",
			},
			"delays": schema.ListAttribute{
				Required: true, ElementType: types.StringType,
				Validators: []validator.List{listvalidator.SizeAtLeast(1), listvalidator.ValueStringsAre(tfutil.Duration)},
				MarkdownDescription: "The tiers' delays, shortest first, such as `[\"5s\", \"30s\", \"2m\"]`. " +
					"Under `rabbitkit`, list one delay per retry; they may repeat or fall. Under `custom`, list " +
					"one delay: the queue's `x-message-ttl`.",
			},
			"jitter_shards": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.Between(1, 100)},
				MarkdownDescription: "The number of hold queues per tier, with staggered delays, " +
					"so that messages that failed together do not return together (`redeliver` and `rabbitkit`). " +
					"Tiers are not split by default.",
			},
			"jitter_factor": schema.Float64Attribute{
				Optional: true, Validators: []validator.Float64{float64validator.Between(0, 1)},
				MarkdownDescription: "The factor by which the shards' delays vary around the tier's delay: above 0 and below 1. " +
					"Use it with `jitter_shards`.",
			},
			"sequence_shards": schema.Int64Attribute{
				Optional: true, Validators: []validator.Int64{int64validator.Between(1, rmqtopology.MaxSequenceShards)},
				MarkdownDescription: "The topic's `sequence_shards`, if it has any (`shove`). Each tier then " +
					"has one hold queue per shard. " +
					"Applications that use shove need these queues; the Go library does not.",
			},
			"queues": schema.ListNestedAttribute{
				Computed: true,
				NestedObject: schema.NestedAttributeObject{Attributes: map[string]schema.Attribute{
					"delay": schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's delay."},
					"name":  schema.StringAttribute{Computed: true, MarkdownDescription: "The queue's name."},
					"shard": schema.Int64Attribute{Computed: true, MarkdownDescription: "The queue's jitter shard " +
						"or sequence shard number, " +
						"or 0 if there are no shards."},
				}},
				MarkdownDescription: "The hold queues. Pass them to the topic's `hold_queues`.",
			},
			"acknowledge_warnings": tfutil.WarningsAttribute(rmqplan.WarningPolicy, rmqplan.WarningDefaultType,
				judge.RuleHoldConsumers, judge.RuleNoDelay, judge.RuleOneReplica,
				rmqplan.WarningRoute, rmqplan.WarningLibraryArguments, rmqplan.WarningUnusedQueueName),
			"allow_message_loss": schema.BoolAttribute{
				Optional: true,
				MarkdownDescription: "Allow hold queues whose messages do not return to the work queue because " +
					"of `ignore_arguments`. " +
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

func (m *holdLadderModel) objects(
	ctx context.Context, role topology.Role, extra topology.Arguments,
) (rmqtopology.Objects, error) {
	delays, _, err := tfutil.Durations(ctx, m.Delays)
	if err != nil {
		return rmqtopology.Objects{}, err
	}
	if m.isCustom() {
		if len(delays) != 1 {
			return rmqtopology.Objects{}, fmt.Errorf("the ladder has %d delays, and under the %s convention "+
				"it is one hold queue; use one ladder for each delay", len(delays), topology.Custom)
		}
		queue := m.customQueue(&m.partModel, role, extra)
		queue.Delay = delays[0]
		return queue.Build()
	}
	return rmqtopology.Spec{
		Identity: m.identityOf(m.Topic), HoldDelays: delays,
		JitterShards: int(m.JitterShards.ValueInt64()), JitterFactor: m.JitterFactor.ValueFloat64(),
		SequenceShards: int(m.SequenceShards.ValueInt64()),
		Extra:          map[topology.Role]topology.Arguments{role: extra},
	}.BuildLadder()
}

func (m *holdLadderModel) importID() string { return m.idOf(m.idName(&m.partModel)).String() }

func (m *holdLadderModel) setNames(objects rmqtopology.Objects) {
	m.ID, m.Queues = types.StringValue(m.importID()), holdRefList(objects.HoldRefs())
}

func (m *holdLadderModel) setOptions(_ sideQueue, o *rmqplan.Options) {
	o.AllowMessageLoss = m.AllowMessageLoss.ValueBool()
}

// keepOnly reduces the state of a failed create to the queues that it left on the broker.
func (m *holdLadderModel) keepOnly(ctx context.Context, objects rmqtopology.Objects, leftoverQueues []string) {
	isAbsent := func(name string, _ map[string]string) bool { return !slices.Contains(leftoverQueues, name) }
	arguments, policies := m.queueArguments(ctx), argumentsByQueue(ctx, m.Policies)
	maps.DeleteFunc(arguments, isAbsent)
	maps.DeleteFunc(policies, isAbsent)
	refs := slices.DeleteFunc(objects.HoldRefs(), func(ref rmqtopology.HoldRef) bool { return isAbsent(ref.Name, nil) })
	m.Arguments, m.Policies, m.Queues = tfutil.NestedMap(arguments), m.policiesOf(policies), holdRefList(refs)
}

func (r *holdLadderResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer ladderIdentity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, admin, ok := rmqconfig.BeginRead[holdLadderModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	isImport := state.Arguments.IsNull()
	tfutil.NoteImported(ctx, isImport, resp)
	if state.Delays.IsNull() {
		found, err := r.importAttributes(ctx, admin, &state, &resp.Diagnostics)
		rmqchange.AddBrokerError(&resp.Diagnostics, "Could not read the hold ladder", err)
		if err != nil {
			return
		}
		if !found {
			resp.State.RemoveResource(ctx)
			return
		}
	}
	objects, _ := state.objects(ctx, r.role, nil) // an error is reported below
	if !r.readQueues(ctx, admin, &state, objects, isImport, resp, func(liveArgs byQueue) error {
		if state.isCustom() {
			return nil
		}
		settings, mergedSettings, err := r.importPolicies(ctx, admin, &state, liveArgs)
		if err == nil {
			state.importExtraArguments(objects.Queues, settings, mergedSettings)
		}
		return err
	}) {
		return
	}
	r.readRoutes(ctx, admin, &state, resp)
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
	shards := int64(0)
	for _, ref := range refs {
		shards = max(shards, int64(ref.Shard)+1)
	}
	if len(refs) == 0 {
		return false, nil
	}
	state.Delays = tfutil.DurationList(tierDelays(refs)...)
	state.Queues = holdRefList(refs)
	switch {
	case sequenceShards > 0:
		state.SequenceShards = types.Int64Value(int64(sequenceShards))
	case shards > 1:
		state.JitterShards = types.Int64Value(shards)
		state.JitterFactor = types.Float64Value(rmqtopology.JitterFactorOf(refs))
	}
	return true, nil
}

func (r *holdLadderResource) ImportState(
	ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse,
) {
	m := holdLadderModel{
		partModel: nullPart(), Delays: types.ListNull(types.StringType), Queues: types.ListNull(holdRefType),
		Arguments: types.MapNull(queueArgumentsType), Policies: types.MapNull(queueArgumentsType),
		changeModel: nullChangeModel("update"),
	}
	r.importState(ctx, &m, req, resp, func(id tfutil.ImportID, topic types.String) error {
		m.sideQueueModel = importedSideQueue(&m.partModel, topic, "")
		m.ID = types.StringValue(m.importID())
		return r.importDelays(ctx, &m, id.Params["delays"])
	}, "delays")
}
