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
)

// sampleSize is the most pending entries that one request counts.
const sampleSize = 100

// Read reads a stream with its groups. If the key's type is not [redisapi.TypeStream], the stream has only its name.
func Read(ctx context.Context, conn *redisapi.Conn, name string) (s redistopology.Stream, keyType string, err error) {
	key, err := conn.Inspect(ctx, name)
	if err != nil || key.Type != redisapi.TypeStream {
		return redistopology.Stream{Name: name}, key.Type, err
	}
	s, err = readStream(ctx, conn, key)
	return s, key.Type, err
}

// ReadQueue reads the details of an inspected key that the judgment of a queue needs. If the server refuses them, the
// stream has only its name and expiry.
func ReadQueue(
	ctx context.Context, conn *redisapi.Conn, key redisapi.Key, q topology.RedisQueue,
) (redistopology.Stream, error) {
	outline := redistopology.Stream{Name: key.Name, Expiry: key.Expiry}
	group, found := key.Group(q.Group)
	if !found {
		return outline, nil
	}

	// Another group matters only if it keeps this group's consumers from trimming the stream.
	key.Groups = slices.DeleteFunc(slices.Clone(key.Groups), func(other redis.XInfoGroup) bool {
		isAhead := other.Pending == 0 && redisapi.CompareIDs(other.LastDeliveredID, group.LastDeliveredID) >= 0
		return other.Name != q.Group && (q.Existing || isAhead)
	})

	s, err := readStream(ctx, conn, key)
	if redis.HasErrorPrefix(err, "") { // any error reply
		return outline, nil
	}
	return s, err
}

func readStream(ctx context.Context, conn *redisapi.Conn, key redisapi.Key) (redistopology.Stream, error) {
	name := key.Name
	s := redistopology.Stream{Name: name}
	info, err := conn.XInfoStream(ctx, name).Result()
	if err != nil {
		return s, fmt.Errorf("reading stream %q: %w", name, err)
	}
	var fields []string
	for field, value := range info.LastEntry.Values {
		text, _ := value.(string)
		fields = append(fields, field, text)
	}
	key.Length, key.LastID = info.Length, info.LastGeneratedID
	s.Expiry, s.Length, s.FirstID, s.BodyField = key.Expiry, info.Length, info.FirstEntry.ID, redistopology.GuessBodyField(fields)
	s.Gaps = redisapi.CompareIDs(info.MaxDeletedEntryID, s.FirstID) > 0
	for _, live := range key.Groups {
		g, err := readGroup(ctx, conn, key, s.FirstID, live)
		if err != nil && !redis.HasErrorPrefix(err, "NOGROUP") {
			return s, fmt.Errorf("reading group %q of stream %q: %w", live.Name, name, err)
		} else if err == nil {
			s.Groups = append(s.Groups, g)
		}
	}
	if err := countMissed(ctx, conn, &s, key.Groups, info); err != nil {
		return s, fmt.Errorf("reading stream %q: %w", name, err)
	}
	return s, nil
}

func readGroup(
	ctx context.Context, conn *redisapi.Conn, key redisapi.Key, firstID string, live redis.XInfoGroup,
) (redistopology.Group, error) {
	g := redistopology.Group{
		Name: live.Name, LastDeliveredID: live.LastDeliveredID, Unread: min(live.Lag, key.Length), Skips: key.Skips(live),
	}
	g.WasPositioned = live.EntriesRead <= 0 && !g.NeverRead()
	hasReadFirst := firstID != "" && redisapi.CompareIDs(live.LastDeliveredID, firstID) >= 0
	// Override the server's lag if the group has read all stored entries or none. The lag can be unknown, and includes
	// trimmed entries.
	switch {
	case firstID == "" || redisapi.CompareIDs(live.LastDeliveredID, key.LastID) >= 0:
		g.Unread = 0
	case !hasReadFirst:
		g.Unread, g.OldestID = key.Length, firstID
	}
	pendingArgs := func(from, to string, count int64) *redis.XPendingExtArgs {
		return &redis.XPendingExtArgs{Stream: key.Name, Group: live.Name, Start: from, End: to, Count: count}
	}
	trimmedRange, storedRange := pendingArgs("-", "("+firstID, sampleSize), pendingArgs(firstID, "+", 1)
	if firstID == "" {
		trimmedRange.End, storedRange.Start = key.LastID, key.LastID
	}
	pipe := conn.Pipeline()
	consumers, trimmedCmd, oldestCmd := pipe.XInfoConsumers(ctx, key.Name, live.Name),
		pipe.XPendingExt(ctx, trimmedRange), pipe.XPendingExt(ctx, storedRange)
	if _, err := pipe.Exec(ctx); err != nil {
		return g, err
	}
	for _, p := range oldestCmd.Val() {
		g.OldestID = p.ID
	}
	g.Trimmed, g.AckedFirst = len(trimmedCmd.Val()), hasReadFirst && g.OldestID != firstID
	var abandonedCmds []*redis.XPendingExtCmd
	for _, c := range consumers.Val() {
		// This prefix marks a placeholder consumer. Its pending entries are retries that wait for their delay, and its
		// name ends with their due time.
		if strings.HasPrefix(c.Name, redistopology.WaitingPrefix) {
			g.Waiting += c.Pending
			dueAt := time.UnixMilli(nameSuffixMillis(c.Name))
			g.Overdue = g.Overdue || c.Pending > 0 && time.Since(dueAt) > redistopology.ActiveWithin
			continue
		}
		// A consumer with pending entries is active for as long as its lease, the time after which other consumers may
		// claim its entries. Its name ends with that duration. While it is busy, it resets its idle time only when it
		// renews that lease.
		var lease time.Duration
		if c.Pending > 0 && strings.HasPrefix(c.Name, redistopology.ConsumerPrefix) {
			lease = time.Duration(nameSuffixMillis(c.Name)) * time.Millisecond
		}
		if c.Idle < max(redistopology.ActiveWithin, lease) {
			g.Active++
		}
		if c.Pending > 0 {
			idleRange := pendingArgs(storedRange.Start, "+", sampleSize)
			idleRange.Consumer, idleRange.Idle = c.Name, redistopology.AbandonedAfter
			abandonedCmds = append(abandonedCmds, pipe.XPendingExt(ctx, idleRange))
		}
	}
	// Use the group's total instead of adding up its consumers, because XNACK leaves pending entries without an owner.
	g.InFlight = max(0, live.Pending-g.Waiting)
	_, err := pipe.Exec(ctx)
	for _, entries := range abandonedCmds {
		g.Abandoned += len(entries.Val())
	}
	return g, err
}

// nameSuffixMillis is the number that ends a consumer's name, or 0. It is a lease or a due time, in milliseconds.
func nameSuffixMillis(name string) int64 {
	n, _ := strconv.ParseInt(name[strings.LastIndex(name, "-")+1:], 10, 64)
	return n
}
