package redisprovider

import (
	"context"
	"fmt"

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
	asker   lifecycle.Asker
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
	c.asker = e.Asker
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
	if report.NoStream {
		rt.requireStream(ctx, c, diags)
	}
	if report.NothingToDelete && !c.hasPlan {
		diags.AddWarning(fmt.Sprintf("Stream %q is already gone", stream), fmt.Sprintf("Redis at %s has no such stream, so the destroy only "+
			"removes the resource from the state. If the stream should exist, check the server and the database in the URL first.", conn.Address))
	}
	rt.requireDestroyedGroups(ctx, c, stream, report.OtherGroups, diags)
	if conn.Cluster && c.To != nil {
		if err := redistopology.CheckSlots(c.To.Stream, c.desired.failureQueues...); err != nil {
			report.Addf(topology.ChangeConflicts, "%s", topology.Sentence(err))
		}
	}
	if conn.Replica {
		report.Addf(topology.ChangeConflicts, "Redis at %s is a replica. Set redis.url to the master, "+
			"or to its sentinels (redis+sentinel://).", conn.Address)
	}
	if c.To != nil {
		lifecycle.Warn(fmt.Sprintf("The change affects the group of stream %q", c.To.Stream),
			report.Effects(topology.ChangeAffectsClients), diags)
	}
	lifecycle.ReportUse(stream, report.ActiveClients, report.LastPublish, c.refusesUse, diags)
	rt.ReportChange(stream, report.Consequences, c.AcceptLoss, c.hasPlan, diags)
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

// checkFailureQueue refuses a dead-letter or parked queue that is not a stream, unless the plan creates it.
func (rt *runtime) checkFailureQueue(
	ctx context.Context, conn *redisapi.Conn, c change, name string, diags *diag.Diagnostics,
) error {
	key, err := rt.inspect(ctx, conn, name)
	if err != nil || key.Type == redisapi.TypeStream {
		return err
	}

	refuse := func(advice error, diags *diag.Diagnostics) {
		tfutil.AddError(diags, fmt.Sprintf("Stream %q does not exist", name), fmt.Errorf(
			"topic %q sends failed messages to %q, but no stream has that key, so they stay pending in the topic; %w",
			c.desired.topic.Topic, name, advice))
	}
	if key.Type != redisapi.TypeNone {
		refuse(fmt.Errorf("rename or delete the %s that has the key", key.Type), diags)
		return nil
	}

	c.asker.Require(ctx, lifecycle.Prerequisite{
		IsPlanned: func() bool { return rt.isPlannedElsewhere(c, name, tfutil.Creates|tfutil.Keeps) },
		Object:    func(diags *diag.Diagnostics) { refuse(lifecycle.ErrNoFailureQueue, diags) },
		AsHazards: unusableHazards,
	}, diags)
	return nil
}
