package sqs

import (
	"context"
	"fmt"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework-validators/setvalidator"
	"github.com/hashicorp/terraform-plugin-framework-validators/stringvalidator"
	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/resource/schema"
	"github.com/hashicorp/terraform-plugin-framework/schema/validator"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

// failureQueueResource is the dead-letter queue or the parked queue of a topic on SQS. The two differ in nothing but their role.
type failureQueueResource struct {
	configured
	role topology.Role
}

var (
	_ resource.ResourceWithConfigure   = (*failureQueueResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*failureQueueResource)(nil)
	_ resource.ResourceWithImportState = (*failureQueueResource)(nil)
	_ resource.ResourceWithIdentity    = (*failureQueueResource)(nil)
)

func newDeadLetterQueueResource() resource.Resource {
	return &failureQueueResource{role: topology.RoleDeadLetter}
}

func newParkedQueueResource() resource.Resource {
	return &failureQueueResource{role: topology.RoleParked}
}

type sqsFailureQueueModel struct {
	partModel
	Topic          types.String `tfsdk:"topic"`
	Name           types.String `tfsdk:"name"`
	SourceQueue    types.String `tfsdk:"source_queue"`
	SourceQueues   types.Set    `tfsdk:"source_queues"`
	AllowedSources types.String `tfsdk:"allowed_sources"`
}

// noun is what the queue is called in text.
func (r *failureQueueResource) noun() string { return r.role.Text() }

func (r *failureQueueResource) typeName() string {
	return tfutil.TypeName + "_sqs_" + strings.NewReplacer("-", "_", " ", "_").Replace(r.noun())
}

func (r *failureQueueResource) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = r.typeName()
	resp.ResourceBehavior.MutableIdentity = true // which names the topic
}

func (r *failureQueueResource) Schema(ctx context.Context, _ resource.SchemaRequest, resp *resource.SchemaResponse) {
	description := "Manages a topic's dead-letter queue on Amazon SQS, which stores messages that were rejected, " +
		"ran out of retries or grew too old. By default only the topic's work queue may redrive to it; " +
		"under the `custom` convention any queue may. It is created before the topic that references it, and destroyed after it."
	derived := "orders-dlq"
	if r.role == topology.RoleParked {
		description = "Manages a topic's parked queue on Amazon SQS, where consumers send unreadable messages, " +
			"such as an undecodable body or an unknown version. Under the `redeliver` convention no queue may redrive " +
			"to it. Under `custom` it has no implied attributes."
		derived = "orders-parked"
	}
	resp.Schema = schema.Schema{
		MarkdownDescription: description,
		Attributes: sqsPartAttributes(ctx, "the "+r.noun(), "convention=...&consumer_group=...&topic=...", sqstopology.MaxRetention, map[string]schema.Attribute{
			"topic": schema.StringAttribute{
				Optional: true, MarkdownDescription: "The topic's name. Required unless the convention is `custom`. Changing it replaces the queue, unless `name` stays the same.",
			},
			"name": schema.StringAttribute{
				Optional: true, Computed: true, Validators: []validator.String{stringvalidator.LengthAtLeast(1)},
				MarkdownDescription: "The queue's name, with the suffix `.fifo` for a FIFO queue. " +
					"Defaults to the name that the convention derives from the topic, such as `" + derived +
					"`; required under `custom`. Changing it replaces the queue.",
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
			"allowed_sources": schema.StringAttribute{
				Optional: true, Validators: tfutil.OneOf(sqstopology.SourceModes()),
				MarkdownDescription: "Which queues may redrive to this one: `listed` (the default), " +
					"`all` in the account and region, `none` (`custom` only), " +
					"or `unmanaged` to leave `RedriveAllowPolicy` unchanged. " +
					"`listed` means `source_queues` or `source_queue`, or else the topic's work queue. Under `custom`, " +
					"a queue that lists no sources has no `RedriveAllowPolicy` by default.",
			},
		}),
	}
}

func (r *failureQueueResource) Configure(_ context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.configure(req.ProviderData, &resp.Diagnostics)
}

// spec is what is asked for, but for its settings, at a place that need not be known.
func (r *failureQueueResource) spec(ctx context.Context, m *sqsFailureQueueModel, place location) sqstopology.FailureQueue {
	return sqstopology.FailureQueue{
		Identity: place.in(m.identityOf(m.Topic)), Role: r.role, Name: m.Name.ValueString(),
		SourceQueue: m.SourceQueue.ValueString(), SourceQueues: tfutil.StringsOf(ctx, m.SourceQueues), Sources: sqstopology.Sources(m.AllowedSources.ValueString()),
	}
}

func (r *failureQueueResource) importID(m *sqsFailureQueueModel) string {
	params := m.params()
	if topic, role, _, ok := sqstopology.TopicOf(topology.Convention(m.Convention.ValueString()), m.ConsumerGroup.ValueString(), m.Name.ValueString()); !ok || role != r.role || topic != m.Topic.ValueString() {
		params["topic"] = m.Topic.ValueString()
	}
	return sqsID(m.ARN, params)
}

func (r *failureQueueResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[sqsFailureQueueModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.planDestroy(ctx, &state.partModel, &resp.Diagnostics)
		if r.role == topology.RoleDeadLetter {
			r.rt.refuseRedriven(ctx, &state.partModel, state.Name.ValueString(), state.identityOf(state.Topic).WorkQueueName(), &resp.Diagnostics)
		}
		return
	}
	plan.Name = config.Name
	var before *partModel
	if state != nil {
		before = &state.partModel
	}
	p := r.rt.beginSQSPlan(ctx, req, resp, &config.partModel, &plan.partModel, before, r.typeName())
	settings, settled := plan.settings(ctx, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	var attributes sqstopology.Attributes
	if known := p.known && tfutil.AllKnown([]attr.Value{plan.Topic, plan.Name, plan.SourceQueue, plan.SourceQueues, plan.AllowedSources}); known {
		end := r.spec(ctx, plan, p.place)
		if settled {
			end.QueueSettings = settings
		}
		if err := end.Validate(); err != nil {
			tfutil.AddError(&resp.Diagnostics, "Invalid "+r.noun(), err)
			return
		}
		plan.Name = types.StringValue(end.QueueName())
		for _, source := range end.SourceQueueNames() {
			r.rt.noteServing(served{source, r.role}, end.QueueName())
		}
		if settled && p.placed {
			var err error
			if attributes, err = end.Attributes(); err != nil {
				tfutil.AddError(&resp.Diagnostics, "Invalid "+r.noun(), err)
				return
			}
		}
	} else if plan.Name.IsNull() {
		plan.Name = types.StringUnknown()
	}
	p.nameKnown(plan.Name, func() string { return r.importID(plan) })
	p.settle(ctx, plan.Name.ValueString(), attributes)
	if attributes != nil && r.role == topology.RoleDeadLetter {
		if !plan.FIFO.ValueBool() && !plan.custom() { // a custom topic has a warning that can be acknowledged
			for _, source := range r.spec(ctx, plan, p.place).SourceQueueNames() {
				p.warnOfRetention(ctx, source, attributes.Retention())
			}
		}
		p.warnOfExcluded(ctx, plan.Name.ValueString(), attributes)
	}
	if state != nil {
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"name": {state.Name, plan.Name}})
		was := r.spec(ctx, state, p.place)
		was.QueueSettings, _ = state.settings(ctx, &diag.Diagnostics{})
		configured, _ := was.Attributes()
		p.end(ctx, attributes, configured)
		if len(resp.RequiresReplace) > 0 && r.role == topology.RoleDeadLetter {
			r.rt.warnOfRedriving(ctx, &resp.Diagnostics, state.Name.ValueString(), plan.DeleteNonEmpty.ValueBool())
		}
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// finish computes, with everything known, what a plan may have left unknown.
func (r *failureQueueResource) finish(ctx context.Context, plan *sqsFailureQueueModel, diags *diag.Diagnostics) (queue sqsadmin.Queue, place location, ok bool) {
	place, err := r.rt.finishSQS(ctx, &plan.partModel)
	if r.rt.addFailure(diags, "Could not apply the "+r.noun(), err); err != nil {
		return queue, place, false
	}
	if plan.Name.IsUnknown() {
		plan.Name = types.StringNull()
	}
	end := r.spec(ctx, plan, place)
	end.QueueSettings, _ = plan.settings(ctx, diags)
	attributes, err := end.Attributes()
	if tfutil.AddError(diags, "Invalid "+r.noun(), err); diags.HasError() {
		return queue, place, false
	}
	plan.Name = types.StringValue(end.QueueName())
	queue = plan.finished(ctx, place.address(end.QueueName()), attributes)
	plan.ID = types.StringValue(r.importID(plan))
	return queue, place, true
}

func (r *failureQueueResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer failureQueueForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan sqsFailureQueueModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	queue, place, ok := r.finish(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	made, err := r.rt.createSQS(ctx, place, &plan.partModel, queue, r.typeName())
	r.rt.addFailure(&resp.Diagnostics, "Could not create the "+r.noun(), err)
	if made {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *failureQueueResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer failureQueueForm.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state sqsFailureQueueModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	imported := state.Attributes.IsNull()
	live, place, found, ok := r.rt.readSQS(ctx, &state.partModel, state.Name.ValueString(), &resp.Diagnostics)
	if !ok {
		return
	}
	if !found {
		resp.State.RemoveResource(ctx)
		return
	}
	if imported {
		end := sqstopology.FailureQueueOf(place.in(state.identityOf(state.Topic)), r.role, state.Name.ValueString(), live.Attributes)
		state.recogniseSettings(end.QueueSettings)
		state.AllowedSources = tfutil.OptionalText(string(end.Sources))
		state.recogniseTags(r.rt, live.Tags)
		markImported(ctx, !state.AccessPolicy.IsNull(), resp)
		switch sources := end.SourceQueues; len(sources) {
		case 0:
		case 1:
			state.SourceQueue = types.StringValue(sources[0])
		default:
			state.SourceQueues = tfutil.StringSet(sources)
		}
	}
	if state.AllowedSources.ValueString() == string(sqstopology.SourcesUnmanaged) {
		shown := tfutil.MapOf(ctx, state.Attributes)
		delete(shown, sqstopology.AttrRedriveAllowPolicy)
		state.Attributes = tfutil.StringMap(shown)
	}
	state.ID = types.StringValue(r.importID(&state))
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

func (r *failureQueueResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer failureQueueForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan sqsFailureQueueModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	queue, place, ok := r.finish(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	disownPolicy(ctx, req, plan.AccessPolicy, queue.Attributes, &resp.Diagnostics)
	err := r.rt.updateSQS(ctx, place, &plan.partModel, queue)
	if r.rt.addFailure(&resp.Diagnostics, "Could not update the "+r.noun(), err); err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *failureQueueResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state sqsFailureQueueModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	err := r.rt.deleteSQS(ctx, &state.partModel, state.Name.ValueString(), tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty))
	if err != nil {
		r.rt.addSQSRefusal(&resp.Diagnostics, "Could not delete the "+r.noun(), err)
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}

func (r *failureQueueResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer failureQueueForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	id, err := r.rt.resolveImport(ctx, failureQueueForm.ImportText(ctx, req, &resp.Diagnostics), r.role)
	if tfutil.AddError(&resp.Diagnostics, "Invalid import id", err); err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, r.imported(id))...)
	}
}

// imported is the state of an import before its first refresh.
func (r *failureQueueResource) imported(q importedQueue) *sqsFailureQueueModel {
	m := &sqsFailureQueueModel{partModel: q.part(), Topic: tfutil.OptionalText(q.Topic), Name: types.StringValue(q.name), SourceQueues: types.SetNull(types.StringType)}
	m.ID = types.StringValue(r.importID(m))
	return m
}
