package redisadmin

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// noSnapshotScript returns 1 if the server has loaded no snapshot. Before 7.4, Redis saves its counts of read entries
// only in snapshots, so they are too low after it has loaded one. A newer server keeps them low after an upgrade.
const noSnapshotScript = `
local info = redis.pcall('INFO', 'persistence')
return type(info) == 'string' and info:find('rdb_last_load_keys_loaded:0\r') and 1 or 0`

// countersScript is noSnapshotScript, but trusts a newer server.
const countersScript = `
if redis.REDIS_VERSION_NUM >= 0x070400 or (redis.VALKEY_VERSION_NUM or 0) >= 0x080000 then return 1 end` +
	noSnapshotScript

// CountersAreExact reports whether the lag of groups can be trusted. It is false if the Redis user lacks the
// permissions for this check.
func CountersAreExact(ctx context.Context, conn *redisapi.Conn) bool {
	var isStale atomic.Bool
	err := conn.EachMaster(ctx, func(ctx context.Context, node redis.UniversalClient, _ string) error {
		isExact, err := node.Eval(ctx, countersScript, nil).Bool()
		if !isExact {
			isStale.Store(true)
		}
		return err
	})
	return err == nil && !isStale.Load()
}

// countMissed finds the entries that were trimmed before a group read them. Consumers remove only entries that were
// read, so a stream that has lost more entries than a group has read has lost unread entries.
func countMissed(
	ctx context.Context, conn *redisapi.Conn, s *redistopology.Stream, groups []redis.XInfoGroup, info *redis.XInfoStream,
) error {
	anyRead := slices.ContainsFunc(s.Groups, func(g redistopology.Group) bool { return !g.NeverRead() })
	missedBy := func(g redis.XInfoGroup) int64 {
		switch {
		case redisapi.CompareIDs(info.MaxDeletedEntryID, g.LastDeliveredID) > 0:
			// XDEL has removed unread entries on purpose, so report none as missed.
		case g.EntriesRead > 0, !anyRead && info.Length > 0:
			// Subtract the entries read from the entries removed. An EntriesRead of 0 can also mean that the counter is
			// unknown or the group is new, so it is trusted only if no group has read anything.
			return max(0, info.EntriesAdded-info.Length-g.EntriesRead)
		}
		return 0
	}
	if !slices.ContainsFunc(groups, func(g redis.XInfoGroup) bool { return missedBy(g) > 0 }) {
		return nil
	}
	// Read the groups again, because the first read came before that of the stream. Entries that were read and trimmed
	// in between would seem to be missed.
	groups, err := conn.XInfoGroups(ctx, s.Name).Result()
	if err != nil {
		return err
	}
	anyRead = slices.ContainsFunc(groups, func(g redis.XInfoGroup) bool { return g.LastDeliveredID != "0-0" })
	isExact := !anyRead
	if anyRead {
		isExact, _ = conn.Eval(ctx, noSnapshotScript, []string{s.Name}).Bool() // an error leaves no evidence
	}
	for i := range s.Groups {
		g := &s.Groups[i]
		live, found := redisapi.Key{Groups: groups}.Group(g.Name)
		// With inexact counters, suspect a loss only if the stream has at least this many entries, all unread. A MAXLEN
		// that trims unread entries leaves a stream in that state.
		const minLengthLimit = 10
		switch {
		case found && isExact:
			g.Missed = missedBy(live)
		case found && g.Unread == s.Length && s.Length >= minLengthLimit:
			g.MaybeMissed = missedBy(live)
		}
	}
	return nil
}

// unreadScript counts the entries after an id. It stops at 10,000 entries or 8 MiB, and then negates the count.
const unreadScript = `
local after, count, bytes = ARGV[1], 0, 0
while count < 10000 and bytes < 2^23 do
  local page = redis.call('XRANGE', KEYS[1], '(' .. after, '+', 'COUNT', 16)
  count = count + #page
  if #page < 16 then return count end
  for _, entry in ipairs(page) do
    for _, text in ipairs(entry[2]) do bytes = bytes + #text end
  end
  after = page[16][1]
end
return -count`

// CountUnread counts a group's unread entries one by one. If there are too many, n is only a lower bound. If the user
// may not read them, that bound is 0.
func CountUnread(
	ctx context.Context, conn *redisapi.Conn, stream string, g redistopology.Group,
) (n int64, isExact bool, err error) {
	n, err = conn.Eval(ctx, unreadScript, []string{stream}, g.LastDeliveredID).Int64()
	if redisapi.IsDenied(err) {
		return 0, false, nil
	}
	return max(n, -n), n >= 0, err
}

// CountDue counts a group's retries whose wait has ended. A waiting retry is a pending entry of a placeholder consumer,
// which owns all retries with similar due times. At most sampleSize due retries of each owner are read. If that many
// are found, all of its retries are assumed to be due.
func CountDue(ctx context.Context, conn *redisapi.Conn, stream string, g redistopology.Group) (n int64, err error) {
	if g.Waiting == 0 {
		return 0, nil
	}
	owners, err := conn.XInfoConsumers(ctx, stream, g.Name).Result()
	if err != nil {
		return 0, err
	}
	// A retry's idle time is set so that it reaches MaxDelay when the retry is due.
	pipe, pendingByQuery := conn.Pipeline(), map[*redis.XPendingExtCmd]int64{}
	for _, c := range owners {
		if strings.HasPrefix(c.Name, redistopology.WaitingPrefix) && nameSuffixMillis(c.Name) <= time.Now().UnixMilli() {
			pendingByQuery[pipe.XPendingExt(ctx, &redis.XPendingExtArgs{
				Stream: stream, Group: g.Name, Consumer: c.Name, Idle: redistopology.MaxDelay, Start: "-", End: "+",
				Count: sampleSize,
			})] = c.Pending
		}
	}
	_, err = pipe.Exec(ctx)
	for dueQuery, pendingCount := range pendingByQuery {
		if dueCount := int64(len(dueQuery.Val())); dueCount < sampleSize {
			n += dueCount
		} else {
			n += pendingCount
		}
	}
	return n, err
}

// latestFailedScript walks back from a group's position. It returns 1 if it finds ARGV[4] waiting retries in a row
// before it finds an acked entry, or the place of a deleted entry. An entry that waits with a delivery count of 0 was
// only deferred or requeued.
const latestFailedScript = `
local function millis(id) return tonumber(id:match('%d+')) end
local info, deleted = redis.call('XINFO', 'STREAM', KEYS[1]), '0-0'
for i = 1, #info, 2 do
  if info[i] == 'max-deleted-entry-id' then deleted = info[i + 1] end
end
local from, run = ARGV[2], 0
for _ = 1, 200 do
  local entry = redis.call('XREVRANGE', KEYS[1], from, '-', 'COUNT', 1)[1]
  local pending = entry and redis.call('XPENDING', KEYS[1], ARGV[1], entry[1], entry[1], 1)[1]
  if not pending or deleted ~= '0-0' and millis(entry[1]) <= millis(deleted) then return 0 end
  local hasFailed = pending[2]:sub(1, #ARGV[3]) == ARGV[3] and pending[4] > 0
  run = hasFailed and run + 1 or 0
  if run == tonumber(ARGV[4]) then return 1 end
  from = '(' .. entry[1]
end
return 0`

// LatestDeliveriesFailed reports whether a group's latest n finished deliveries all wait for a retry. If the user may
// not read the entries, the result can be true only for a stream without acked entries.
func LatestDeliveriesFailed(
	ctx context.Context, conn *redisapi.Conn, s redistopology.Stream, g redistopology.Group, n int64,
) (bool, error) {
	if g.Waiting < n {
		return false, nil
	}
	allFailed, err := conn.Eval(ctx, latestFailedScript, []string{s.Name},
		g.Name, g.LastDeliveredID, redistopology.WaitingPrefix, n).Bool()
	if redisapi.IsDenied(err) {
		return !s.Gaps && g.Unread >= 0 && s.Length == g.Unread+g.Waiting+g.InFlight && g.InFlight*n <= g.Waiting, nil
	}
	return allFailed, err
}
