package sqsprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework-validators/setvalidator"
	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

// failureQueueResource is a topic's dead-letter or parked queue. The two differ only in their role.
type failureQueueResource struct {
	queueResource
	role topology.Role
}

func newFailureQueueResource(role topology.Role) *failureQueueResource {
	return &failureQueueResource{newQueueResource(role.Text(), failureQueueForm), role}
}

type failureQueueModel struct {
	queueModel
	Topic          types.String `tfsdk:"topic"`
	Name           types.String `tfsdk:"name"`
	SourceQueue    types.String `tfsdk:"source_queue"`
	SourceQueues   types.Set    `tfsdk:"source_queues"`
	AllowedSources types.String `tfsdk:"allowed_sources"`
}

func (r *failureQueueResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	description := "Manages a topic's dead-letter queue on Amazon SQS, which stores messages that were rejected, " +
		"ran out of retries or grew too old. By default only the topic's work queue may redrive to it; " +
		"under the `custom` convention any queue may. It is created before the topic that references it, and destroyed after it."
	exampleName := "orders-dlq"
	if r.role == topology.RoleParked {
		description = "Manages a topic's parked queue on Amazon SQS, where consumers send unreadable messages, " +
			"such as an undecodable body or an unknown version. Under the `redeliver` convention no queue may redrive " +
			"to it. Under `custom` it has no implied attributes."
		exampleName = "orders-parked"
	}
	const params = "convention=...&consumer_group=...&topic=..."
	resp.Schema = schema.Schema{
		MarkdownDescription: description,
		Attributes: queueAttributes(ctx, "the "+r.noun, params, map[string]schema.Attribute{
			"retention": tfutil.DurationAttribute(describeRetention() + "Defaults to `" +
				topology.FormatDuration(sqstopology.MaxRetention) + "`, or under the `custom` convention to `" +
				topology.FormatDuration(sqstopology.DefaultRetention) + "`."),
			"topic": schema.StringAttribute{
				Optional: true, MarkdownDescription: "The topic's name. Required unless the convention is `custom`. The default `name` depends on it.",
			},
			"name": schema.StringAttribute{
				Optional: true, Computed: true, Validators: []validator.String{stringvalidator.LengthAtLeast(1)},
				MarkdownDescription: "The queue's name, with the suffix `.fifo` for a FIFO queue. " +
					"Defaults to the name that the convention derives from the topic, such as `" + exampleName +
					"`; required under `custom`. " + renameNote,
			},
			"source_queue": schema.StringAttribute{
				Optional: true,
				MarkdownDescription: "The name of the only queue that may redrive to this one, " +
					"if that is not the topic's work queue. A parked queue accepts it only under the `custom` convention.",
			},
			"source_queues": schema.SetAttribute{
				Optional: true, ElementType: types.StringType, Validators: []validator.Set{setvalidator.SizeAtLeast(1)},
				MarkdownDescription: fmt.Sprintf("The names of up to %d queues that may redrive to this one, "+
					"if topics share it. Conflicts with `source_queue`.", sqstopology.MaxSourceQueues),
			},
			"acknowledge_warnings": tfutil.WarningsAttribute(sqstopology.AccessRules()...),
			"allowed_sources": tfutil.ChoiceAttribute(sqstopology.SourceModes(),
				"Which queues may redrive to this one: `listed` (the default), `all` in the account and region, `none` "+
					"(`custom` only), or `unmanaged` to leave `RedriveAllowPolicy` unchanged. `listed` means `source_queues` or "+
					"`source_queue`, or else the topic's work queue. Under `custom`, a queue that lists no sources has no "+
					"`RedriveAllowPolicy` by default."),
		}),
	}
}

// spec converts the model, but leaves QueueSettings unset. The parameter loc is empty if the region and account are
// unknown.
func (r *failureQueueResource) spec(ctx context.Context, m *failureQueueModel, loc location) sqstopology.FailureQueue {
	return sqstopology.FailureQueue{
		Identity: loc.qualify(m.identityOf(m.Topic)), Role: r.role, Name: m.Name.ValueString(),
		SourceQueue: m.SourceQueue.ValueString(), SourceQueues: tfutil.StringsOf(ctx, m.SourceQueues), Sources: sqstopology.Sources(m.AllowedSources.ValueString()),
	}
}

func (r *failureQueueResource) importID(m *failureQueueModel) string {
	params := m.importParams()
	if topic, role, _, ok := sqstopology.TopicOf(topology.Convention(m.Convention.ValueString()), m.ConsumerGroup.ValueString(), m.Name.ValueString()); !ok || role != r.role || topic != m.Topic.ValueString() {
		params["topic"] = m.Topic.ValueString()
	}
	return formatImportID(m.ARN, params)
}

func (r *failureQueueResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	defer tfutil.ExplainLiveValues(ctx, req, resp)
	config, plan, state := tfutil.PlanModels[failureQueueModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		workQueue := state.identityOf(state.Topic).WorkQueueName()
		r.rt.planDestroy(ctx, &state.queueModel, r.role == topology.RoleDeadLetter, workQueue, &resp.Diagnostics)
		return
	}
	plan.Name = config.Name
	var oldQueue *queueModel
	if state != nil {
		oldQueue = &state.queueModel
	}
	p := r.rt.beginPlan(ctx, req, resp, &config.queueModel, &plan.queueModel, oldQueue, r.TypeName)
	settings, settingsKnown := plan.settings(ctx, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	var attributes sqstopology.Attributes
	known := p.isNamingKnown && tfutil.AllKnown([]attr.Value{
		plan.Topic, plan.Name, plan.SourceQueue, plan.SourceQueues, plan.AllowedSources,
	})
	if known {
		queue := r.spec(ctx, plan, p.loc)
		if settingsKnown {
			queue.QueueSettings = settings
		}
		if err := queue.Validate(); err != nil {
			tfutil.AddError(&resp.Diagnostics, "Invalid "+r.noun, err)
			return
		}
		plan.Name = types.StringValue(queue.QueueName())
		for _, source := range queue.SourceQueueNames() {
			r.rt.recordFailureQueue(failureQueueKey{source, r.role}, queue.QueueName())
		}
		if settingsKnown && p.hasLocation {
			var err error
			if attributes, err = queue.Attributes(); err != nil {
				tfutil.AddError(&resp.Diagnostics, "Invalid "+r.noun, err)
				return
			}
		}
	} else if plan.Name.IsNull() {
		plan.Name = types.StringUnknown()
	}
	p.planAddress(ctx, plan.Name, func() string { return r.importID(plan) })
	p.planAttributes(ctx, plan.Name.ValueString(), attributes)
	if attributes != nil && r.role == topology.RoleDeadLetter {
		// Skip FIFO queues, where retention restarts in the dead-letter queue. Skip the custom convention too, where
		// the topic gives its own warning, which the user can acknowledge.
		if !plan.FIFO.ValueBool() && !plan.isCustom() {
			for _, source := range r.spec(ctx, plan, p.loc).SourceQueueNames() {
				p.warnOfRetention(ctx, source, attributes.Retention())
			}
		}
		p.warnOfExcludedSources(ctx, plan.Name.ValueString(), attributes)
	}
	if state != nil {
		p.explainDrift(ctx, attributes, r.appliedAttributes(ctx, state, p.loc))
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// apply creates or updates the queue. It reports whether the caller must save the parameter plan as the new state.
func (r *failureQueueResource) apply(
	ctx context.Context, w queueWrite, plan *failureQueueModel, diags *diag.Diagnostics,
) bool {
	loc, err := r.rt.beginWrite(ctx, &plan.queueModel)
	r.rt.addFailure(diags, "Could not apply the "+r.noun, err)
	if err != nil {
		return false
	}
	if plan.Name.IsUnknown() {
		plan.Name = types.StringNull()
	}
	spec := r.spec(ctx, plan, loc)
	spec.QueueSettings, _ = plan.settings(ctx, diags)
	attributes, err := spec.Attributes()
	tfutil.AddError(diags, "Invalid "+r.noun, err)
	if diags.HasError() {
		return false
	}
	plan.Name = types.StringValue(spec.QueueName())
	w.loc, w.plan, w.noun, w.resourceType = loc, &plan.queueModel, r.noun, r.TypeName
	w.queue = plan.setComputed(ctx, loc.address(spec.QueueName()), attributes)
	plan.ID = types.StringValue(r.importID(plan))
	return r.rt.writeQueue(ctx, w, diags)
}

func (r *failureQueueResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer failureQueueForm.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan failureQueueModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if !resp.Diagnostics.HasError() && r.apply(ctx, queueWrite{}, &plan, &resp.Diagnostics) {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *failureQueueResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer failureQueueForm.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state failureQueueModel
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	isImport := state.Attributes.IsNull()
	live, loc, ok := r.rt.read(ctx, &state.queueModel, state.Name.ValueString(), r.role, resp)
	if !ok {
		return
	}
	queue := sqstopology.FailureQueueOf(loc.qualify(state.identityOf(state.Topic)), r.role, state.Name.ValueString(),
		live.Attributes)
	if isImport {
		state.importSettings(queue.QueueSettings)
		state.setSources(queue)
		state.importTags(r.rt, live.Tags)
		notePolicyImported(ctx, !state.AccessPolicy.IsNull(), resp)
	}
	if state.AllowedSources.ValueString() == string(sqstopology.SourcesUnmanaged) {
		attributes := tfutil.MapOf(ctx, state.Attributes)
		delete(attributes, sqstopology.AttrRedriveAllowPolicy)
		state.Attributes = tfutil.StringMap(attributes)
	}
	state.ID = types.StringValue(r.importID(&state))
	queue.Policy = refreshedPolicy(ctx, req, queue.Policy)
	tfutil.SaveRefresh(ctx, &state, r.drift(ctx, &state, loc, queue), resp)
}

func (r *failureQueueResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer failureQueueForm.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan, state failureQueueModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, &state)...)
	w := queueWrite{state: &state.queueModel, private: req.Private}
	resp.Diagnostics.Append(req.Config.GetAttribute(ctx, path.Root("policy"), &w.configuredPolicy)...)
	if !resp.Diagnostics.HasError() && r.apply(ctx, w, &plan, &resp.Diagnostics) {
		tfutil.SaveUpdate(ctx, &plan, resp)
	}
}

func (r *failureQueueResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state failureQueueModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	r.delete(ctx, &state.queueModel, req, resp)
}

func (r *failureQueueResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer failureQueueForm.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	id, err := r.rt.resolveImport(ctx, failureQueueForm.ImportText(ctx, req, &resp.Diagnostics), r.role)
	tfutil.AddError(&resp.Diagnostics, "Invalid import id", err)
	if err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, r.importedState(id))...)
	}
}

// importedState is the state of an import before its first refresh.
func (r *failureQueueResource) importedState(q importedQueue) *failureQueueModel {
	m := &failureQueueModel{queueModel: q.model(), Topic: tfutil.OptionalText(q.Topic), Name: types.StringValue(q.name), SourceQueues: types.SetNull(types.StringType)}
	m.ID = types.StringValue(r.importID(m))
	return m
}
