package redisprovider

import (
	"context"
	"fmt"
	"slices"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// ruleSharedGroup is a warning that only a plan gives.
const ruleSharedGroup = "redis-shared-group"

// reportHazards reports the hazards that remain after a planned change.
func (rt *runtime) reportHazards(ctx context.Context, conn *redisapi.Conn, c change, diags *diag.Diagnostics) error {
	if !c.FailureQueue && c.desired.topic.Convention == topology.Shove {
		c.model.WarnOfChoice(ctx, sharedGroupHazard(c.To.Group), diags)
	}

	findings, err := rt.serverFindings.Read(conn.Address, func() ([]topology.Finding, error) {
		findings, _, err := redisadmin.AuditServers(ctx, conn)
		return findings, err
	})
	if err != nil {
		return err
	}

	rt.ReportHazards(redistopology.HazardsOf(findings), tfutil.StringsOf(ctx, c.model.AcknowledgeWarnings), diags)

	c.asker.ReportHazards(ctx,
		func(context.Context) ([]topology.Finding, bool) { return rt.failureQueueHazards(c), false })
	return rt.reportQueueHazards(ctx, conn, c)
}

// reportQueueHazards judges the resource's stream and group, as the apply leaves them.
func (rt *runtime) reportQueueHazards(ctx context.Context, conn *redisapi.Conn, c change) error {
	isNew := c.From == nil || c.Replace
	if isNew && !c.To.Existing {
		return nil
	}

	key, err := rt.inspect(ctx, conn, c.To.Stream)
	if err != nil {
		return err
	}
	if isNew {
		key.Groups = nil
	}
	live, err := redisadmin.ReadQueue(ctx, conn, key, *c.To)
	if err != nil {
		return err
	}

	role := c.model.Role
	c.asker.ReportHazards(ctx, func(context.Context) ([]topology.Finding, bool) {
		planned, isFinal := rt.streamAfterApply(c, live)
		return redistopology.LiveQueue{Role: role, Want: *c.To, Live: planned}.Hazards(), isFinal
	})
	return nil
}

// streamAfterApply returns a live stream without the expiry and the groups that other resources remove. isFinal is
// false if it has one of those that a resource may still remove.
func (rt *runtime) streamAfterApply(c change, live redistopology.Stream) (_ redistopology.Stream, isFinal bool) {
	mayHaveOwner := c.To.Existing && !c.ownedStreamBefore()
	if mayHaveOwner && rt.isPlannedElsewhere(c, c.To.Stream, tfutil.Creates|tfutil.Keeps) {
		live.Expiry = 0
	}

	stopsTrimming := func(g redistopology.Group) bool { return live.StopsTrimming(g, c.To.Group) }
	live.Groups = slices.DeleteFunc(slices.Clone(live.Groups), func(g redistopology.Group) bool {
		return stopsTrimming(g) && rt.isPlannedElsewhere(c, groupKey(live.Name, g.Name), tfutil.Destroys)
	})

	mayLoseExpiry := mayHaveOwner && live.Expiry > 0
	return live, !mayLoseExpiry && !slices.ContainsFunc(live.Groups, stopsTrimming)
}

// failureQueueHazards judges a topic's dead-letter and parked queues that no resource of the plan manages.
// [runtime.check] has read them.
func (rt *runtime) failureQueueHazards(c change) (hazards []topology.Finding) {
	for _, name := range c.desired.failureQueues {
		if !rt.isPlannedElsewhere(c, name, tfutil.Creates|tfutil.Keeps) {
			live := redistopology.Stream{Name: name, Expiry: rt.seenKeys.Get(name).Expiry}
			hazards = append(hazards, redistopology.HazardsOf(redistopology.AuditStream(live, ""))...)
		}
	}
	return hazards
}

// unusableHazards converts the reasons for which a plan cannot repair a queue.
func unusableHazards(objections diag.Diagnostics) (hazards []topology.Finding) {
	for _, d := range objections.Errors() {
		hazard := topology.Finding{Rule: redistopology.RuleUnusable, Title: d.Summary(), Effect: d.Detail()}
		hazards = append(hazards, hazard)
	}
	return hazards
}

func sharedGroupHazard(group string) topology.Finding {
	return topology.Finding{
		Rule:  ruleSharedGroup,
		Title: fmt.Sprintf("Group %q must not be shared with shove", group),
		Effect: fmt.Sprintf("Consumers that use shove must not share group %q with redeliver's, because they claim waiting "+
			"retries early and do not see their counts.", group),
		Fix: "Stop all shove consumers of the group before you start redeliver's. Check that shove's sorted sets " +
			"TOPIC-hold-*:pending are empty, because only shove delivers those retries.",
	}
}
