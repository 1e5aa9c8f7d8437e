package rmqprovider

import (
	"context"
	"maps"

	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology/judge"
)

// failureQueueResource is a dead-letter or parked queue. The two differ only in their role.
type failureQueueResource struct{ sideLifecycle }

func newFailureQueueResource(role topology.Role) *failureQueueResource {
	noun, suffix := "dead-letter queue", "_rabbitmq_dead_letter_queue"
	if role == topology.RoleParked {
		noun, suffix = "parked queue", "_rabbitmq_parked_queue"
	}
	return &failureQueueResource{sideLifecycle{
		lifecycle: lifecycle{
			Resource: rmqconfig.NewResource(tfutil.TypeName+suffix, failureQueueIdentity), role: role, noun: noun,
			policies: "the policy of the " + noun,
		},
		newModel: func() sideQueue { return &failureQueueModel{} },
	}}
}

type failureQueueModel struct {
	partModel
	migrateModel
	sideQueueModel
	WorkQueueType types.String `tfsdk:"work_queue_type"`
	Retention     types.String `tfsdk:"retention"`
	MaxLength     types.Int64  `tfsdk:"max_length"`
	Arguments     types.Map    `tfsdk:"arguments"`
	Policy        types.Map    `tfsdk:"policy"`
}

func (m *failureQueueModel) queueNames() []string { return []string{m.Name.ValueString()} }

func (m *failureQueueModel) hasKnownNames() bool { return !m.Name.IsUnknown() }

func (m *failureQueueModel) queueArguments(ctx context.Context) byQueue {
	return byQueue{m.Name.ValueString(): tfutil.MapOf(ctx, m.Arguments)}
}

func (m *failureQueueModel) queuePolicies(ctx context.Context) byQueue {
	return byQueue{m.Name.ValueString(): tfutil.MapOf(ctx, m.Policy)}
}

func (m *failureQueueModel) setQueueArguments(arguments byQueue) {
	m.Arguments = tfutil.StringMap(arguments[m.Name.ValueString()])
}

func (m *failureQueueModel) setQueuePolicies(policies byQueue) {
	m.Policy = m.policyOf(policies, m.Name.ValueString())
}

func (m *failureQueueModel) markPoliciesUnknown() { m.Policy = unknownPolicyValue(m, types.StringType) }

func (r *failureQueueResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	description := "The dead-letter queue of a topic. It stores messages that failed permanently: they " +
		"ran out of retries, " +
		"were too old or were rejected. Terraform creates it before the topic that refers to it, and " +
		"destroys it after the topic."
	nameDescription := "The queue's name. Defaults to what the convention derives from the topic, such " +
		"as `orders-dlq`; required under `custom`. Changing it renames the queue."
	if r.role == topology.RoleParked {
		description = "The parked queue of a topic. It stores messages that consumers cannot read, such " +
			"as an undecodable body or an unknown version. " +
			"The conventions `redeliver`, `acemq` and `custom` support it."
		nameDescription = "The queue's name. Defaults to what the convention derives from the topic, such " +
			"as `orders-parked`; required under `custom`. Changing it renames the queue."
	}
	const importID = "VHOST/TOPIC?convention=...&consumer_group=...&name=..."
	resp.Schema = schema.Schema{
		MarkdownDescription: description,
		Attributes: partAttributes("the "+r.noun, importID, sideQueueAttributes(map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.NameValidators(r.noun),
				MarkdownDescription: nameDescription,
			},
			"work_queue_type": tfutil.ChoiceAttribute([]topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum},
				"The type of the topic's work queue. Under `rabbitkit`, this queue gets the same type. Defaults to the "+
					"convention's default."),
			"retention": ttlAttribute("How long the queue keeps a message before RabbitMQ deletes it, such as `14d`. " +
				"By default messages stay."),
			"max_length": lengthAttribute("How many messages the queue keeps. Under `redeliver`, a full queue rejects new " +
				"messages, which stay in the work queue; under other conventions it drops its oldest."),
			"acknowledge_warnings": tfutil.WarningsAttribute(rmqplan.WarningMessagesDropped, rmqplan.WarningPolicy,
				judge.RuleOneReplica,
				rmqplan.WarningDefaultType, rmqplan.WarningCycle, rmqplan.WarningLibraryArguments,
				rmqplan.WarningDeliveryLimit, rmqplan.WarningUnusedQueueName),
			"arguments": argumentsAttribute("the queue"),
			"policy":    policyAttribute("the queue"),
		})),
	}
	maps.Copy(resp.Schema.Attributes, migrateAttributes(ctx, "the queue"))
}

func (m *failureQueueModel) objects(
	_ context.Context, role topology.Role, extra topology.Arguments,
) (rmqtopology.Objects, error) {
	objects, err := m.objectsWithoutLimits(role, extra)
	if err != nil {
		return objects, err
	}
	return objects.WithLimits(topology.Convention(m.Convention.ValueString()), m.limits().arguments())
}

func (m *failureQueueModel) objectsWithoutLimits(
	role topology.Role, extra topology.Arguments,
) (rmqtopology.Objects, error) {
	if m.isCustom() {
		return m.customQueue(&m.partModel, role, extra).Build()
	}
	spec := rmqtopology.Spec{
		Identity: m.identityOf(m.Topic), QueueType: topology.QueueType(m.WorkQueueType.ValueString()),
		Extra: map[topology.Role]topology.Arguments{role: extra},
	}
	if role == topology.RoleParked {
		spec.ParkedQueue = m.Name.ValueString()
		return spec.BuildParkedQueue()
	}
	spec.DeadLetterQueue = m.Name.ValueString()
	return spec.BuildDeadLetterQueue()
}

func (m *failureQueueModel) importID(role topology.Role) string {
	id := m.idOf(m.idName(&m.partModel))
	defaultName := m.identityOf(m.Topic).DeadLetterQueueName()
	if role == topology.RoleParked {
		defaultName = m.identityOf(m.Topic).ParkedQueueName()
	}
	if m.Name.ValueString() != defaultName && !m.isCustom() {
		id.Params["name"] = m.Name.ValueString()
	}
	return id.String()
}

func (m *failureQueueModel) setNames(objects rmqtopology.Objects) {
	m.Name = types.StringValue(objects.Queues[0].Name)
	m.ID = types.StringValue(m.importID(objects.Queues[0].Role))
}

func (m *failureQueueModel) setOptions(state sideQueue, o *rmqplan.Options) {
	if topic := state.side().Topic; !topic.IsNull() {
		o.Feeders = []string{topic.ValueString()}
	}
}

func (r *failureQueueResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer failureQueueIdentity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	state, admin, ok := rmqconfig.BeginRead[failureQueueModel](ctx, r.Runtime, req, &resp.Diagnostics)
	if !ok {
		return
	}
	isImport := state.Arguments.IsNull()
	tfutil.NoteImported(ctx, isImport, resp)
	owned, _ := state.objects(ctx, r.role, nil) // an error is reported below
	if !r.readQueues(ctx, admin, &state, owned, isImport, resp, func(liveArgs byQueue) error {
		return r.importAttributes(ctx, admin, &state, liveArgs)
	}) {
		return
	}
	state.ID = types.StringValue(state.importID(r.role))
	r.readRoutes(ctx, admin, &state, resp)
}

// importAttributes fills in an imported queue's attributes from the broker.
func (r *failureQueueResource) importAttributes(
	ctx context.Context, admin rmqchange.BrokerReader, state *failureQueueModel, liveArgs byQueue,
) error {
	if state.isCustom() {
		_, err := state.importCustom(ctx, r.Runtime, state, r.role)
		return err
	}
	settings, mergedSettings, err := r.importPolicies(ctx, admin, state, liveArgs)
	if err != nil {
		return err
	}
	// If the convention allows several types, assume that the live type was configured.
	live := rmqplan.ParseStateArguments(state.Name.ValueString(), liveArgs[state.Name.ValueString()])
	if rmqtopology.NeedsWorkQueueType(topology.Convention(state.Convention.ValueString()), live.Type) {
		state.WorkQueueType = types.StringValue(string(live.Type))
	}
	if objects, err := state.objectsWithoutLimits(r.role, nil); err == nil {
		state.importExtraArguments(objects.Queues, settings, mergedSettings)
	}
	return nil
}

func (r *failureQueueResource) ImportState(
	ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse,
) {
	m := failureQueueModel{
		partModel: nullPart(), migrateModel: nullMigrateModel(),
		Arguments: types.MapNull(types.StringType), Policy: types.MapNull(types.StringType),
	}
	r.importState(ctx, &m, req, resp, func(id tfutil.ImportID, topic types.String) error {
		m.sideQueueModel = importedSideQueue(&m.partModel, topic, id.Params["name"])
		objects, err := m.objects(ctx, r.role, nil)
		if err == nil {
			m.setNames(objects)
		}
		return err
	}, "name")
}
