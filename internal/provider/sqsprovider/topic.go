package sqsprovider

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/sqstopology"
)

const topicTypeName = tfutil.TypeName + "_sqs_topic"

type topicResource struct{ queueResource }

func newTopicResource() *topicResource { return &topicResource{newQueueResource("topic", topicForm)} }

func (m *topicModel) importID() string { return formatImportID(m.ARN, m.importParams()) }

func (r *topicResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	defer tfutil.ExplainLiveValues(ctx, req, resp)
	config, plan, state := tfutil.PlanModels[topicModel](ctx, req, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	if plan == nil {
		// A topic with convention = "custom" may be the dead-letter queue of other topics.
		r.rt.planDestroy(ctx, &state.queueModel, state.isCustom(), "", &resp.Diagnostics)
		return
	}
	var oldQueue *queueModel
	if state != nil {
		oldQueue = &state.queueModel
	}
	p := r.rt.beginPlan(ctx, req, resp, &config.queueModel, &plan.queueModel, oldQueue, topicTypeName)
	plan.Retention = config.Retention
	plan.DeadLetterVia = config.DeadLetterVia
	defaults := r.rt.setDefaults(ctx, p.loc, plan, state, types.String.IsNull)
	spec, known := plan.spec(ctx, p.loc, &resp.Diagnostics)
	if resp.Diagnostics.HasError() {
		return
	}
	name := plan.workQueue()
	p.planAddress(ctx, name, plan.importID)
	p.changesQueues = state != nil &&
		(p.isRename() || !state.DeadLetterQueue.Equal(plan.DeadLetterQueue) || !state.ParkedQueue.Equal(plan.ParkedQueue))
	p.warnOfMissingKeys(plan, state)
	plan.QueueName = types.StringUnknown()
	if state != nil && !p.isRename() {
		plan.QueueName = state.QueueName // null in an older state, until a refresh
	} else if !plan.ARN.IsUnknown() {
		plan.QueueName = name
	}
	var attributes sqstopology.Attributes
	plan.Manifest = types.StringUnknown()
	if p.isNamingKnown && known {
		tfutil.AddError(&resp.Diagnostics, "Invalid topic", spec.Validate())
		if resp.Diagnostics.HasError() {
			return
		}
	}
	if p.isNamingKnown && known && p.hasLocation {
		if defaults.refuseSurprises(ctx, spec, &resp.Diagnostics); resp.Diagnostics.HasError() {
			return
		}
		p.checkFailureQueues(ctx, spec)
		if resp.Diagnostics.HasError() {
			return
		}
		attributes = setManifest(plan, spec, &resp.Diagnostics)
		if attributes == nil {
			return
		}
		plan.warn(ctx, spec, state, &resp.Diagnostics)
	}
	p.planAttributes(ctx, name.ValueString(), attributes)
	if attributes != nil {
		p.warnOfRaisedReceives(ctx, spec, state)
	}
	if state != nil {
		p.claimRedriveTarget(ctx)
		oldAttributes, _ := state.appliedSpec(ctx, p.loc).Attributes()
		p.explainDrift(ctx, attributes, oldAttributes)
		if !p.isRename() || plan.DeleteNonEmpty.ValueBool() { // otherwise warnOfRetired gives the advice
			before := tfutil.Deployment{Manifest: state.Manifest, SetLive: func(m *topology.Manifest) {
				sqstopology.SetLiveWorkQueue(m, tfutil.MapOf(ctx, state.Attributes))
			}}
			after := tfutil.Deployment{Manifest: plan.Manifest, DeleteNonEmpty: plan.DeleteNonEmpty.ValueBool()}
			tfutil.WarnOfRedeploy(ctx, req.Private, sqstopology.Broker, before, after, &resp.Diagnostics)
		}
	}
	defaults.hideProvisional()
	resp.Diagnostics.Append(resp.Plan.Set(ctx, plan)...)
}

// warnOfRaisedReceives warns if a queue that exists gets a higher maxReceiveCount from dead_letter_via alone.
func (p *resourcePlan) warnOfRaisedReceives(ctx context.Context, spec sqstopology.Spec, state *topicModel) {
	live := p.adopted
	if state != nil && !p.isRename() {
		if state.sends() {
			return
		}
		live = tfutil.MapOf(ctx, state.Attributes)
	}

	if w, isRaised := spec.RaisedReceives(live); isRaised {
		p.resp.Diagnostics.AddAttributeWarning(path.Root("dead_letter_via"), w.Title, w.String())
	}
}

// setManifest sets the manifest and returns the queue's attributes, or nil if the topic is invalid.
func setManifest(m *topicModel, spec sqstopology.Spec, diags *diag.Diagnostics) sqstopology.Attributes {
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
	m.Manifest = tfutil.ManifestValue(manifest, m.Paused)
	return attributes
}

// appliedSpec returns the spec of a topic in the state, which has no unknown value.
func (m *topicModel) appliedSpec(ctx context.Context, loc location) sqstopology.Spec {
	spec, _ := m.spec(ctx, loc, &diag.Diagnostics{})
	return spec
}

// warn adds the topic's warnings that acknowledge_warnings does not list. The parameter state is nil in a create.
func (m *topicModel) warn(ctx context.Context, spec sqstopology.Spec, state *topicModel, diags *diag.Diagnostics) {
	acknowledged := tfutil.StringsOf(ctx, m.AcknowledgeWarnings)
	if state != nil && state.Retry.Equal(m.Retry) {
		// These two warnings only explain a valid retry policy, so they appear only when the policy changes.
		acknowledged = append(acknowledged, sqstopology.WarnFewReceives, sqstopology.WarnInFlight)
	}
	for _, w := range spec.Warnings() {
		if !w.IsAcknowledged(acknowledged) {
			diags.AddWarning(w.Title, fmt.Sprintf("%s To accept this, set acknowledge_warnings = [%q].", w, w.ID()))
		}
	}
	if slices.Contains(acknowledged, tfutil.WarningForeignFailureQueue) {
		return
	}
	for _, queue := range []struct{ attribute, name string }{
		{"dead_letter_queue", spec.DeadLetterQueue}, {"parked_queue", spec.ParkedQueue},
	} {
		if otherTopic := spec.ForeignFailureQueue(queue.name); otherTopic != "" {
			diags.AddAttributeWarning(path.Root(queue.attribute), "The queue looks like another topic's",
				fmt.Sprintf("Topic %q sends failed messages to %q, which is named like a queue of topic %q. "+
					"If this is intended, set acknowledge_warnings = [%q]. "+
					"A dead-letter queue must then also name this topic's queue as its source_queue.", spec.Topic, queue.name,
					otherTopic, tfutil.WarningForeignFailureQueue))
		}
	}
}

// apply creates or updates the topic. It reports whether the caller must save the parameter plan as the new state.
func (r *topicResource) apply(
	ctx context.Context, w queueWrite, state, plan *topicModel, diags *diag.Diagnostics,
) (save bool) {
	loc, err := r.rt.beginWrite(ctx, &plan.queueModel)
	r.rt.addFailure(diags, "Could not apply the topic", err)
	if err != nil {
		return false
	}
	defaults := r.rt.setDefaults(ctx, loc, plan, state, types.String.IsUnknown)
	spec, known := plan.spec(ctx, loc, diags)
	if !known {
		return false
	}
	if defaults.refuseSurprises(ctx, spec, diags); diags.HasError() {
		return false
	}
	attributes := setManifest(plan, spec, diags)
	if attributes == nil {
		return false
	}
	w.loc, w.plan, w.noun, w.resourceType = loc, &plan.queueModel, "topic", topicTypeName
	w.queue = plan.setComputed(ctx, loc.address(spec.WorkQueueName()), attributes)
	if state != nil {
		w.oldParkedQueue = state.appliedSpec(ctx, loc).ParkedQueue
	}
	plan.ID = types.StringValue(plan.importID())
	if plan.QueueName.IsUnknown() {
		plan.QueueName = plan.workQueue()
	}
	err = r.rt.awaitFailureQueues(ctx, w, spec)
	r.rt.addFailure(diags, "Could not apply the topic", err)
	return err == nil && r.rt.writeQueue(ctx, w, diags)
}

func (r *topicResource) Create(ctx context.Context, req resource.CreateRequest, resp *resource.CreateResponse) {
	defer topicForm.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	var plan topicModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	if !resp.Diagnostics.HasError() && r.apply(ctx, queueWrite{}, nil, &plan, &resp.Diagnostics) {
		resp.Diagnostics.Append(resp.State.Set(ctx, &plan)...)
	}
}

func (r *topicResource) Read(ctx context.Context, req resource.ReadRequest, resp *resource.ReadResponse) {
	defer topicForm.SetIdentity(ctx, &req.State, resp.Identity, &resp.Diagnostics)
	var state topicModel
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, &state)...)
	if resp.Diagnostics.HasError() {
		return
	}
	isImport := state.Attributes.IsNull()
	live, loc, ok := r.rt.read(ctx, &state.queueModel, state.workQueue().ValueString(), topology.RoleWork, resp)
	if !ok {
		return
	}
	if isImport {
		state.importAttributes(live.Attributes)
		state.importTags(r.rt, live.Tags)
		notePolicyImported(ctx, !state.AccessPolicy.IsNull(), resp)
		r.importParkedQueue(ctx, loc, &state)
		r.importDeadLetterKey(ctx, loc, &state)
		if spec, known := state.spec(ctx, loc, &resp.Diagnostics); known && spec.Validate() == nil {
			setManifest(&state, spec, &resp.Diagnostics)
		}
	}
	state.ID, state.QueueName = types.StringValue(state.importID()), state.workQueue()
	policy := refreshedPolicy(ctx, req, sqstopology.SettingsOf(live.Attributes, topology.RoleWork).Policy)
	tfutil.SaveRefresh(ctx, &state, r.drift(ctx, &state, loc, policy), resp)
}

// importParkedQueue sets an imported topic's parked queue, if one has the convention's name.
func (r *topicResource) importParkedQueue(ctx context.Context, loc location, state *topicModel) {
	parked := state.identityOf(state.Name).ParkedQueueName()
	if parked == "" {
		return
	}
	if _, err := loc.client.Attributes(ctx, loc.address(parked)); err == nil {
		state.ParkedQueue = types.StringValue(parked)
	}
}

// importDeadLetterKey sets the KMS key of an imported custom topic's dead-letter queue.
func (r *topicResource) importDeadLetterKey(ctx context.Context, loc location, state *topicModel) {
	if !state.isCustom() || state.DeadLetterQueue.IsNull() {
		return
	}
	if live, err := loc.client.Attributes(ctx, loc.address(state.DeadLetterQueue.ValueString())); err == nil {
		state.DeadLetterKMSKey = tfutil.OptionalText(live.Attributes[sqstopology.AttrKMSKey])
	}
}

func (r *topicResource) Update(ctx context.Context, req resource.UpdateRequest, resp *resource.UpdateResponse) {
	defer topicForm.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	if tfutil.ApplyPause(req, resp) {
		return
	}
	var plan, state topicModel
	resp.Diagnostics.Append(req.Plan.Get(ctx, &plan)...)
	resp.Diagnostics.Append(tfutil.Applied(ctx, req.State, req.Private).Get(ctx, &state)...)
	w := queueWrite{state: &state.queueModel, private: req.Private}
	resp.Diagnostics.Append(req.Config.GetAttribute(ctx, path.Root("policy"), &w.configuredPolicy)...)
	if !resp.Diagnostics.HasError() && r.apply(ctx, w, &state, &plan, &resp.Diagnostics) {
		tfutil.SaveUpdate(ctx, &plan, resp)
	}
}

func (r *topicResource) Delete(ctx context.Context, req resource.DeleteRequest, resp *resource.DeleteResponse) {
	var state topicModel
	resp.Diagnostics.Append(req.State.Get(ctx, &state)...)
	r.delete(ctx, &state.queueModel, req, resp)
}

func (r *topicResource) ImportState(ctx context.Context, req resource.ImportStateRequest, resp *resource.ImportStateResponse) {
	defer topicForm.SetIdentity(ctx, &resp.State, resp.Identity, &resp.Diagnostics)
	id, err := r.rt.resolveImport(ctx, topicForm.ImportText(ctx, req, &resp.Diagnostics), topology.RoleWork)
	tfutil.AddError(&resp.Diagnostics, "Invalid import id", err)
	if err == nil {
		resp.Diagnostics.Append(resp.State.Set(ctx, r.importedState(id))...)
	}
}

// importedState is the state of an import before its first refresh.
func (r *topicResource) importedState(q importedQueue) *topicModel {
	m := &topicModel{
		queueModel: q.model(), Name: types.StringValue(q.Topic), Retry: types.ObjectNull(tfutil.RetryTypes),
		AllowMessageLoss: types.BoolValue(false),
	}
	m.ID = types.StringValue(m.importID())
	return m
}
