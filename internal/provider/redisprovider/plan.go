package redisprovider

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// PlanUpdate plans every edit as an update: a replacement would delete the old stream before it creates the new one.
func (rt *runtime) PlanUpdate(ctx context.Context, u lifecycle.Update[model], resp *resource.ModifyPlanResponse) {
	state, plan := u.State, u.Plan
	diags, oldModel, c := &resp.Diagnostics, state.shared(), rt.changeOf(ctx, u.Edit)
	c.planRetired()
	oldQueue := state.desiredState().RedisQueue
	lifecycle.NotePrior(ctx, u.Private, oldQueue, diags)
	changesStream := !c.model.Stream.Equal(oldModel.Stream)
	// Skip these warnings if the old stream is retired, which means that it stays on the server beside the new stream.
	// warnOfRetired reports that case.
	if !changesStream || c.AcceptLoss {
		tfutil.WarnOfRedeploy(ctx, u.Private, redistopology.Broker, tfutil.Deployment{Manifest: state.manifest()},
			tfutil.Deployment{Manifest: plan.manifest(), DeleteNonEmpty: c.AcceptLoss}, diags)
	}
	if !changesStream && !rt.MayQueryBroker(true) {
		return
	}

	var objections diag.Diagnostics
	onlyRepairs := u.OnlyRepairs(ctx, "stream_settings", oldModel.StreamSettings)
	u.Check(&objections, onlyRepairs)

	if !changesStream {
		drift := streamSettings(tfutil.MapOf(ctx, oldModel.StreamSettings)).describeDrift(c.model.Role, oldQueue)
		drift.Warn(c.model.Role, c.model.Name.ValueString(), !objections.HasError() && !diags.HasError(), diags)
	}

	if objections.HasError() && onlyRepairs {
		// The apply cannot repair this drift, so plan no change and turn the errors into hazards. An error would also
		// block a destroy, because Terraform makes a normal plan first.
		c.model.StreamSettings = oldModel.StreamSettings
		rt.ReportHazards(unusableHazards(objections), tfutil.StringsOf(ctx, c.model.AcknowledgeWarnings), diags)
		return
	}
	diags.Append(objections...)
}

// Compute implements [lifecycle.Driver].
func (*runtime) Compute(ctx context.Context, e edit, known bool, diags *diag.Diagnostics) {
	m := e.Plan.shared()
	e.Plan.applyDefaults(e.State.shared())
	if known && !m.Convention.IsUnknown() {
		e.Plan.validateAndSetOutputs(ctx, diags)
	}
	m.setRetired(nil)
	m.StreamSettings = types.MapUnknown(types.StringType)
	if !m.Stream.IsUnknown() {
		m.StreamSettings = tfutil.StringMap(desiredSettings(e.Plan.desiredState().RedisQueue))
	}
}

// Check implements [lifecycle.Driver].
func (rt *runtime) Check(ctx context.Context, conn *redisapi.Conn, e edit, diags, objections *diag.Diagnostics) error {
	c := rt.changeOf(ctx, e)
	err := rt.check(ctx, conn, c, objections)
	if err == nil && c.To != nil {
		err = rt.reportHazards(ctx, conn, c, diags)
	}
	if err == nil {
		err = c.warnOfRetired(ctx, conn, diags)
	}
	if err == nil && !c.hasPlan && c.FailureQueue {
		rt.warnIfStillUsed(ctx, conn, c, diags)
	}
	return err
}
