package redisops

import (
	"context"
	"fmt"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func (t *topic) Verify(ctx context.Context) (verify.Report, error) {
	return redisadmin.Verify(ctx, t.conn, t.m)
}

// Statuses returns the status of each topic.
func (b *Broker) Statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	return ops.EachStatus(ctx, b.Open, manifests)
}

func (t *topic) Status(ctx context.Context) (ops.Status, error) {
	queues := ops.QueuesOf(t.m)
	notes := []string{"On Redis, delayed messages wait for a retry. " +
		"Consumers are those seen in the last minute, and are unknown while a queue is idle."}
	for i := range queues {
		q := &queues[i]
		spec := q.Manifest.Redis
		q.Objects = []string{spec.Stream, redistopology.GroupObject(spec.Stream, spec.Group), t.conn.Address}
		live, keyType, err := redisadmin.Read(ctx, t.conn, spec.Stream)
		switch group, found := live.Group(spec.Group); {
		case redisapi.IsDenied(err):
			q.UncheckedReason = err.Error()
		case err != nil:
			return ops.Status{}, err
		case keyType != redisapi.TypeStream:
			q.Missing = true
		// A dead-letter or parked queue works without a group.
		case !found && q.Role == topology.RoleWork:
			q.ReportMissingReader("group", spec.Group, live.Length)
		case q.Role != topology.RoleWork:
			setCounts(q, live, group)
		default:
			workNotes, err := t.readWork(ctx, q, live, group)
			if err != nil {
				return ops.Status{}, fmt.Errorf("reading stream %q: %w", live.Name, err)
			}
			notes = append(notes, workNotes...)
		}
	}
	s := ops.NewStatus(t.m, queues, notes...)
	s.DueIncludesRunning = true
	s.ReportRefusal(t.refusal(ctx))
	return s, nil
}

// refusal says why Redis refuses writes, or is "". Redis applies the checks of a write to a script that starts with a
// shebang, even if it writes nothing. Unlike INFO, that works with the role operator.
func (t *topic) refusal(ctx context.Context) (string, error) {
	if t.m.WorkQueue.Redis == nil {
		return "", nil
	}
	err := t.conn.Eval(ctx, "#!lua\nreturn 0", []string{t.m.WorkQueue.Redis.Stream}).Err()
	code, _, _ := strings.Cut(fmt.Sprint(err), " ")
	return map[string]string{
		"OOM":        "Redis is out of memory; raise maxmemory, or free some memory",
		"MISCONF":    "Redis cannot write to its disk; see its log",
		"NOREPLICAS": "Redis has fewer replicas than min-replicas-to-write; check them",
	}[code], err
}

// readWork counts the messages of the work queue, and adds its problems.
func (t *topic) readWork(
	ctx context.Context, q *ops.Queue, s redistopology.Stream, g redistopology.Group,
) (notes []string, err error) {
	// minUnread is a lower bound on the unread entries. It is set only if there are too many to count.
	minUnread := int64(-1)

	// Count the unread entries if Redis does not know their number (g.Unread < 0), or may overstate it. The number is
	// reliable if the group has not reached the stream's first entry, because all entries are then unread.
	hasReadFirst := redisapi.CompareIDs(g.LastDeliveredID, s.FirstID) >= 0
	if g.Unread < 0 || g.Unread > 0 && hasReadFirst && !redisadmin.CountersAreExact(ctx, t.conn) {
		switch n, exact, err := redisadmin.CountUnread(ctx, t.conn, s.Name, g); {
		case err != nil:
			return nil, err
		case exact:
			g.Unread = n
		case g.Unread < 0 && n > 0:
			minUnread = n
		case g.Unread >= ops.ManyMessages:
			notes = append(notes, fmt.Sprintf("After a restart, Redis before 7.4 can overstate the backlog of %q. "+
				"With +xrange on its stream, status counts up to 10,000 entries itself.", q.Name))
		}
	}
	setCounts(q, s, g)
	q.DelaysRetries = true
	retries, err := redisadmin.CountDue(ctx, t.conn, s.Name, g)
	if err != nil {
		return nil, err
	}
	if unread := max(g.Unread, minUnread); unread >= 0 {
		q.Due = new(unread + g.InFlight + retries)
	}
	isFailing, err := redisadmin.LatestDeliveriesFailed(ctx, t.conn, s, g, ops.ManyMessages)
	switch {
	case q.Messages != nil && q.Consumers != nil && *q.Consumers == 0: // ops.NewStatus reports missing consumers
	case g.Active == 0 && (g.InFlight > 0 || g.Overdue):
		q.ReportStall(redistopology.ActiveWithin)
	case isFailing:
		q.ReportOutage(fmt.Sprintf("its last %d messages all failed", ops.ManyMessages))
	}
	for _, f := range redisadmin.NewLiveQueue(s, t.m, topology.RoleWork).Audit() {
		// Report the audit's findings as problems, except for two rules that Verify reports.
		if f.Rule != redistopology.RuleExpires && f.Rule != redistopology.RulePendingAbandoned {
			q.ReportFinding(f)
		}
	}
	if note := redistopology.StaleCountersNote(s, g); note != "" {
		notes = append(notes, note)
	}
	return notes, err
}

func setCounts(q *ops.Queue, s redistopology.Stream, g redistopology.Group) {
	ready, oldest := g.Unread, g.OldestID
	// Every entry of a dead-letter or parked queue is unfinished, because its handlers delete the entries that they
	// ack.
	if q.Role != topology.RoleWork {
		ready, oldest = max(0, s.Length-g.InFlight-g.Waiting), s.FirstID
		q.Messages = &s.Length
	} else if ready >= 0 {
		q.Messages = new(ready + g.InFlight + g.Waiting)
	}
	q.Unacked, q.Delayed, q.Oldest = &g.InFlight, &g.Waiting, redistopology.AddedAt(oldest)
	if ready >= 0 {
		q.Ready = &ready
	} else {
		q.UncheckedReason = fmt.Sprintf("Redis cannot count the unread messages of group %q "+
			"until it has read to the end of stream %q, "+
			"because entries were deleted or the group started midway; allow +xrange to count them", g.Name, s.Name)
	}
	// Report 0 consumers only if messages are ready and every in-flight message is abandoned. Otherwise 0 can be wrong:
	// Redis 7.0 does not update the idle time of a consumer that reads nothing, and another library's consumer looks
	// idle while its handler runs.
	if g.Active > 0 || ready > 0 && g.InFlight == int64(g.Abandoned) {
		q.Consumers = &g.Active
	}
}
