package redis

import (
	"context"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/provider/streams"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/redis/api"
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
		r.checkPlan(ctx, deletionOf(state), diags)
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
	diags.Append(resp.Plan.Set(ctx, plan)...)
	tfutil.PassToDelete(ctx, resp.Private, c.model.DeleteNonEmpty, diags)
	if !exists {
		c.From = streams.Replaced(ctx, r.rt.Run, req.Private, c.To, ownedKey)
		c.Replace = c.From != nil
		r.checkPlan(ctx, c, diags)
		return
	}
	c.From = new(state.wanted().RedisQueue)
	streams.NotePrior(ctx, resp.Private, c.From, diags)
	tfutil.WarnOfRedeploy(ctx, req.Private, redistopology.Broker, state.manifest(), plan.manifest(), diags)
	if !c.model.Stream.Equal(before.Stream) {
		resp.RequiresReplace = path.Paths{path.Root("stream")}
		return
	}
	c.model.WarnOfDrift(mirror(tfutil.MapOf(ctx, before.StreamSettings)).drift(*c.From), diags)
	if r.rt.AsksLive(true) {
		r.checkPlan(ctx, c, diags)
	}
}

// compute turns a configuration into a plan.
func (r *queueResource) compute(ctx context.Context, plan model, before *queueModel, known bool, diags *diag.Diagnostics) change {
	m := plan.shared()
	m.SetDefaults(r.rt.Run.Run, before.Model)
	plan.resolve(before)
	if known && !m.Convention.IsUnknown() {
		plan.complete(ctx, diags)
	}
	c := changeTo(plan)
	if m.StreamSettings = types.MapUnknown(types.StringType); !m.Stream.IsUnknown() {
		m.StreamSettings = tfutil.StringMap(wantedMirror(c.wanted.RedisQueue))
	}
	return c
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
		tfutil.AddError(diags, "Invalid Redis configuration", invalid)
		return
	}
	if err == nil && c.To != nil {
		err = c.audit(ctx, conn, diags)
	}
	if err != nil {
		warnUnchecked(diags, err)
		return
	}
	r.rt.WarnOfMissing(ctx, c.wanted.failureQueues, c.failureQueueCheck(ctx, conn), diags)
	if !c.planned && c.FailureQueue {
		r.rt.warnOfTopic(ctx, conn, c, diags)
	}
}

// claim compares a change with those that were planned before it. Of two that conflict, the second finds out.
func (rt *runtime) claim(c change, diags *diag.Diagnostics) {
	if c.Deletes() && (!c.planned || !c.model.Stream.IsUnknown() && c.wanted.Stream != c.From.Stream) {
		rt.Claims.Add(groupKey(c.From.Stream, c.From.Group), tfutil.Destroys)
		if !c.From.Existing {
			rt.ClaimDelete(c.From.Stream, diags)
		}
	}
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
