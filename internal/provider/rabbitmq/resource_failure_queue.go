package rabbitmq

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	rabbitmqadmin "github.com/redeliver/terraform-provider-redeliver/internal/rabbitmq/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	rmqtopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/rabbitmq"
)

// warningBounded: what is set aside in the queue is meant to be dropped once there is too much of it, or it is too old.
const warningBounded = "messages_dropped"

// failureQueueResource is the dead-letter queue or the parked queue of a topic: one
// queue that messages are set aside in. The two differ in nothing but their
// role.
type failureQueueResource struct {
	configured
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
	WorkQueueType       types.String `tfsdk:"work_queue_type"`
	AcknowledgeWarnings types.Set    `tfsdk:"acknowledge_warnings"`
	Arguments           types.Map    `tfsdk:"arguments"`
	Policy              types.Map    `tfsdk:"policy"`
}

// noun is what the queue is called in text.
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
	resp.TypeName, resp.ResourceBehavior.MutableIdentity = r.typeName(), true // see [partModel.relabels]
}

func (r *failureQueueResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	description := "The dead-letter queue of a topic. It stores messages that failed permanently: they ran out of retries, " +
		"were too old or were rejected. Terraform creates it before the topic that refers to it, and destroys it after the topic."
	nameDescription := "The queue's name. Defaults to what the convention derives from the topic, such as `orders-dlq`; required under `custom`. Changing it replaces the queue."
	if r.role == topology.RoleParked {
		description = "The parked queue of a topic. It stores messages that consumers cannot read, such as an undecodable body or an unknown version. " +
			"The conventions `redeliver`, `acemq` and `custom` support it."
		nameDescription = "The queue's name. Defaults to what the convention derives from the topic, such as `orders-parked`; required under `custom`. Changing it replaces the queue."
	}
	resp.Schema = schema.Schema{
		MarkdownDescription: description,
		Attributes: partAttributes("the "+r.noun(), "VHOST/TOPIC?convention=...&consumer_group=...&name=...", sideQueueAttributes(map[string]schema.Attribute{
			"name": schema.StringAttribute{
				Optional: true, Computed: true, Validators: tfutil.NameOf(r.noun()),
				MarkdownDescription: nameDescription,
			},
			"work_queue_type": schema.StringAttribute{
				Optional: true, Validators: tfutil.OneOf([]topology.QueueType{rmqtopology.Classic, rmqtopology.Quorum}),
				MarkdownDescription: "The type of the topic's work queue. Under `rabbitkit`, this queue gets the same type. " +
					"Defaults to the convention's default.",
			},
			"acknowledge_warnings": tfutil.WarningsAttribute(warningBounded, warningPolicy, warningDefaultType, warningCycle, warningLibraryArguments, warningDeliveryLimit),
			"arguments":            argumentsAttribute("the queue"),
			"policy":               policyAttribute("the queue"),
		})),
	}
	maps.Copy(resp.Schema.Attributes, migrateAttributes(ctx, "the queue"))
}

func (r *failureQueueResource) Configure(ctx context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.configure(ctx, req.ProviderData, &resp.Diagnostics)
}

// objects computes what the resource owns.
func (r *failureQueueResource) objects(m *failureQueueModel, extra topology.Arguments) (rmqtopology.Objects, error) {
	if m.custom() {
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
	params := m.params()
	derived := m.identityOf(m.Topic).DeadLetterQueueName()
	if r.role == topology.RoleParked {
		derived = m.identityOf(m.Topic).ParkedQueueName()
	}
	if m.Name.ValueString() != derived && !m.custom() {
		params["name"] = m.Name.ValueString()
	}
	return tfutil.ImportID{Segments: []string{m.VHost.ValueString(), m.subject(&m.partModel)}, Params: params}.String()
}

func (r *failureQueueResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[failureQueueModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.checkQueues(ctx, state.queuePlan(state, nil), &resp.Diagnostics)
		r.rt.planTargetDestroy(ctx, &state.partModel, &state.sideQueueModel, resp)
		return
	}
	plan.VHost, plan.Convention, plan.ConsumerGroup, plan.Name = config.VHost, config.Convention, config.ConsumerGroup, config.Name
	plan.Bindings, plan.Migrating = config.Bindings, types.BoolNull()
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
	plan.refuseMisplaced(&plan.partModel, nil, map[string]attr.Value{"work_queue_type": plan.WorkQueueType}, &resp.Diagnostics)
	extra, extraKnown := plan.extra(&resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if !known || !extraKnown || !plan.known() || !tfutil.AllKnown([]attr.Value{plan.WorkQueueType, plan.SettingsVia, plan.MergePolicy}) {
		if state != nil {
			tfutil.ReplaceUnknown(resp, map[string]attr.Value{"name": plan.Name})
			plan.planUnknown([]string{state.Name.ValueString()}, map[string]attr.Value{
				"work_queue_type": plan.WorkQueueType, "queue_type": plan.QueueType, "extra_arguments": plan.ExtraArguments,
			}, resp)
		}
		if plan.Name.IsNull() {
			plan.Name = types.StringUnknown()
		}
		plan.ID, plan.Exchanges = types.StringUnknown(), types.SetUnknown(types.StringType)
		plan.Arguments = types.MapUnknown(types.StringType)
		plan.unknown()
		plan.Policy = plan.policyUnknown(types.StringType)
	} else {
		objects, err := r.objects(plan, extra)
		if err != nil {
			AddBrokerError(&resp.Diagnostics, "Invalid "+r.noun(), err)
			return
		}
		r.fill(plan, objects, &resp.Diagnostics)
		if state != nil && !tfutil.WasImported(ctx, req.Private) {
			r.rt.unbinds(state.VHost.ValueString(), state.dropped(before, objects), leaves)
		}
		acknowledged := tfutil.StringsOf(ctx, plan.AcknowledgeWarnings)
		objects, unmerged := r.rt.withPolicies(ctx, &plan.partModel, acknowledged, objects, &resp.Diagnostics)
		r.warn(ctx, plan, objects.Queues[0].Settings(), &resp.Diagnostics)
		shown := map[string]map[string]string{}
		if state != nil {
			shown[state.Name.ValueString()] = tfutil.MapOf(ctx, state.Arguments)
		}
		if !r.rt.checkPlan(ctx, planned{
			vhost: plan.VHost.ValueString(), convention: topology.Convention(plan.Convention.ValueString()), objects: objects, exists: state != nil, replacing: replacing,
			adopt: plan.AdoptExisting.ValueBool(), ignore: tfutil.StringsOf(ctx, plan.IgnoreArguments), acknowledged: acknowledged, merge: plan.MergePolicy.ValueBool(),
			extra: extra, have: shown, resourceType: r.typeName(), importID: plan.ID.ValueString(),
		}, &resp.Diagnostics) {
			return
		}
		have, havePolicy := types.MapNull(types.StringType), map[string]map[string]string(nil)
		if state != nil {
			tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"name": {state.Name, plan.Name}})
			if len(resp.RequiresReplace) == 0 {
				have, havePolicy = state.Arguments, map[string]map[string]string{state.Name.ValueString(): tfutil.MapOf(ctx, state.Policy)}
			}
		}
		queues := objects.Queues
		if state == nil {
			queues = r.rt.keepLive(ctx, plan.VHost.ValueString(), queues, tfutil.StringsOf(ctx, plan.IgnoreArguments))
		}
		plan.Arguments = planQueue(ctx, queues[0], have, plan.IgnoreArguments, plan.migrates(), resp)
		if plan.Policy = plan.policyUnknown(types.StringType); unmerged == nil {
			plan.Policy = plan.policyOf(r.rt.planPolicies(ctx, &plan.partModel, objects.Queues, havePolicy, &resp.Diagnostics), plan.Name.ValueString())
		} else {
			r.rt.sayUnchecked(&resp.Diagnostics, unmerged)
		}
		r.rt.planMigration(ctx, plan.migration(ctx, state, objects), resp)
	}
	queues := plan.queuePlan(state, plan)
	queues.replaced, queues.second, queues.migratable = len(resp.RequiresReplace) > 0, replacing, !replacesAnyway(resp)
	r.rt.checkQueues(ctx, queues, &resp.Diagnostics)
	if state != nil && queues.replaced {
		vhost, name := state.VHost.ValueString(), state.Name.ValueString()
		if !plan.DeleteNonEmpty.ValueBool() {
			leave := r.rt.refusePointing(ctx, queues.before[0], replacement(queues.before, queues.after), state.Topic.ValueString(), &resp.Diagnostics)
			allowLeaving(ctx, resp.Private, leave, &resp.Diagnostics)
		}
		guardImport(ctx, vhost, name, plan.AdoptExisting, req, resp)
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	if plan.mergesLater(ctx, req, resp) {
		plan.Policy = plan.policyUnknown(types.StringType)
		resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
	}
}

// queuePlan is what a plan does to the queue. m has what is configured; before and after are nil where there is no queue.
func (m *failureQueueModel) queuePlan(before, after *failureQueueModel) queuePlan {
	p := queuePlan{destroyed: after == nil, deleteNonEmpty: m.DeleteNonEmpty.ValueBool(), adopts: m.AdoptExisting.ValueBool()}
	if before != nil {
		p.before = queueObjects(before.VHost.ValueString(), []string{before.Name.ValueString()})
	}
	if after != nil && tfutil.AllKnown([]attr.Value{after.VHost, after.Name}) {
		p.after = queueObjects(after.VHost.ValueString(), []string{after.Name.ValueString()})
	}
	return p
}

// warn adds the queue's standing warning unless it is acknowledged. Among its settings are those of a merged policy.
func (r *failureQueueResource) warn(ctx context.Context, m *failureQueueModel, settings topology.Arguments, diags *diag.Diagnostics) {
	dropping := rmqtopology.Dropping(topology.Convention(m.Convention.ValueString()), settings)
	if len(dropping) == 0 || slices.Contains(tfutil.StringsOf(ctx, m.AcknowledgeWarnings), warningBounded) {
		return
	}
	diags.AddAttributeWarning(path.Root("extra_arguments"), "Dead-lettered or parked messages can be dropped",
		fmt.Sprintf("Because of %s, the broker can silently and permanently drop messages from the %s %q. Remove the setting, "+
			"or give the queue an %s that routes to an archive. To accept the loss, set acknowledge_warnings = [%q].",
			strings.Join(dropping, " and "), r.noun(), m.Name.ValueString(), rmqtopology.ArgDeadLetterExchange, warningBounded))
}

// fill sets the computed attributes that follow from the configuration alone.
func (r *failureQueueResource) fill(m *failureQueueModel, objects rmqtopology.Objects, diags *diag.Diagnostics) {
	m.Name = types.StringValue(objects.Queues[0].Name)
	m.ID = types.StringValue(r.importID(m))
	m.Exchanges = tfutil.StringSet(exchangeNames(objects.Exchanges))
	m.planBindings(&m.partModel, objects, diags)
}

// finish computes, with everything known, what a plan may have left unknown.
func (r *failureQueueResource) finish(ctx context.Context, plan *failureQueueModel, diags *diag.Diagnostics) (rmqtopology.Objects, bool) {
	plan.settleVia(defaultVia())
	if !plan.settle(r.rt) {
		AddBrokerError(diags, "Could not apply the "+r.noun(), errUnknown)
		return rmqtopology.Objects{}, false
	}
	if plan.Name.IsUnknown() {
		plan.Name = types.StringNull()
	}
	extra, _ := plan.extra(diags)
	objects, err := r.objects(plan, extra)
	if AddBrokerError(diags, "Invalid "+r.noun(), err); diags.HasError() {
		return objects, false
	}
	r.fill(plan, objects, diags)
	objects, err = r.rt.withPolicies(ctx, &plan.partModel, tfutil.StringsOf(ctx, plan.AcknowledgeWarnings), objects, diags)
	if AddBrokerError(diags, "Could not read the policies to merge", err); diags.HasError() {
		return objects, false
	}
	planned := map[string]map[string]string{plan.Name.ValueString(): tfutil.MapOf(ctx, plan.Arguments)}
	objects.Queues = r.rt.keepPlanned(ctx, plan.VHost.ValueString(), objects.Queues, planned, tfutil.StringsOf(ctx, plan.IgnoreArguments))
	if plan.Arguments.IsUnknown() {
		plan.Arguments = tfutil.StringMap(objects.Queues[0].Arguments.Canonical())
	}
	plan.Policy = plan.policyOf(plannedPolicies(objects.Queues), plan.Name.ValueString())
	return objects, true
}

func (r *failureQueueResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer failureQueueForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan failureQueueModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.finish(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	left, err := r.rt.create(ctx, createRequest{
		vhost: plan.VHost.ValueString(), objects: objects, adopt: plan.AdoptExisting.ValueBool(), merge: plan.MergePolicy.ValueBool(), ignore: tfutil.StringsOf(ctx, plan.IgnoreArguments),
		resourceType: r.typeName(), importID: plan.ID.ValueString(), diags: &resp.Diagnostics,
	})
	r.rt.addFailure(&resp.Diagnostics, "Could not create the "+r.noun(), err)
	if err == nil || len(left) > 0 {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *failureQueueResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer failureQueueForm.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state failureQueueModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	admin, ok := r.rt.Reader(&resp.Diagnostics)
	if !ok {
		return
	}
	vhost := state.VHost.ValueString()
	r.rt.See(tfutil.ObjectKey("queue", vhost, state.Name.ValueString()))
	tfutil.NoteImported(ctx, state.Arguments.IsNull(), resp)
	live, err := admin.Queue(ctx, vhost, state.Name.ValueString())
	gone, migrating := errors.Is(err, rabbitmqadmin.ErrNotFound), false
	if err == nil || gone {
		migrating, err = rabbitmqadmin.IsMigrating(ctx, admin, vhost, state.Name.ValueString())
	}
	if AddBrokerError(&resp.Diagnostics, "Could not read the "+r.noun(), err); err != nil {
		return
	}
	if state.keepWhileMigrating(migrating, state.Arguments) {
		resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
		return
	}
	if gone {
		if left, err := state.readPolicies(ctx, admin, []string{state.Name.ValueString()}); err == nil {
			warnOfLeftPolicies(&resp.Diagnostics, vhost, left)
		}
		resp.State.RemoveResource(ctx)
		return
	}
	if state.Arguments.IsNull() { // it is being imported
		err := r.recognise(ctx, admin, &state, live)
		if AddBrokerError(&resp.Diagnostics, "Could not import the "+r.noun(), err); err != nil {
			return
		}
	}
	policies, err := state.readPolicies(ctx, admin, []string{live.Name})
	if AddBrokerError(&resp.Diagnostics, "Could not read the policy of the "+r.noun(), err); err != nil {
		return
	}
	state.Arguments, state.Policy = tfutil.StringMap(mirrorArguments(live)), state.policyOf(policies, live.Name)
	objects, err := r.objects(&state, nil)
	if AddBrokerError(&resp.Diagnostics, "Invalid "+r.noun(), err); err != nil {
		return
	}
	exchanges, bindings, err := mirrorRoutes(ctx, admin, vhost, objects)
	if AddBrokerError(&resp.Diagnostics, "Could not read the "+r.noun(), err); err != nil {
		return
	}
	state.Exchanges, state.Bindings = tfutil.StringSet(exchanges), bindingSet(bindings)
	state.ID = types.StringValue(r.importID(&state))
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

// recognise fills in what the broker tells about a queue that is being imported.
func (r *failureQueueResource) recognise(ctx context.Context, admin broker, state *failureQueueModel, live rabbitmqadmin.LiveQueue) error {
	if state.custom() {
		_, err := state.importCustom(ctx, r.rt, &state.partModel, r.role)
		return err
	}
	settings, copied, err := state.recogniseVia(ctx, admin, map[string]map[string]string{live.Name: mirrorArguments(live)})
	if err != nil {
		return err
	}
	// Where the convention leaves the type open, that of the queue is what was asked for.
	if rmqtopology.NeedsWorkQueueType(topology.Convention(state.Convention.ValueString()), live.Type) {
		state.WorkQueueType = types.StringValue(string(live.Type))
	}
	if objects, err := r.objects(state, nil); err == nil {
		state.recogniseExtra(objects.Queues, settings, copied)
	}
	return nil
}

func (r *failureQueueResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer failureQueueForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state failureQueueModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	objects, ok := r.finish(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	err := r.rt.migrate(ctx, plan.migration(ctx, &state, objects), &resp.Diagnostics)
	if err == nil {
		err = r.rt.repairRoutes(ctx, plan.VHost.ValueString(), objects)
	}
	if err == nil {
		err = r.rt.repairPolicies(ctx, plan.VHost.ValueString(), plan.MergePolicy.ValueBool(), plan.DeleteNonEmpty.ValueBool(), objects.Queues)
	}
	if err == nil && !tfutil.WasImported(ctx, req.Private) {
		err = r.rt.unbindUnused(ctx, &plan.partModel, state.dropped(&state.partModel, objects), &resp.Diagnostics)
	}
	if err != nil {
		r.rt.addFailure(&resp.Diagnostics, "Could not update the "+r.noun(), err)
		return
	}
	resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
}

func (r *failureQueueResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state failureQueueModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	objects, err := r.objects(&state, nil)
	if AddBrokerError(&resp.Diagnostics, "Invalid "+r.noun(), err); err != nil {
		return
	}
	r.rt.carryArguments(state.VHost.ValueString(), map[string]map[string]string{state.Name.ValueString(): tfutil.MapOf(ctx, state.Arguments)})
	err = r.rt.removeMigrated(ctx, &state.migrateModel, rabbitmqadmin.SafeDelete{
		VHost: state.VHost.ValueString(), Queues: []string{state.Name.ValueString()}, NotPointedAt: true,
		OwnBindings: objects.Bindings, DeleteNonEmpty: tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty),
	}, objects.Exchanges)
	r.rt.reportDelete(ctx, r.noun(), err, req, resp)
}

func (r *failureQueueResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer failureQueueForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if !r.canImport(&resp.Diagnostics) {
		return
	}
	m := failureQueueModel{partModel: nullPart(), migrateModel: nullMigrate(), AcknowledgeWarnings: types.SetNull(types.StringType), Arguments: types.MapNull(types.StringType), Policy: types.MapNull(types.StringType)}
	id, topic, err := m.importPart(failureQueueForm.ImportText(ctx, req, &resp.Diagnostics), "name")
	if AddBrokerError(&resp.Diagnostics, "Invalid import id", err); err != nil {
		return
	}
	m.sideQueueModel = importedSideQueue(&m.partModel, topic, id.Params["name"])
	objects, err := r.objects(&m, nil)
	if AddBrokerError(&resp.Diagnostics, "Invalid import id", err); err != nil {
		return
	}
	m.Name = types.StringValue(objects.Queues[0].Name)
	m.ID = types.StringValue(r.importID(&m))
	resp.Diagnostics.Append(resp.State.Set(ctx, &m)...)
}
