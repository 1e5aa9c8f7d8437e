package natsprovider

import (
	"cmp"
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
)

// PlanUpdate implements [lifecycle.Driver].
func (rt *runtime) PlanUpdate(ctx context.Context, u lifecycle.Update[model], resp *resource.ModifyPlanResponse) {
	c, diags := rt.changeOf(ctx, u.Edit), &resp.Diagnostics
	prior := topology.JetStreamQueue{Stream: c.From.Stream, Consumer: c.From.Consumer, Existing: c.From.Existing}
	lifecycle.NotePrior(ctx, u.Private, prior, diags)
	for _, attribute := range c.replacementPaths() {
		rt.Replace(resp, attribute)
	}
	before := tfutil.Deployment{Manifest: u.State.manifest(), SetLive: func(m *topology.Manifest) {
		m.WorkQueue.JetStream.StreamSettings = c.From.StreamSettings
	}}
	tfutil.WarnOfRedeploy(ctx, u.Private, natstopology.Broker, before, tfutil.Deployment{Manifest: u.Plan.manifest()},
		diags)
	switch obstacle := c.Obstacle(); {
	case len(resp.RequiresReplace) > 0:
		rt.warnOfReplacement(ctx, c, diags)
	case obstacle != "":
		// No update can make this change, so refuse it without querying the server.
		rt.RefuseConflicts(c.stream(), []string{obstacle}, diags)
	case rt.MayQueryBroker(true):
		u.Check(diags, false)
	}
	rt.explainDrift(c, u.State.desiredState(ctx, &diag.Diagnostics{}), diags)
}

// warnOfReplacement names the messages that a replacement deletes. Its second plan checks everything, but Terraform
// shows only the errors of that plan.
func (rt *runtime) warnOfReplacement(ctx context.Context, c change, diags *diag.Diagnostics) {
	if !rt.MayQueryBroker(true) || rt.ConfigUnknown {
		return
	}
	conn, err := rt.Connect(ctx)
	if err != nil {
		return
	}

	c.To = nil
	if report, err := natsadmin.Check(ctx, conn, c.Change, &natsadmin.Budget{}); err == nil {
		rt.ReportLosses(c.stream(), report.Consequences, c.AcceptLoss, true, diags)
	}
}

// Compute implements [lifecycle.Driver].
func (rt *runtime) Compute(ctx context.Context, e edit, known bool, diags *diag.Diagnostics) {
	m, noun := e.Plan.shared(), "topic"
	if m.Role != topology.RoleWork {
		noun = m.Role.Text()
	}
	m.domain = rt.jetStreamDomain(e.State.manifest())
	e.Plan.applyDefaults()
	planReplicas(ctx, e)
	known = known && !m.Convention.IsUnknown() && (!m.domain.IsUnknown() || m.Role != topology.RoleWork)
	e.Plan.validateAndSetOutputs(ctx, known, diags)
	w := plannedState(ctx, e, diags)
	m.StreamSettings, m.ConsumerSettings = types.MapUnknown(types.StringType), types.MapUnknown(types.StringType)
	if w.isKnown {
		m.StreamSettings, m.ConsumerSettings = tfutil.StringMap(w.StreamSettings), tfutil.StringMap(w.ConsumerSettings)
		if m.choosesReplicas {
			m.setReplicasSetting(types.StringUnknown())
		}
		// Validate the names here too, because validateAndSetOutputs checks nothing while any attribute is unknown.
		if !diags.HasError() {
			tfutil.AddError(diags, "Invalid "+noun,
				cmp.Or(natstopology.ValidateName("stream", w.Stream), natstopology.ValidateName("consumer", w.Consumer)))
		}
	}
	if w.Existing {
		m.StreamSettings = types.MapNull(types.StringType)
	}
}

// replacementPaths lists the attributes that force a replacement, because they change in a way that an update cannot
// apply. Without delete_non_empty it returns nil, and the plan refuses such a change.
func (c change) replacementPaths() (paths path.Paths) {
	switch {
	case !c.AcceptLoss || c.To != nil && c.Obstacle() == "":
		return nil
	case c.To == nil && (c.model.Storage.IsUnknown() || !c.model.Stream.Equal(types.StringValue(c.From.Stream))):
		return nil
	case !c.model.Stream.Equal(types.StringValue(c.From.Stream)):
		return path.Paths{path.Root("stream")}
	case c.desired.Existing:
		return nil
	case c.From.Existing: // the check refuses to take over the stream
		return nil
	}
	for _, d := range natstopology.Stream.Diff(c.desired.StreamSettings, c.From.StreamSettings) {
		if natstopology.Stream.IsImmutable(d.Key) {
			paths = append(paths, path.Root("stream_settings").AtMapKey(d.Key))
		}
	}
	return paths
}

// Check implements [lifecycle.Driver].
func (rt *runtime) Check(ctx context.Context, conn *natsapi.Conn, e edit, diags, objections *diag.Diagnostics) error {
	c := rt.changeOf(ctx, e)
	return rt.withFailover(ctx, conn, func(conn *natsapi.Conn) error {
		if err := rt.check(ctx, conn, c, objections); err != nil {
			return err
		}
		rt.checkFailureQueues(ctx, conn, c, e.Asker, diags)
		if c.To == nil {
			return nil
		}
		return rt.reportHazards(ctx, conn, c, e.Asker, diags)
	})
}
