package sqs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/hashicorp/terraform-plugin-framework/attr"
	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/sleep"
	sqsadmin "github.com/redeliver/terraform-provider-redeliver/internal/sqs/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	sqstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/sqs"
)

const topicTypeName = tfutil.TypeName + "_sqs_topic"

type topicResource struct{ configured }

var (
	_ resource.ResourceWithConfigure   = (*topicResource)(nil)
	_ resource.ResourceWithModifyPlan  = (*topicResource)(nil)
	_ resource.ResourceWithImportState = (*topicResource)(nil)
	_ resource.ResourceWithIdentity    = (*topicResource)(nil)
)

func newTopicResource() resource.Resource { return &topicResource{} }

func (*topicResource) Metadata(_ context.Context, _ resource.MetadataRequest, resp *resource.MetadataResponse) {
	resp.TypeName = topicTypeName
	resp.ResourceBehavior.MutableIdentity = true // which names the convention
}

func (r *topicResource) Configure(_ context.Context, req resource.ConfigureRequest, resp *resource.ConfigureResponse) {
	r.configure(req.ProviderData, &resp.Diagnostics)
}

func (r *topicResource) importID(m *topicModel) string { return sqsID(m.ARN, m.params()) }

func (r *topicResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	config, plan, state := tfutil.PlanModels[topicModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		r.rt.planDestroy(ctx, &state.partModel, &resp.Diagnostics)
		if state.custom() { // it may be the dead-letter queue of other topics
			r.rt.refuseRedriven(ctx, &state.partModel, state.workQueue().ValueString(), "", &resp.Diagnostics)
		}
		return
	}
	var before *partModel
	if state != nil {
		before = &state.partModel
		tfutil.ReplaceChanged(resp, map[string][2]attr.Value{"name": {state.Name, plan.Name}})
	}
	p := r.rt.beginSQSPlan(ctx, req, resp, &config.partModel, &plan.partModel, before, topicTypeName)
	spec, known := plan.spec(ctx, p.place, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	name := plan.workQueue()
	p.nameKnown(name, func() string { return r.importID(plan) })
	var attributes sqstopology.Attributes
	plan.Manifest = types.StringUnknown()
	switch {
	case !p.known || !known:
	case !p.placed:
		if err := spec.Validate(); err != nil {
			tfutil.AddError(&resp.Diagnostics, "Invalid topic", err)
			return
		}
	default:
		if spec.DeadLetterQueue != "" && spec.Validate() == nil {
			if dead := p.deadLetterQueue(ctx, spec.DeadLetterQueue); dead != nil {
				spec.DeadLetterRetention, spec.DeadLetterMessageSize = dead.Retention(), dead.MaxMessageSize()
			}
		}
		if attributes = r.fill(plan, spec, &resp.Diagnostics); attributes == nil {
			return
		}
		plan.warn(ctx, spec, state == nil, &resp.Diagnostics)
		if p.replacing || p.recreates() {
			p.refuseMisnamed(ctx, "dead_letter_queue", spec.DeadLetterQueue, served{name.ValueString(), topology.RoleDeadLetter})
			p.refuseMisnamed(ctx, "parked_queue", spec.ParkedQueue, served{name.ValueString(), topology.RoleParked})
		}
	}
	p.settle(ctx, name.ValueString(), attributes)
	if state != nil {
		was, _ := state.spec(ctx, p.place, &diag.Diagnostics{})
		configured, _ := was.Attributes()
		p.end(ctx, attributes, configured)
		tfutil.WarnOfRedeploy(ctx, req.Private, sqstopology.Broker, state.Manifest, plan.Manifest, &resp.Diagnostics)
	}
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// fill computes the queue's attributes and the manifest; nil where they cannot be had.
func (r *topicResource) fill(m *topicModel, spec sqstopology.Spec, diags *diag.Diagnostics) sqstopology.Attributes {
	attributes, err := spec.Attributes()
	if err != nil {
		tfutil.AddError(diags, "Invalid topic", err)
		return nil
	}
	manifest, err := spec.Manifest()
	if err != nil {
		tfutil.AddError(diags, "Invalid topic", err)
		return nil
	}
	m.Manifest = types.StringValue(string(manifest.Encode()))
	return attributes
}

// warn adds the topic's standing warnings that are not acknowledged.
func (m *topicModel) warn(ctx context.Context, spec sqstopology.Spec, creating bool, diags *diag.Diagnostics) {
	acknowledged := tfutil.StringsOf(ctx, m.AcknowledgeWarnings)
	for _, w := range spec.Warnings(creating) {
		if !slices.Contains(acknowledged, w.ID) {
			diags.AddWarning(w.Summary, fmt.Sprintf("%s To accept this, set acknowledge_warnings = [%q].", w.Detail, w.ID))
		}
	}
	if slices.Contains(acknowledged, tfutil.WarningForeignFailureQueue) {
		return
	}
	for _, end := range []struct{ attribute, name string }{{"dead_letter_queue", spec.DeadLetterQueue}, {"parked_queue", spec.ParkedQueue}} {
		if other := spec.ForeignFailureQueue(end.name); other != "" {
			diags.AddAttributeWarning(path.Root(end.attribute), "The queue looks like another topic's",
				fmt.Sprintf("Topic %q sends failed messages to %q, which is named like a queue of topic %q. "+
					"If this is intended, set acknowledge_warnings = [%q]. "+
					"A dead-letter queue must then also name this topic's queue as its source_queue.", spec.Topic, end.name, other, tfutil.WarningForeignFailureQueue))
		}
	}
}

// finish computes, with everything known, what a plan may have left unknown.
func (r *topicResource) finish(ctx context.Context, plan *topicModel, diags *diag.Diagnostics) (queue sqsadmin.Queue, place location, ok bool) {
	place, err := r.rt.finishSQS(ctx, &plan.partModel)
	if r.rt.addFailure(diags, "Could not apply the topic", err); err != nil {
		return queue, place, false
	}
	spec, known := plan.spec(ctx, place, diags)
	if !known {
		return queue, place, false
	}
	attributes := r.fill(plan, spec, diags)
	if attributes == nil {
		return queue, place, false
	}
	queue = plan.finished(ctx, place.address(spec.WorkQueueName()), attributes)
	plan.ID = types.StringValue(r.importID(plan))
	err = awaitSQSFailureQueues(ctx, place, spec)
	r.rt.addFailure(diags, "Could not apply the topic", err)
	return queue, place, err == nil
}

// awaitSQSFailureQueues refuses a topic whose dead-letter or parked queue is not there. It waits for one that the same apply makes
// at the same time, because the configuration spells its name instead of referring to it, or gives a longer retention: the
// plan may have seen neither.
func awaitSQSFailureQueues(ctx context.Context, place location, spec sqstopology.Spec) error {
	for _, queue := range []string{spec.DeadLetterQueue, spec.ParkedQueue} {
		if queue == "" {
			continue
		}
		for deadline := time.Now().Add(tfutil.RouteWait); ; {
			live, err := place.client.Attributes(ctx, place.address(queue))
			if err == nil && queue == spec.DeadLetterQueue {
				spec.DeadLetterRetention, spec.DeadLetterMessageSize = live.Attributes.Retention(), live.Attributes.MaxMessageSize()
				err = spec.Validate()
			} else if err != nil && !errors.Is(err, sqsadmin.ErrNotFound) {
				return err
			}
			if err == nil {
				break
			}
			if time.Now().After(deadline) {
				if !errors.Is(err, sqsadmin.ErrNotFound) {
					return err
				}
				return fmt.Errorf("queue %q does not exist in region %s of account %s, so topic %q was not applied: "+
					"messages sent there would be lost. Correct the name, or take it from the queue's resource, "+
					"so that the queue is created first", queue, place.where.Region, place.where.Account, spec.Topic)
			}
			if err := sleep.For(ctx, 250*time.Millisecond); err != nil {
				return err
			}
		}
	}
	return nil
}

func (r *topicResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer topicForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan topicModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	queue, place, ok := r.finish(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	made, err := r.rt.createSQS(ctx, place, &plan.partModel, queue, topicTypeName)
	r.rt.addFailure(&resp.Diagnostics, "Could not create the topic", err)
	if made {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *topicResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer topicForm.Identify(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state topicModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	imported := state.Attributes.IsNull()
	tfutil.NoteImported(ctx, imported, resp)
	live, place, found, ok := r.rt.readSQS(ctx, &state.partModel, state.workQueue().ValueString(), &resp.Diagnostics)
	if !ok {
		return
	}
	if !found {
		resp.State.RemoveResource(ctx)
		return
	}
	if imported {
		state.recognise(live.Attributes)
		state.recogniseTags(r.rt, live.Tags)
		markImported(ctx, !state.AccessPolicy.IsNull(), resp)
		r.recogniseParked(ctx, place, &state)
		r.recogniseDeadLetterKey(ctx, place, &state)
		if spec, known := state.spec(ctx, place, &resp.Diagnostics); known && spec.Validate() == nil {
			r.fill(&state, spec, &resp.Diagnostics)
		}
	}
	state.ID = types.StringValue(r.importID(&state))
	resp.Diagnostics.Append(resp.State.Set(ctx, &state)...)
}

// recogniseParked finds the parked queue of a topic that is being imported, where there is one of the name that the
// convention gives it.
func (r *topicResource) recogniseParked(ctx context.Context, place location, state *topicModel) {
	parked := state.identityOf(state.Name).ParkedQueueName()
	if parked == "" {
		return
	}
	if _, err := place.client.Attributes(ctx, place.address(parked)); err == nil {
		state.ParkedQueue = types.StringValue(parked)
	}
}

// recogniseDeadLetterKey finds the KMS key of the dead-letter queue of a custom topic that is being imported.
func (r *topicResource) recogniseDeadLetterKey(ctx context.Context, place location, state *topicModel) {
	if !state.custom() || state.DeadLetterQueue.IsNull() {
		return
	}
	if live, err := place.client.Attributes(ctx, place.address(state.DeadLetterQueue.ValueString())); err == nil {
		state.DeadLetterKMSKey = tfutil.OptionalText(live.Attributes[sqstopology.AttrKMSKey])
	}
}

func (r *topicResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer topicForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan topicModel
	if resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...); resp.Diagnostics.HasError() {
		return
	}
	queue, place, ok := r.finish(ctx, &plan, &resp.Diagnostics)
	if !ok {
		return
	}
	disownPolicy(ctx, req, plan.AccessPolicy, queue.Attributes, &resp.Diagnostics)
	err := r.rt.updateSQS(ctx, place, &plan.partModel, queue)
	if r.rt.addFailure(&resp.Diagnostics, "Could not update the topic", err); err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *topicResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state topicModel
	if resp.Diagnostics.Append(req.State.Get(ctx, &state)...); resp.Diagnostics.HasError() {
		return
	}
	err := r.rt.deleteSQS(ctx, &state.partModel, state.workQueue().ValueString(), tfutil.DeleteAnyway(ctx, req.Private, state.DeleteNonEmpty))
	if err != nil {
		r.rt.addSQSRefusal(&resp.Diagnostics, "Could not delete the topic", err)
		tfutil.ClearPassed(ctx, resp.Private, &resp.Diagnostics)
	}
}

func (r *topicResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer topicForm.Identify(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	id, err := r.rt.resolveImport(ctx, topicForm.ImportText(ctx, req, &resp.Diagnostics), topology.RoleWork)
	if tfutil.AddError(&resp.Diagnostics, "Invalid import id", err); err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, r.imported(id))...)
	}
}

// imported is the state of an import before its first refresh.
func (r *topicResource) imported(q importedQueue) *topicModel {
	m := &topicModel{
		partModel: q.part(), Name: types.StringValue(q.Topic), Retry: types.ObjectNull(tfutil.RetryTypes),
		AllowMessageLoss: types.BoolValue(false), AcknowledgeWarnings: types.SetNull(types.StringType),
	}
	m.ID = types.StringValue(r.importID(m))
	return m
}
