package redis

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/streams"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/redis/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	redistopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/redis"
)

func (r *queueResource) ModifyPlan(ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse) {
	diags := &resp.Diagnostics
	state := r.newModel()
	exists := !req.State.Raw.IsNull()
	if exists {
		state = r.load(ctx, req.State.Get, diags)
	}
	if req.Plan.Raw.IsNull() {
		r.checkPlan(ctx, deletionOf(state), diags, diags)
		return
	}
	plan, before := r.load(ctx, req.Config.Get, diags), state.shared()
	if diags.HasError() {
		return
	}
	c := r.compute(ctx, plan, before, req.Config.Raw.IsFullyKnown(), diags)
	if diags.HasError() {
		return
	}
	tfutil.PassToDelete(ctx, resp.Private, c.model.DeleteNonEmpty, diags)
	if exists {
		r.planUpdate(ctx, req, resp, plan, state)
	} else {
		c.From = streams.Replaced(ctx, r.rt.Run, req.Private, c.To, ownedKey)
		c.Replace = c.From != nil
		r.checkPlan(ctx, c, diags, diags)
	}
	diags.Append(resp.Plan.Set(ctx, plan)...)
}

// planUpdate plans every edit as an update: a replacement would delete the old stream before it creates the new one.
func (r *queueResource) planUpdate(
	ctx context.Context, req resource.ModifyPlanRequest, resp *resource.ModifyPlanResponse, plan, state model,
) {
	diags, before, c := &resp.Diagnostics, state.shared(), updateOf(state, plan)
	c.planRetired()
	had := state.wanted().RedisQueue
	streams.NotePrior(ctx, resp.Private, had, diags)
	moves := !c.model.Stream.Equal(before.Stream)
	if (!moves || c.AcceptLoss) && !tfutil.WasImported(ctx, req.Private) { // a retired stream has advice of its own
		tfutil.WarnOfRedeploy(ctx, req.Private, redistopology.Broker, state.manifest(), plan.manifest(), diags)
		warnOfLease(state.manifest(), plan.manifest(), diags)
	}
	if !moves && !r.rt.AsksLive(true) {
		return
	}
	var drift, found diag.Diagnostics
	if !moves {
		c.model.WarnOfDrift(mirror(tfutil.MapOf(ctx, before.StreamSettings)).drift(had), &drift)
	}
	r.checkPlan(ctx, c, diags, &found)
	if found.HasError() && unedited(ctx, req, plan, before) {
		// Terraform makes this plan before a destroy too, so drift that an apply cannot repair must not fail it.
		c.model.StreamSettings = before.StreamSettings
		for _, d := range found.Errors() {
			diags.AddWarning(d.Summary(), d.Detail())
		}
		return
	}
	diags.Append(append(drift, found...)...)
}

// unedited reports whether a plan differs from the state only in the drift that it repairs.
func unedited(ctx context.Context, req resource.ModifyPlanRequest, plan model, before *queueModel) bool {
	same := req.Plan
	diags := same.Set(ctx, plan)
	diags.Append(same.SetAttribute(ctx, path.Root("stream_settings"), before.StreamSettings)...)
	return !diags.HasError() && same.Raw.Equal(req.State.Raw)
}

// warnOfLease warns of a changed lease, which consumers of earlier releases apply to every consumer's messages.
func warnOfLease(state, plan types.String, diags *diag.Diagnostics) {
	brokers := topology.Brokers{redistopology.Broker}
	before, beforeErr := brokers.Decode([]byte(state.ValueString()))
	after, afterErr := brokers.Decode([]byte(plan.ValueString()))
	if beforeErr != nil || afterErr != nil || before.WorkQueue.Redis.Lease == after.WorkQueue.Redis.Lease {
		return
	}
	diags.AddAttributeWarning(path.Root("lease"), fmt.Sprintf("The lease of topic %q changes", after.Topic),
		"Consumers with different leases can run side by side if XINFO CONSUMERS shows names that end in a dash and a "+
			"number. Other consumers have an earlier library, and can claim a message that is still being handled, "+
			"so that it runs twice at once. Upgrade them first, or stop them before you start the new ones.")
}

// compute turns a configuration into a plan.
func (r *queueResource) compute(ctx context.Context, plan model, before *queueModel, known bool, diags *diag.Diagnostics) change {
	m := plan.shared()
	m.SetDefaults(r.rt.Run.Run, before.Model)
	plan.resolve(before)
	if known && !m.Convention.IsUnknown() {
		plan.complete(ctx, diags)
	}
	m.setRetired(nil)
	c := changeTo(plan)
	if m.StreamSettings = types.MapUnknown(types.StringType); !m.Stream.IsUnknown() {
		m.StreamSettings = tfutil.StringMap(wantedMirror(c.wanted.RedisQueue))
	}
	return c
}

// checkPlan compares a planned change with the rest of the plan and with the server. found gets what the server has
// against the change.
func (r *queueResource) checkPlan(ctx context.Context, c change, diags, found *diag.Diagnostics) {
	if !r.rt.AsksLive(false) {
		return
	}
	if r.rt.claim(c, diags); diags.HasError() || r.rt.Unknown {
		return
	}
	conn, err := r.rt.connect(ctx)
	if err == nil {
		err = r.check(ctx, conn, c, found)
	} else if _, invalid := r.rt.settings.Read(); invalid != nil {
		tfutil.AddError(diags, "Invalid Redis configuration", invalid)
		return
	}
	if err == nil && c.To != nil {
		err = c.audit(ctx, conn, diags)
	}
	if err == nil {
		err = c.warnOfRetired(ctx, conn, diags)
	}
	if err != nil {
		warnUnchecked(diags, err)
		return
	}
	if !c.planned && c.FailureQueue {
		r.rt.warnOfTopic(ctx, conn, c, diags)
	}
}

// claim compares a change with those that were planned before it. Of two that conflict, the second finds out.
func (rt *runtime) claim(c change, diags *diag.Diagnostics) {
	for _, c := range c.steps() {
		if c.Deletes() && (!c.planned || !c.model.Stream.IsUnknown() && c.wanted.Stream != c.From.Stream) {
			rt.Claims.Add(groupKey(c.From.Stream, c.From.Group), tfutil.Destroys)
			if !c.From.Existing {
				rt.ClaimDelete(c.From.Stream, diags)
			}
		}
	}
	rt.claimRetired(c, diags)
	rt.ClaimUse(c.wanted.failureQueues, diags)
	if c.To != nil {
		rt.ClaimOwn(ownedKey(*c.To), "group", c.From == nil, diags)
	}
}

// warnOfTopic warns of a dead-letter or parked queue that is destroyed while its topic's group is outside this state.
func (rt *runtime) warnOfTopic(ctx context.Context, conn *api.Conn, c change, diags *diag.Diagnostics) {
	topic := c.wanted.topic
	key, _ := conn.Inspect(ctx, topic.Key()) // a user who may not read the topic gets no warning
	if _, found := key.Group(topic.DefaultGroup()); found {
		rt.WarnOfUser(ctx, c.From.Stream, topic.Topic, groupKey(key.Name, topic.DefaultGroup()), diags)
	}
}

func warnUnchecked(diags *diag.Diagnostics, err error) {
	diags.AddWarning("The plan was not checked against Redis", tfutil.Sentence(err)+" Apply still refuses to take over a stream or to lose messages.")
}
