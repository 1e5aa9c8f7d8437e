package redisadmin

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// Change creates, updates or deletes a queue, which on Redis is a stream with a consumer group. From is nil if it
// creates a queue, and To is nil if it deletes a queue.
type Change struct {
	From, To *topology.RedisQueue
	// Origin is the queue that the Terraform resource had until now. It differs from the field From only if the
	// resource moves to another stream.
	Origin *topology.RedisQueue
	// Replace deletes From and then creates To. Without it, both have the same stream.
	Replace bool
	// Start is where the group starts if it is created on an existing stream.
	Start string
	// FailureQueue marks a dead-letter or parked queue. Each of its entries counts as a message, because handlers
	// delete the entries that they ack.
	FailureQueue bool
	// AcceptLoss allows findings with the rule [topology.ChangeLoses].
	AcceptLoss bool
	// Applying says that the change was planned, and is about to be written.
	Applying bool
}

// Deletes reports whether From is deleted.
func (c Change) Deletes() bool { return c.From != nil && (c.To == nil || c.Replace) }

// Report lists the conflicts and side effects of a change, in sentences.
type Report struct {
	topology.StreamCheck
	// NothingToDelete says that the change deletes a queue whose stream is missing.
	NothingToDelete bool
	// OtherGroups names the other consumer groups of the stream that the change deletes.
	OtherGroups []string
}

// Check reports the effects that a change would have. It changes nothing.
func Check(ctx context.Context, conn *redisapi.Conn, c Change) (r Report, err error) {
	if c, err = c.resume(ctx, conn); err != nil {
		return r, err
	}
	if c.Deletes() {
		if err := r.checkDelete(ctx, conn, c); err != nil {
			return r, err
		}
	}
	if c.To == nil {
		return r, nil
	}
	key, err := conn.Inspect(ctx, c.To.Stream)
	switch {
	case err != nil:
	case key.Type == redisapi.TypeNone:
		r.NoStream = c.To.Existing
	case key.Type != redisapi.TypeStream:
		r.Addf(topology.ChangeConflicts, "Key %q is a %s, so nothing can be added to it or read from it as a stream. "+
			"The provider deletes no such key. Rename or delete it, or choose another name.", key.Name, key.Type)
	case c.From == nil || c.Replace:
		r.checkCreate(key, c)
	default:
		err = r.checkUpdate(ctx, conn, key, c)
	}
	return r, err
}

func (r *Report) checkDelete(ctx context.Context, conn *redisapi.Conn, c Change) error {
	key, err := conn.Inspect(ctx, c.From.Stream)
	if err != nil || key.Type != redisapi.TypeStream {
		r.NothingToDelete = err == nil
		return err
	}
	r.checkUse(ctx, conn, *c.From)
	if group, found := key.Group(c.From.Group); found { // a later entry is in the backlog, which has its own check
		r.LastPublish = redistopology.AddedAt(group.LastDeliveredID)
	}
	if !c.From.Existing {
		for _, g := range key.Groups {
			if g.Name != c.From.Group {
				r.OtherGroups = append(r.OtherGroups, g.Name)
			}
		}
		if _, found := key.Group(c.From.Group); key.Length > 0 && (!found || c.FailureQueue) {
			r.Addf(topology.ChangeLoses, "Stream %q holds %s.", key.Name, plural.Messages(key.Length))
			return nil
		}
	}
	return r.checkBacklog(ctx, conn, key, c.From.Group)
}

// checkUse finds running consumers. Publishers need no check, because without consumers they leave a backlog.
func (r *Report) checkUse(ctx context.Context, conn *redisapi.Conn, q topology.RedisQueue) {
	consumers := conn.XInfoConsumers(ctx, q.Stream, q.Group).Val() // a user who may not list them gets no warning
	if slices.ContainsFunc(consumers, func(c redis.XInfoConsumer) bool {
		return c.Idle < time.Minute && !strings.HasPrefix(c.Name, redistopology.WaitingPrefix)
	}) {
		r.ActiveClients = fmt.Sprintf("Consumers have read from group %q in the last minute.", q.Group)
	}
}

// checkBacklog counts unread entries itself: a stream's length includes acked entries, and a group's lag can be
// unknown.
func (r *Report) checkBacklog(ctx context.Context, conn *redisapi.Conn, key redisapi.Key, name string) error {
	const limit = 100
	group, found := key.Group(name)
	if !found {
		return nil
	}
	entries, err := conn.XRangeN(ctx, key.Name, "("+group.LastDeliveredID, "+", limit).Result()
	if err != nil {
		return fmt.Errorf("reading stream %q: %w", key.Name, err)
	}
	unread := strconv.Itoa(len(entries))
	if len(entries) == limit {
		unread = "at least " + unread
	}
	if len(entries) > 0 || group.Pending > 0 {
		r.Addf(topology.ChangeLoses,
			"Group %q of stream %q has messages: %s unread, and %d in progress or waiting for a retry.",
			name, key.Name, unread, group.Pending)
	}
	return nil
}

func (r *Report) checkCreate(key redisapi.Key, c Change) {
	_, found := key.Group(c.To.Group)
	sameStream := c.From != nil && c.From.Stream == key.Name
	switch {
	case sameStream && !c.From.Existing: // the stream is deleted first
		r.NoStream = c.To.Existing
	case !c.To.Existing && len(key.Groups) > 0:
		r.ExistingObject = fmt.Sprintf("Stream %q", key.Name)
	case !c.To.Existing && key.Length > 0:
		r.ExistingObject = fmt.Sprintf("Stream %q with %s and no group", key.Name, plural.Messages(key.Length))
	case !c.To.Existing: // an empty stream without groups has nothing to lose
	case found && (!sameStream || c.From.Group != c.To.Group):
		r.ExistingObject = fmt.Sprintf("Group %q of stream %q", c.To.Group, key.Name)
	case c.Start == StartAtEnd && sameStream:
		fix := `Set start_at = "first"`
		if r.Has(topology.ChangeLoses) {
			fix += " and drain the queue"
		}
		r.Addf(topology.ChangeLoses,
			"Group %q would skip the messages that arrive while it is replaced, because it starts at the end.", c.To.Group)
		r.Advise(fix)
	case c.Start != StartAtEnd:
		r.noteRepeats(key, c.To.Group)
	}
}

func (r *Report) checkUpdate(ctx context.Context, conn *redisapi.Conn, key redisapi.Key, c Change) error {
	old, hadGroup := key.Group(c.From.Group)
	renamesGroup := c.From.Group != c.To.Group
	switch _, found := key.Group(c.To.Group); {
	case found && renamesGroup && hadGroup:
		r.ExistingObject = fmt.Sprintf("Group %q of stream %q", c.To.Group, key.Name)
		return nil
	case found && renamesGroup:
		// Assume that an earlier apply renamed the group and was killed. That apply marked the new group with an empty
		// consumer (see [Change.markerName]), but running consumers have since deleted the marker.
		r.Addf(topology.ChangeAffectsClients, "Group %q exists and group %q does not, so it counts as renamed.",
			c.To.Group, c.From.Group)
	case !hadGroup:
		r.noteRepeats(key, c.To.Group)
	}
	adoptsStream := c.From.Existing && !c.To.Existing
	if adoptsStream {
		r.Addf(topology.ChangeAffectsClients, "Stream %q becomes the topic's own. Consumers trim its acked entries, "+
			"and a destroy deletes it.", key.Name)
	}
	if adoptsStream && hadGroup {
		lastID := old.LastDeliveredID
		hourAgoID := fmt.Sprintf("%d-0", time.Now().Add(-time.Hour).UnixMilli())
		// During an apply, ignore the entries of the last hour. Entries that consumers have acked since the plan must
		// not fail the apply.
		if c.Applying && redisapi.CompareIDs(hourAgoID, lastID) < 0 {
			lastID = hourAgoID
		}
		readCount, err := countEntries(ctx, conn, key.Name, lastID, old.Pending+1)
		if err != nil {
			return fmt.Errorf("reading stream %q: %w", key.Name, err)
		}
		if readCount > old.Pending {
			r.Addf(topology.ChangeLoses, "Without existing_stream, consumers trim stream %q. It has entries that group %q "+
				"has acked or skipped, and readers without a group would lose them.", key.Name, old.Name)
			r.Advise("Keep existing_stream")
		}
	}
	if renamesGroup && hadGroup {
		return r.checkRename(ctx, conn, key.Name, old, c.To.Group)
	}
	return nil
}

func (r *Report) checkRename(
	ctx context.Context, conn *redisapi.Conn, stream string, old redis.XInfoGroup, to string,
) error {
	r.Addf(topology.ChangeRepeats, "Consumers of group %q stop at the apply. Group %q receives the messages that their "+
		"handlers are working on again.", old.Name, to)
	if old.Pending == 0 {
		return nil
	}
	isAllowed, err := conn.Eval(ctx, "return ("+mayMovePending+") and 1 or 0", []string{stream}).Bool()
	// A Redis user that is only meant for Terraform plans is not allowed to run scripts. Assume the permissions,
	// because the write checks them again.
	if redisapi.IsDenied(err) {
		isAllowed = true
	} else if err != nil {
		return fmt.Errorf("checking the permissions on stream %q: %w", stream, err)
	}
	sentence := fmt.Sprintf("Group %q takes over the %d pending entries of group %q", to, old.Pending, old.Name)
	if isAllowed {
		r.Addf(topology.ChangeAffectsClients, "%s.", sentence)
	} else {
		r.Addf(topology.ChangeConflicts,
			"%s. Allow Terraform's user +xpending +xclaim, or drain the group first.", sentence)
	}
	return nil
}

// countEntries counts a stream's entries up to lastID, and stops once the count reaches limit. It reads in small pages.
func countEntries(ctx context.Context, conn *redisapi.Conn, stream, lastID string, limit int64) (n int64, err error) {
	const pageSize = 64
	for from := "-"; n < limit; {
		page, err := conn.XRangeN(ctx, stream, from, lastID, pageSize).Result()
		n += int64(len(page))
		if len(page) < pageSize {
			return n, err
		}
		from = "(" + page[len(page)-1].ID
	}
	return n, nil
}

func (r *Report) noteRepeats(key redisapi.Key, group string) {
	if key.Length > 0 {
		r.Addf(topology.ChangeAffectsClients,
			"Group %q starts at the first entry, so it skips nothing. It receives the %s in the stream, "+
				"and repeats any that were already handled.", group, plural.Messages(key.Length))
	}
}
