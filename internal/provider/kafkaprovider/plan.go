package kafkaprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// PlanUpdate plans every edit as an update: a replacement would delete the old Kafka topic first.
func (rt *runtime) PlanUpdate(ctx context.Context, u lifecycle.Update[model], resp *resource.ModifyPlanResponse) {
	c, m, diags := rt.changeOf(ctx, u.Edit), u.Plan.shared(), &resp.Diagnostics
	lifecycle.NotePrior(ctx, u.Private, kafkaadmin.Change{From: c.From, Retired: c.Retired}, diags)
	if !c.isCheckable() || m.DeleteNonEmpty.IsUnknown() {
		m.Retired = types.SetUnknown(types.StringType)
	} else if !c.Deletes() {
		m.Retired = tfutil.OptionalSet(c.RemovedTopics())
	}
	if oldState, ok := u.State.(*topicModel); ok {
		tfutil.WarnOfRedeploy(ctx, u.Private, kafkatopology.Broker, tfutil.Deployment{Manifest: oldState.Manifest},
			tfutil.Deployment{Manifest: u.Plan.(*topicModel).Manifest, DeleteNonEmpty: u.AcceptLoss}, diags)
	}
	live := u.State.shared().TopicSettings
	onlyRepairsDrift := u.OnlyRepairs(ctx, "topic_settings", live)
	if !rt.MayQueryBroker(true) {
		return
	}
	var objections diag.Diagnostics
	u.Check(&objections, onlyRepairsDrift)
	rt.explainDrift(ctx, c, !objections.HasError() && !diags.HasError(), diags)
	if objections.HasError() && onlyRepairsDrift {
		// The apply cannot repair this drift, so plan no change and turn the errors into hazards. An error would also
		// block a destroy, because Terraform makes a normal plan first.
		m.TopicSettings = live
		rt.ReportHazards(refusedRepairs(objections), c.acknowledged(ctx), diags)
		return
	}
	diags.Append(objections...)
}

// Compute implements [lifecycle.Driver].
func (rt *runtime) Compute(ctx context.Context, e edit, known bool, diags *diag.Diagnostics) {
	m := e.Plan.shared()
	_, m.ConsumerGroup = rt.Names(m.Convention, m.ConsumerGroup, m.Convention, e.State.shared().ConsumerGroup)
	m.ID, m.TopicSettings = types.StringUnknown(), types.MapUnknown(settingsType)
	m.Retired = types.SetNull(types.StringType)
	topic, isTopic := e.Plan.(*topicModel)
	keepsPartitions, _ := e.Private.GetKey(ctx, keepsPartitionsKey)
	if len(keepsPartitions) > 0 && m.Partitions.IsNull() && (!isTopic || !topic.Existing.ValueBool()) {
		m.Partitions = e.State.shared().Partitions
	}
	if state, ok := e.State.(*topicModel); ok {
		for _, f := range tfutil.UnusedLadder(topic.Name, topic.Retry, state.HoldQueues, topic.HoldQueues) {
			diags.AddAttributeWarning(path.Root(f.Attribute), f.Title, f.Effect)
		}
	}
	e.Plan.applyDefaults(ctx)
	desired := e.Plan.desiredState(ctx, diags)
	if known && m.namesKnown() && !diags.HasError() {
		e.Plan.validateAndSetOutputs(ctx, diags)
	}
	if desired.isKnown {
		m.TopicSettings = tfutil.NestedMap(plannedSettings(ctx, desired, e.State))
	}
}

// Check implements [lifecycle.Driver].
func (rt *runtime) Check(ctx context.Context, client *kgo.Client, e edit, diags, objections *diag.Diagnostics) error {
	c := rt.changeOf(ctx, e)
	if !c.isCheckable() {
		return nil
	}
	report, err := rt.check(ctx, client, c, diags, objections)
	// Fail the plan on an authorization error, because the apply would fail in the same way.
	if kafkaapi.IsDenied(err) {
		var denial diag.Diagnostics
		tfutil.AddError(&denial, "Could not check the plan against Kafka", err)
		object(objections, keyUnchecked, denial...)
		return nil
	}
	if err == nil && report.ValidationDenied != nil {
		return fmt.Errorf("the change was not validated, because this user may not make it. To apply as "+
			"this user, add the ACL for %w", report.ValidationDenied)
	}
	return err
}
