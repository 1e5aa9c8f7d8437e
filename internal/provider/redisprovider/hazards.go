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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/drift"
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

	ofQueue, err := rt.queueHazards(ctx, conn, c)
	hazards := slices.Concat(redistopology.HazardsOf(findings), ofQueue, rt.failureQueueHazards(ctx, c))
	rt.ReportHazards(hazards, tfutil.StringsOf(ctx, c.model.AcknowledgeWarnings), diags)
	return err
}

// queueHazards judges the resource's stream and group, as the apply leaves them.
func (rt *runtime) queueHazards(ctx context.Context, conn *redisapi.Conn, c change) ([]drift.Hazard, error) {
	isNew := c.From == nil || c.Replace
	if isNew && !c.To.Existing {
		return nil, nil
	}

	key, err := rt.inspect(ctx, conn, c.To.Stream)
	if err != nil {
		return nil, err
	}
	if isNew {
		key.Groups = nil
	}
	if key.Expiry > 0 && c.To.Existing && rt.awaitStream(ctx, c) {
		key.Expiry = 0 // the stream's resource removes it
	}

	live, err := redisadmin.ReadQueue(ctx, conn, key, *c.To)
	if err != nil {
		return nil, err
	}
	live.Groups = slices.DeleteFunc(slices.Clone(live.Groups), func(g redistopology.Group) bool {
		return live.StopsTrimming(g, c.To.Group) &&
			rt.isPlannedElsewhere(ctx, c, groupKey(live.Name, g.Name), tfutil.Destroys)
	})
	return redistopology.LiveQueue{Role: c.model.Role, Want: *c.To, Live: live}.Hazards(), nil
}

// failureQueueHazards judges a topic's dead-letter and parked queues that no resource of the plan manages.
// [runtime.check] has read them.
func (rt *runtime) failureQueueHazards(ctx context.Context, c change) (hazards []drift.Hazard) {
	for _, name := range c.desired.failureQueues {
		live := redistopology.Stream{Name: name, Expiry: rt.seenKeys.Get(name).Expiry}
		findings := redistopology.AuditStream(live, "")
		if len(findings) > 0 && !rt.isPlannedElsewhere(ctx, c, name, tfutil.Creates|tfutil.Keeps) {
			hazards = append(hazards, redistopology.HazardsOf(findings)...)
		}
	}
	return hazards
}

// unusableHazards converts the reasons for which a plan cannot repair a queue.
func unusableHazards(objections diag.Diagnostics) (hazards []drift.Hazard) {
	for _, d := range objections.Errors() {
		hazard := drift.Hazard{Rule: string(redistopology.RuleUnusable), Title: d.Summary(), Effect: d.Detail()}
		hazards = append(hazards, hazard)
	}
	return hazards
}

func sharedGroupHazard(group string) drift.Hazard {
	return drift.Hazard{
		Rule:  ruleSharedGroup,
		Title: fmt.Sprintf("Group %q must not be shared with shove", group),
		Effect: fmt.Sprintf("Consumers that use shove must not share group %q with redeliver's: they claim waiting "+
			"retries early and do not see their counts.", group),
		Fix: "Stop all shove consumers of the group before you start redeliver's. Check that shove's sorted sets " +
			"TOPIC-hold-*:pending are empty, because only shove delivers those retries.",
	}
}
