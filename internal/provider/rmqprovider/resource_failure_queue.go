package rmqprovider

import (
	"context"
	"maps"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqplan"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqchange"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/rmqprovider/rmqconfig"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
)

// warningMessagesDropped is the acknowledge_warnings value that accepts that the queue drops messages at a length
// limit or a TTL.
const warningMessagesDropped = "messages_dropped"

// failureQueueResource is a dead-letter or parked queue. The two differ only in their role.
type failureQueueResource struct {
	rmqconfig.Base
	role topology.Role
}

var (
	_ resource.ResourceWithConfigure   = (*failureQueueResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*failureQueueResource)(nil)
	_ resource.ResourceWithImportState = (*failureQueueResource)(nil)
)

func newDeadLetterQueueResource() resource.Resource {
	return &failureQueueResource{role: topology.RoleDeadLetter}
}

func newParkedQueueResource() resource.Resource {
	return &failureQueueResource{role: topology.RoleParked}
}

type failureQueueModel struct {
	partModel
	migrateModel
	sideQueueModel
	WorkQueueType types.String `tfsdk:"work_queue_type"`
	Arguments     types.Map    `tfsdk:"arguments"`
	Policy        types.Map    `tfsdk:"policy"`
}

func (m *failureQueueModel) queueNames() []string { return []string{m.Name.ValueString()} }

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

func (m *failureQueueModel) markPoliciesUnknown() { m.Policy = m.unknownPolicyValue(types.StringType) }

func (r *failureQueueResource) lifecycle() lifecycle {
	return lifecycle{rt: r.Runtime, typeName: r.typeName(), noun: r.noun(), policies: "the policy of the " + r.noun()}
}

// noun returns the queue's role, as diagnostics and documentation name it.
func (r *failureQueueResource) noun() string {
	if r.role == topology.RoleParked {
		return "parked queue"
	}
	return "dead-letter queue"
}

func (r *failureQueueResource) typeName() string {
	return tfutil.TypeName + "_rabbitmq_" + strings.NewReplacer("-", "_", " ", "_").Replace(r.noun())
}

func (r *failureQueueResource) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName, resp.ResourceBehavior.MutableIdentity = r.typeName(), true // a rename is an update
}

func (r *failureQueueResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	description := "The dead-letter queue of a topic. It stores messages that failed permanently: they ran out of retries, " +
		"were too old or were rejected. Terraform creates it before the topic that refers to it, and destroys it after the topic."
	nameDescription := "The queue's name. Defaults to what the convention derives from the topic, such as `orders-dlq`; required under `custom`. Changing it renames the queue."
	if r.role == topology.RoleParked {
		description = "The parked queue of a topic. It stores messages that consumers cannot read, such as an undecodable body or an unknown version. " +
			"The conventions `redeliver`, `acemq` and `custom` support it."
		nameDescription = "The queue's name. Defaults to what the convention derives from the topic, such as `orders-parked`; required under `custom`. Changing it renames the queue."
	}
	resp.Schema = schema.Schema{
		MarkdownDescription: description,
		Attributes: partAttributes("the "+r.noun(), "VHOST/TOPIC?convention=...&consumer_group=...&name=...", sideQueueAttributes(map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.NameValidators(r.noun()),
				MarkdownDescription: nameDescription,
			},
			"work_queue_type": schema.StringAttribute{
				Optional: true, Validators: tfutil.OneOf([]topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum}),
				MarkdownDescription: "The type of the topic's work queue. Under `rabbitkit`, this queue gets the same type. " +
					"Defaults to the convention's default.",
			},
			"acknowledge_warnings": tfutil.WarningsAttribute(warningMessagesDropped, rmqplan.WarningPolicy,
				rmqplan.WarningDefaultType, rmqplan.WarningCycle, rmqplan.WarningLibraryArguments,
				rmqplan.WarningDeliveryLimit),
			"arguments": argumentsAttribute("the queue"),
			"policy":    policyAttribute("the queue"),
		})),
	}
	maps.Copy(resp.Schema.Attributes, migrateAttributes(ctx, "the queue"))
}

func (r *failureQueueResource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.Attach(ctx, req.ProviderData, &resp.Diagnostics)
}

// objects computes the resource's queues, exchanges and bindings.
func (r *failureQueueResource) objects(m *failureQueueModel, extra topology.Arguments) (rmqtopology.Objects, error) {
	if m.isCustom() {
		return m.customQueue(&m.partModel, r.role, extra).Build()
	}
	spec := rmqtopology.Spec{
		Identity: m.identityOf(m.Topic), QueueType: topology.QueueType(m.WorkQueueType.ValueString()),
		Extra: map[topology.Role]topology.Arguments{r.role: extra},
	}
	if r.role == topology.RoleParked {
		spec.ParkedQueue = m.Name.ValueString()
		return spec.BuildParkedQueue()
	}
	spec.DeadLetterQueue = m.Name.ValueString()
	return spec.BuildDeadLetterQueue()
}

func (r *failureQueueResource) importID(m *failureQueueModel) string {
	params := m.importParams()
	defaultName := m.identityOf(m.Topic).DeadLetterQueueName()
	if r.role == topology.RoleParked {
		defaultName = m.identityOf(m.Topic).ParkedQueueName()
	}
	if m.Name.ValueString() != defaultName && !m.isCustom() {
		params["name"] = m.Name.ValueString()
	}
	return tfutil.ImportID{Segments: []string{m.VHost.ValueString(), m.idName(&m.partModel)}, Params: params}.String()
}

// setComputed sets the computed attributes that follow from the configuration alone.
func (r *failureQueueResource) setComputed(m *failureQueueModel, objects rmqtopology.Objects, diags *diag.Diagnostics) {
	m.Name = types.StringValue(objects.Queues[0].Name)
	m.ID = types.StringValue(r.importID(m))
	m.Exchanges = tfutil.StringSet(rmqplan.ExchangeNames(objects.Exchanges))
	m.planBindings(&m.partModel, objects, diags)
}

// completePlan computes the attributes that the plan left unknown.
func (r *failureQueueResource) completePlan(
	ctx context.Context, plan *failureQueueModel, diags *diag.Diagnostics,
) (rmqtopology.Objects, bool) {
	if !r.lifecycle().resolve(&plan.partModel, defaultSettingsVia(), diags) {
		return rmqtopology.Objects{}, false
	}
	if plan.Name.IsUnknown() {
		plan.Name = types.StringNull()
	}
	extra, _ := plan.extraArguments(diags)
	objects, err := r.objects(plan, extra)
	AddBrokerError(diags, "Invalid "+r.noun(), err)
	if diags.HasError() {
		return objects, false
	}
	r.setComputed(plan, objects, diags)
	return r.lifecycle().completeQueues(ctx, plan, objects, diags)
}

func (r *failureQueueResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer failureQueueIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan failureQueueModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.completePlan(ctx, &plan, &resp.Diagnostics)
	if ok {
		r.lifecycle().create(ctx, &plan, objects, nil, resp, nil)
	}
}

func (r *failureQueueResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer failureQueueIdentity.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state failureQueueModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	admin, ok := r.Runtime.Reader(&resp.Diagnostics)
	if !ok {
		return
	}
	vhost, isImport := state.VHost.ValueString(), state.Arguments.IsNull()
	tfutil.NoteImported(ctx, isImport, resp)
	owned, _ := r.objects(&state, nil) // an error is reported below
	if !r.lifecycle().readQueues(ctx, admin, &state, owned, isImport, resp, func(liveArgs byQueue) error {
		return r.importAttributes(ctx, admin, &state, liveArgs)
	}) {
		return
	}
	objects, err := r.objects(&state, nil)
	AddBrokerError(&resp.Diagnostics, "Invalid "+r.noun(), err)
	if err != nil {
		return
	}
	exchanges, bindings, err := rmqchange.ReadRoutes(ctx, admin, vhost, objects)
	AddBrokerError(&resp.Diagnostics, "Could not read the "+r.noun(), err)
	if err != nil {
		return
	}
	state.Exchanges, state.Bindings = tfutil.StringSet(exchanges), bindingSet(bindings)
	state.ID = types.StringValue(r.importID(&state))
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

// importAttributes fills in an imported queue's attributes from the broker.
func (r *failureQueueResource) importAttributes(
	ctx context.Context, admin rmqchange.BrokerReader, state *failureQueueModel, liveArgs byQueue,
) error {
	if state.isCustom() {
		_, err := state.importCustom(ctx, r.Runtime, &state.partModel, r.role)
		return err
	}
	settings, mergedSettings, err := state.importSettingsVia(ctx, admin, liveArgs)
	if err != nil {
		return err
	}
	// If the convention allows several types, assume that the live type was configured.
	live := rmqplan.ParseStateArguments(state.Name.ValueString(), liveArgs[state.Name.ValueString()])
	if rmqtopology.NeedsWorkQueueType(topology.Convention(state.Convention.ValueString()), live.Type) {
		state.WorkQueueType = types.StringValue(string(live.Type))
	}
	if objects, err := r.objects(state, nil); err == nil {
		state.importExtraArguments(objects.Queues, settings, mergedSettings)
	}
	return nil
}

func (r *failureQueueResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer failureQueueIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state failureQueueModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.completePlan(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, tfutil.Timeout(plan.Timeouts, "update", defaultChangeTimeout))
	defer cancel()
	r.lifecycle().update(ctx, &plan, r.change(ctx, &plan, &state, objects, req.Private), resp)
}

func (r *failureQueueResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state failureQueueModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, err := r.objects(&state, nil)
	AddBrokerError(&resp.Diagnostics, "Invalid "+r.noun(), err)
	if err != nil {
		return
	}
	r.Runtime.SaveDeletedArguments(state.VHost.ValueString(), state.queueArguments(ctx))
	request := rmqadmin.SafeDelete{
		VHost: state.VHost.ValueString(), Queues: []string{state.Name.ValueString()}, RefuseDeadLetterTarget: true,
		OwnBindings: objects.Bindings, DeleteNonEmpty: tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty),
	}
	deleteTarget(ctx, r.Runtime, r.noun(), func(ctx context.Context, diags *diag.Diagnostics) error {
		return deleteQueues(ctx, r.Runtime, &state.migrateModel, request, objects.Exchanges, diags)
	}, req, resp)
}

func (r *failureQueueResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer failureQueueIdentity.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if !r.CanImport(&resp.Diagnostics) {
		return
	}
	m := failureQueueModel{
		partModel: nullPart(), migrateModel: nullMigrateModel(),
		Arguments: types.MapNull(types.StringType), Policy: types.MapNull(types.StringType),
	}
	id, topic, err := m.importPart(failureQueueIdentity.ImportText(ctx, req, &resp.Diagnostics), "name")
	AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
	if err != nil {
		return
	}
	m.sideQueueModel = importedSideQueue(&m.partModel, topic, id.Params["name"])
	objects, err := r.objects(&m, nil)
	AddBrokerError(&resp.Diagnostics, "Invalid import id", err)
	if err != nil {
		return
	}
	m.Name = types.StringValue(objects.Queues[0].Name)
	m.ID = types.StringValue(r.importID(&m))
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}
