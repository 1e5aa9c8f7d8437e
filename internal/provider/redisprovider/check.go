package redisprovider

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/hashicorp/terraform-plugin-framework/diag"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/lifecycle"
	"github.com/redeliver/terraform-provider-redeliver/internal/provider/tfutil"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// change describes the create, update or destroy of one resource. The embedded fields From and To are its queue (a
// stream and a group) before and after the change. To is nil in a destroy, and while the queue is not known.
type change struct {
	redisadmin.Change
	lifecycle.ResourceType
	desired desiredState
	// model is the plan, or the state in a destroy.
	model *queueModel
	// refusesUse is true if the user replaces a stream without delete_non_empty.
	refusesUse bool
	// hasPlan is set unless the resource is destroyed.
	hasPlan bool
	// isUnchanged is true if the plan is empty. The refresh has then found the stream and the group.
	isUnchanged bool
	// queuesToRetire are the resource's earlier queues that stay on the server after the change. queuesToDelete are the
	// earlier queues that the change deletes.
	queuesToRetire, queuesToDelete []topology.RedisQueue
}

func (rt *runtime) changeOf(ctx context.Context, e edit) change {
	m, w := e.Plan.shared(), e.Plan.desiredState()
	c := change{ResourceType: e.ResourceType, desired: w, model: m, hasPlan: !e.Destroys, Change: redisadmin.Change{
		Start: w.start, FailureQueue: m.Role != topology.RoleWork, AcceptLoss: e.AcceptLoss, Applying: e.Applying,
	}}
	c.isUnchanged = e.Unchanged
	if !m.Stream.IsUnknown() && !m.Group.IsUnknown() {
		c.To = &w.RedisQueue
	}
	switch {
	case e.Destroys:
		c.From, c.To, c.desired.failureQueues, c.queuesToDelete = c.To, nil, nil, m.retiredQueues()
	case e.Exists:
		c.classifyOldQueues(e.State)
	case !e.Applying:
		c.From = lifecycle.ReplacedQueue(ctx, rt.Run, e.Private, c.To, ownedKey)
		c.Replace = c.From != nil
		c.refusesUse = c.Replace && e.IsSecondPlan && !c.AcceptLoss && !c.From.Existing
	}
	return c
}

// check compares a change with the server and adds the problems to diags. Plan and apply both call it.
func (rt *runtime) check(ctx context.Context, conn *redisapi.Conn, c change, diags *diag.Diagnostics) error {
	for _, step := range c.steps() {
		if err := rt.checkStep(ctx, conn, step, diags); err != nil {
			return err
		}
	}
	for _, name := range c.desired.failureQueues {
		if err := rt.checkFailureQueue(ctx, conn, c, name, diags); err != nil {
			return err
		}
	}
	return nil
}

func (rt *runtime) checkStep(ctx context.Context, conn *redisapi.Conn, c change, diags *diag.Diagnostics) error {
	if c.To == nil && c.hasPlan && !c.Replace {
		return nil
	}

	var report redisadmin.Report
	if !c.isUnchanged || c.Deletes() {
		var err error
		if report, err = redisadmin.Check(ctx, conn, c.Change); err != nil {
			return err
		}
	}

	stream := c.desired.Stream
	if c.From != nil {
		stream = c.From.Stream
	}
	if report.ExistingObject != "" {
		rt.refuseExisting(c, report.ExistingObject, diags)
	}
	switch {
	case !report.NoStream || rt.awaitStream(ctx, c):
	case c.From == nil && c.Origin == nil && !c.Applying:
		rt.WarnOfMissingStore(c.To.Stream, diags)
	default:
		lifecycle.RefuseNoStream(c.To.Stream, diags)
	}
	if report.NothingToDelete && !c.hasPlan {
		diags.AddWarning(fmt.Sprintf("Stream %q is already gone", stream), fmt.Sprintf("Redis at %s has no such stream, so the destroy only "+
			"removes the resource from the state. If the stream should exist, check the server and the database in the URL first.", conn.Address))
	}
	if otherGroups := rt.remainingGroups(ctx, c, stream, report.OtherGroups); len(otherGroups) > 0 {
		report.Conflicts = append(report.Conflicts, fmt.Sprintf("Stream %q has other groups, which would be deleted with it: %s. "+
			"Delete them first, or keep the stream with a removed block.", stream, topology.QuotedList(otherGroups)))
	}
	if conn.Cluster && c.To != nil {
		if err := redistopology.CheckSlots(c.To.Stream, c.desired.failureQueues...); err != nil {
			report.Conflicts = append(report.Conflicts, tfutil.Sentence(err))
		}
	}
	if conn.Replica {
		report.Conflicts = append(report.Conflicts, fmt.Sprintf("Redis at %s is a replica. Set redis.url to the master, "+
			"or to its sentinels (redis+sentinel://).", conn.Address))
	}
	rt.RefuseConflicts(stream, report.Conflicts, diags)
	if len(report.Notes) > 0 {
		diags.AddWarning(fmt.Sprintf("The change affects the group of stream %q", c.To.Stream), strings.Join(report.Notes, "\n"))
	}
	if report.Repeats != "" {
		diags.AddWarning(fmt.Sprintf("Messages of stream %q may be delivered twice", stream), report.Repeats)
	}
	lifecycle.ReportUse(stream, report.ActiveClients, report.LastPublish, c.refusesUse, diags)
	rt.ReportLosses(stream, report.Losses, report.Remedy, c.AcceptLoss, c.hasPlan, diags)
	return nil
}

// refuseExisting adds the error for a stream or group that already exists. The error suggests an id that imports the
// resource as it is configured, even if the stream has no group yet.
func (rt *runtime) refuseExisting(c change, object string, diags *diag.Diagnostics) {
	id, err := c.ParseID(c.model.ID.ValueString())
	if err != nil {
		id = tfutil.ImportID{Segments: []string{c.To.Stream}, Params: map[string]string{}}
	}
	cause := tfutil.ExistsCause
	if !c.FailureQueue && !c.To.Existing {
		id.Params["existing"] = "false"
		cause += " Consumers trim a topic's own stream. If this one belongs to another application, set existing_stream instead."
	}
	c.model.RefuseExisting(c.TypeName, object, cause, id.String(), diags)
}

// isPlannedElsewhere reports whether another resource of the plan has recorded an action, such as a create or a
// destroy, for the object with this key. The parameter claim is the set of actions to look for. The result is false
// during a write, which relies on the server alone. It is true when Terraform plans again during an apply, so that the
// write decides.
func (rt *runtime) isPlannedElsewhere(ctx context.Context, c change, key string, claim tfutil.Claim) bool {
	return !c.Applying && rt.Claims.Await(ctx, func() bool { return rt.Applying.Load() || rt.Claims.Has(key, claim) })
}

// awaitStream reports whether another resource of the same plan creates or repairs the stream that existing_stream
// names. It waits briefly for that resource to be planned.
func (rt *runtime) awaitStream(ctx context.Context, c change) bool {
	ownedBefore := c.From != nil && !c.From.Existing && c.From.Stream == c.To.Stream
	return !ownedBefore && rt.isPlannedElsewhere(ctx, c, c.To.Stream, tfutil.Creates|tfutil.Keeps)
}

// remainingGroups lists the groups that the same plan does not destroy.
func (rt *runtime) remainingGroups(ctx context.Context, c change, stream string, groups []string) []string {
	return slices.DeleteFunc(groups, func(group string) bool {
		return rt.isPlannedElsewhere(ctx, c, groupKey(stream, group), tfutil.Destroys)
	})
}

// checkFailureQueue refuses a dead-letter or parked queue that is not a stream, unless the plan creates it.
func (rt *runtime) checkFailureQueue(
	ctx context.Context, conn *redisapi.Conn, c change, name string, diags *diag.Diagnostics,
) error {
	key, err := rt.inspect(ctx, conn, name)
	if err != nil || key.Type == redisapi.TypeStream ||
		key.Type == redisapi.TypeNone && rt.isPlannedElsewhere(ctx, c, name, tfutil.Creates|tfutil.Keeps) {
		return err
	}

	advice := lifecycle.ErrNoFailureQueue
	if key.Type != redisapi.TypeNone {
		advice = fmt.Errorf("rename or delete the %s that has the key", key.Type)
	}
	tfutil.AddError(diags, fmt.Sprintf("Stream %q does not exist", name), fmt.Errorf(
		"topic %q sends failed messages to %q, but no stream has that key, so they stay pending in the topic; %w",
		c.desired.topic.Topic, name, advice))
	return nil
}
