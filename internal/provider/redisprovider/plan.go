package redisprovider

import (
	"context"
	"fmt"

	"github.com/hashicorp/terraform-plugin-framework/diag"
	"github.com/hashicorp/terraform-plugin-framework/path"
	"github.com/hashicorp/terraform-plugin-framework/resource"
	"github.com/hashicorp/terraform-plugin-framework/types"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// PlanUpdate plans every edit as an update: a replacement would delete the old stream before it creates the new one.
func (rt *runtime) PlanUpdate(ctx context.Context, u lifecycle.Update[model], resp *resource.ModifyPlanResponse) {
	state, plan := u.State, u.Plan
	diags, before, c := &resp.Diagnostics, state.shared(), rt.changeOf(ctx, u.Edit)
	c.planRetired()
	had := state.wanted().RedisQueue
	lifecycle.NotePrior(ctx, u.Private, had, diags)
	moves := !c.model.Stream.Equal(before.Stream)
	if (!moves || c.AcceptLoss) && !tfutil.WasImported(ctx, u.Private) { // a retired stream has advice of its own
		tfutil.WarnOfRedeploy(ctx, u.Private, redistopology.Broker, state.manifest(), plan.manifest(), diags)
		warnOfLease(state.manifest(), plan.manifest(), diags)
	}
	if !moves && !rt.AsksLive(true) {
		return
	}
	var drift, found diag.Diagnostics
	if !moves {
		lifecycle.WarnOfDrift(c.model.Name.ValueString(), mirror(tfutil.MapOf(ctx, before.StreamSettings)).drift(had), &drift)
	}
	u.Check(&found)
	if found.HasError() && u.OnlyRepairs(ctx, "stream_settings", before.StreamSettings) {
		// Terraform makes this plan before a destroy too, so drift that an apply cannot repair must not fail it.
		c.model.StreamSettings = before.StreamSettings
		for _, d := range found.Errors() {
			diags.AddWarning(d.Summary(), d.Detail())
		}
		return
	}
	diags.Append(append(drift, found...)...)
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

// Compute implements [lifecycle.Driver].
func (*runtime) Compute(ctx context.Context, e edit, known bool, diags *diag.Diagnostics) {
	m := e.Plan.shared()
	e.Plan.resolve(e.State.shared())
	if known && !m.Convention.IsUnknown() {
		e.Plan.complete(ctx, diags)
	}
	m.setRetired(nil)
	if m.StreamSettings = types.MapUnknown(types.StringType); !m.Stream.IsUnknown() {
		m.StreamSettings = tfutil.StringMap(wantedMirror(e.Plan.wanted().RedisQueue))
	}
}

// Check implements [lifecycle.Driver].
func (rt *runtime) Check(ctx context.Context, conn *redisapi.Conn, e edit, diags, found *diag.Diagnostics) error {
	c := rt.changeOf(ctx, e)
	err := rt.check(ctx, conn, c, found)
	if err == nil && c.To != nil {
		err = c.audit(ctx, conn, diags)
	}
	if err == nil {
		err = c.warnOfRetired(ctx, conn, diags)
	}
	if err == nil && !c.planned && c.FailureQueue {
		rt.warnOfTopic(ctx, conn, c, diags)
	}
	return err
}

// Claim implements [lifecycle.Driver].
func (rt *runtime) Claim(ctx context.Context, e edit, diags *diag.Diagnostics) {
	c := rt.changeOf(ctx, e)
	for _, c := range c.steps() {
		if c.Deletes() && (!c.planned || !c.model.Stream.IsUnknown() && c.wanted.Stream != c.From.Stream) {
			rt.Claims.Add(groupKey(c.From.Stream, c.From.Group), tfutil.Destroys)
			if !c.From.Existing {
				rt.ClaimDelete(c.From.Stream, diags)
			}
		}
	}
	if e.Destroys {
		rt.ClaimShift(ownedKey(*c.From), tfutil.Destroys, diags)
	} else if c.From != nil && c.To != nil && ownedKey(*c.From) != ownedKey(*c.To) {
		rt.ClaimShift(ownedKey(*c.From), tfutil.Leaves, diags)
		rt.ClaimShift(ownedKey(*c.To), tfutil.Creates, diags)
	}
	rt.claimRetired(c, diags)
	rt.ClaimUse(c.wanted.failureQueues, diags)
	if c.To != nil {
		rt.ClaimOwn(ownedKey(*c.To), "group", c.From == nil, diags)
	}
}

// warnOfTopic warns of a dead-letter or parked queue that is destroyed while its topic's group is outside this state.
func (rt *runtime) warnOfTopic(ctx context.Context, conn *redisapi.Conn, c change, diags *diag.Diagnostics) {
	topic := c.wanted.topic
	key, _ := conn.Inspect(ctx, topic.Key()) // a user who may not read the topic gets no warning
	if _, found := key.Group(topic.DefaultGroup()); found {
		rt.WarnOfUser(ctx, c.From.Stream, topic.Topic, groupKey(key.Name, topic.DefaultGroup()), diags)
	}
}
