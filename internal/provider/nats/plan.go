package nats

import (
	"cmp"
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/admin"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/streams"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

func (r *queueResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	diags := &resp.Diagnostics
	state := r.newModel()
	exists := !req.State.Raw.IsNull()
	if exists {
		state = r.load(ctx, req.State.Get, diags)
	}
	before := state.shared()
	if req.Plan.Raw.IsNull() {
		c := change{
			Change: admin.Change{From: before.stored(ctx), AcceptLoss: before.DeleteNonEmpty.ValueBool()},
			model:  before,
		}
		c.wanted.topic = state.wanted(ctx, diags).topic
		r.checkPlan(ctx, c, diags)
		return
	}
	plan := r.load(ctx, req.Config.Get, diags)
	if diags.HasError() {
		return
	}
	plan.shared().domain = r.rt.domainOr(state.manifest())
	c := r.compute(ctx, plan, before, req.Config.Raw.IsFullyKnown(), diags)
	if diags.HasError() {
		return
	}
	diags.Append(resp.Plan.Set(ctx, plan)...)
	tfutil.PassToDelete(ctx, resp.Private, c.model.DeleteNonEmpty, diags)
	if !exists {
		c.From = streams.Replaced(ctx, r.rt.Run, req.Private, c.To, ownedKey)
		c.Replace = c.From != nil
		r.checkPlan(ctx, c, diags)
		return
	}
	c.From, c.unchanged = before.stored(ctx), resp.Plan.Raw.Equal(req.State.Raw)
	streams.NotePrior(ctx, resp.Private, topology.JetStreamQueue{Stream: c.From.Stream, Consumer: c.From.Consumer, Existing: c.From.Existing}, diags)
	resp.RequiresReplace = c.forcesReplacement()
	c.explainDrift(state.wanted(ctx, &diag.Diagnostics{}), diags)
	tfutil.WarnOfRedeploy(ctx, req.Private, natstopology.Broker, state.manifest(), plan.manifest(), diags)
	switch obstacle := c.Obstacle(); {
	case len(resp.RequiresReplace) > 0:
	case obstacle != "": // this needs no server
		streams.RefuseConflicts(c.stream(), []string{obstacle}, diags)
	case r.rt.AsksLive(true):
		r.checkPlan(ctx, c, diags)
	}
}

// compute turns a configuration into a plan.
func (r *queueResource) compute(ctx context.Context, plan model, before *queueModel, known bool, diags *diag.Diagnostics) change {
	m := plan.shared()
	m.SetDefaults(r.rt.Run.Run, before.Model)
	plan.resolve()
	plan.complete(ctx, known && !m.Convention.IsUnknown() && (!m.domain.IsUnknown() || r.role != topology.RoleWork),
		diags)
	c := r.changeTo(ctx, plan, diags)
	m.StreamSettings, m.ConsumerSettings = types.MapUnknown(types.StringType), types.MapUnknown(types.StringType)
	if w := c.wanted; w.known {
		m.StreamSettings, m.ConsumerSettings = tfutil.StringMap(w.StreamSettings), tfutil.StringMap(w.ConsumerSettings)
		if !diags.HasError() { // complete validates nothing while any attribute is unknown
			tfutil.AddError(diags, "Invalid "+r.noun, cmp.Or(natstopology.ValidateName("stream", w.Stream), natstopology.ValidateName("consumer", w.Consumer)))
		}
	}
	if c.wanted.Existing {
		m.StreamSettings = types.MapNull(types.StringType)
	}
	return c
}

// forcesReplacement lists the attributes that no update can change, if delete_non_empty allows a replacement. Otherwise
// the check refuses the update. An unknown value may turn out to be such a change.
func (c change) forcesReplacement() (paths path.Paths) {
	switch {
	case !c.AcceptLoss || c.To != nil && c.Obstacle() == "":
		return nil
	case !c.model.Stream.Equal(types.StringValue(c.From.Stream)):
		return path.Paths{path.Root("stream")}
	case c.wanted.Existing:
		return nil
	case c.From.Existing: // the check refuses to take over the stream
		return nil
	case c.model.Storage.IsUnknown():
		return path.Paths{path.Root("storage")}
	}
	for _, d := range natstopology.Stream.Diff(c.wanted.StreamSettings, c.From.StreamSettings) {
		if natstopology.Stream.Fixed(d.Key) {
			paths = append(paths, path.Root("stream_settings").AtMapKey(d.Key))
		}
	}
	return paths
}

// explainDrift gives the consequence of each setting that changed on the server and not in the configuration.
func (c change) explainDrift(applied wanted, diags *diag.Diagnostics) {
	if c.To == nil || c.To.Stream != c.From.Stream {
		return
	}
	var lines []string
	explain := func(what string, object natstopology.Object, was, want, live topology.JetStreamSettings) {
		for _, d := range object.Diff(want, live) {
			if was[d.Key] == want[d.Key] {
				lines = append(lines, "  "+what+" "+d.String())
			}
		}
	}
	if !c.To.Existing && !c.From.Existing {
		explain("stream", natstopology.Stream, applied.StreamSettings, c.To.StreamSettings, c.From.StreamSettings)
	}
	if len(c.From.ConsumerSettings) == 0 {
		lines = append(lines, fmt.Sprintf("  consumer %q is missing: No message is delivered, and retry counts start again.", c.From.Consumer))
	} else {
		explain("consumer", natstopology.Consumer, applied.ConsumerSettings, c.To.ConsumerSettings, c.From.ConsumerSettings)
	}
	c.model.WarnOfDrift(lines, diags)
}

// checkPlan compares a planned change with the rest of the plan and with the server.
func (r *queueResource) checkPlan(ctx context.Context, c change, diags *diag.Diagnostics) {
	if !r.rt.AsksLive(false) {
		return
	}
	if r.rt.claim(c, diags); diags.HasError() || r.rt.Unknown {
		return
	}
	conn, err := r.rt.connect(ctx)
	if err == nil {
		err = r.check(ctx, conn, c, diags)
	} else if _, invalid := r.rt.settings.Read(); invalid != nil {
		tfutil.AddError(diags, "Invalid NATS configuration", invalid)
		return
	}
	if err != nil {
		warnUnchecked(diags, err)
		return
	}
	r.rt.checkFailureQueues(ctx, conn, c, diags)
}

func warnUnchecked(diags *diag.Diagnostics, err error) {
	diags.AddWarning("The plan was not checked against NATS", tfutil.Sentence(err)+" Apply still refuses to take over a stream or to lose messages.")
}
