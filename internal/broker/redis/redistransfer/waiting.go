package redistransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// endWaitScript makes a waiting entry of KEYS[1] due. With a KEYS[2], it adds a copy there and acks the entry instead.
// ARGV has the group, the id, its delivery count, the prefix of the owners of waiting entries, the idle time at which
// an entry is due, and the copy's fields. A script is not rolled back, so it checks first.
const endWaitScript = `
local group, id, count, waiting = ARGV[1], ARGV[2], tonumber(ARGV[3]), ARGV[4]
local p = redis.call('XPENDING', KEYS[1], group, id, id, 1)[1]
if not p or p[4] ~= count or p[2]:sub(1, #waiting) ~= waiting then return 'gone' end
if not KEYS[2] then
  local due = waiting .. '-0'
  local ids = redis.call('XCLAIM', KEYS[1], group, due, 0, id, 'IDLE', ARGV[5], 'RETRYCOUNT', count, 'JUSTID')
  return #ids == 1 and 'ok' or 'gone'
end
if not redis.acl_check_cmd('XACK', KEYS[1], group, id) then
  return redis.error_reply('NOPERM this user may not run XACK on the source')
end
if not redis.call('XADD', KEYS[2], 'NOMKSTREAM', '*', unpack(ARGV, 6)) then return 'no stream' end
redis.call('XACK', KEYS[1], group, id)
return 'ok'`

var errRunning = errors.New("a consumer received the message first: try again if it still fails")

type waitingQueue struct {
	conn     *redisapi.Conn
	manifest topology.Manifest
}

// OpenWaiting opens the entries of a topic's work queue that wait for a retry. A run with Target.Replay makes them due,
// and a run with Target.Queue dead-letters them.
func OpenWaiting(conn *redisapi.Conn, m topology.Manifest) transfer.Queue[*Entry] {
	return waitingQueue{conn, m}
}

func (waitingQueue) Abilities() transfer.Abilities { return transfer.Abilities{Broker: "Redis"} }

// waitingRun is one run of a waitingQueue. It reads the group's pending entries from nextID to lastID.
type waitingRun struct {
	transfer.Report
	topology.RedisQueue
	conn           *redisapi.Conn
	nextID, lastID string
	// deadLetters is nil unless the run dead-letters.
	deadLetters *Route
}

func (q waitingQueue) Run(ctx context.Context, to transfer.Target, s Selection) (transfer.Report, error) {
	r := &waitingRun{RedisQueue: *q.manifest.WorkQueue.Redis, conn: q.conn, nextID: "-"}
	pending, err := q.conn.XPending(ctx, r.Stream, r.Group).Result()
	if err == nil && to.Queue != "" {
		target := Target{Stream: q.manifest.DeadLetter.Redis.Stream, AcceptLoss: to.AcceptLoss}
		r.deadLetters, err = OpenRoute(ctx, q.conn, target)
	}
	if err != nil {
		return r.Report, redisapi.AdviseOperator(err)
	}
	r.lastID = pending.Higher
	detachedCtx := context.WithoutCancel(ctx)
	err = s.Run(ctx, transfer.Stream[*Entry]{
		Window: Window,
		ID:     (*Entry).MessageID,
		Done:   func() bool { return r.lastID == "" },
		Read:   func(n int) ([]*Entry, error) { return r.read(detachedCtx, n) },
		Move: func(entries []*Entry) error {
			if s.DryRun {
				r.Moved += len(entries)
				return nil
			}
			return r.endWait(detachedCtx, entries)
		},
	}, &r.Report)
	if r.Found = r.Scanned(); s.Limit > 0 && r.Moved >= s.Limit {
		r.Found = max(r.Found, countWaiting(pending))
	}
	if !s.DryRun {
		r.Warnings = append(r.Warnings, FailoverWarnings(q.conn)...)
	}
	return r.Report, err
}

func countWaiting(pending *redis.XPending) (n int) {
	for owner, count := range pending.Consumers {
		if strings.HasPrefix(owner, redistopology.WaitingPrefix) {
			n += int(count)
		}
	}
	return n
}

// read returns the waiting entries among the next n pending entries.
func (r *waitingRun) read(ctx context.Context, n int) (entries []*Entry, err error) {
	pending, err := r.conn.XPendingExt(ctx, &redis.XPendingExtArgs{
		Stream: r.Stream, Group: r.Group, Start: r.nextID, End: r.lastID, Count: int64(n),
	}).Result()
	if err != nil {
		return nil, r.advise(err)
	}
	now, pipe := time.Now(), r.conn.Pipeline()
	replies := make([]*redis.Cmd, len(pending))
	for i, p := range pending {
		if r.nextID = "(" + p.ID; strings.HasPrefix(p.Consumer, redistopology.WaitingPrefix) {
			replies[i] = pipe.Do(ctx, "xrange", r.Stream, p.ID, p.ID)
		}
	}
	if len(pending) < n || r.nextID == "("+r.lastID {
		r.lastID = ""
	}
	redisapi.Exec(ctx, pipe)
	for i, p := range pending {
		if replies[i] == nil {
			continue
		}
		items, err := replies[i].Slice()
		if err != nil {
			return nil, r.advise(err)
		}
		for _, item := range items { // there is none if the entry was deleted
			e := &Entry{Deliveries: p.RetryCount, DueAt: redistopology.DueAt(p.Consumer, p.Idle, now)}
			e.ID, e.Fields = redisapi.EntryOf(item)
			entries = append(entries, e)
		}
	}
	return entries, nil
}

func (r *waitingRun) endWait(ctx context.Context, entries []*Entry) (fatalErr error) {
	pipe, replies := r.conn.Pipeline(), make([]*redis.Cmd, len(entries))
	for i, e := range entries {
		keys := []string{r.Stream}
		args := []any{r.Group, e.ID, e.Deliveries, redistopology.WaitingPrefix, redistopology.MaxDelay.Milliseconds()}
		if r.deadLetters != nil {
			keys, args = append(keys, r.deadLetters.Stream), append(args, e.copyFields(nil)...)
		}
		replies[i] = pipe.Eval(ctx, endWaitScript, keys, args...)
	}
	_ = r.conn.ExecDurably(ctx, pipe) // each command has the error
	for i, e := range entries {
		text, err := replies[i].Text()
		switch {
		case text == "ok":
			r.Count(e.MessageID(), transfer.Done)
			continue
		case text == "gone" && r.deadLetters == nil:
			r.Skipped++ // its wait has ended anyway
			continue
		case text == "gone":
			r.Fail(e.MessageID(), errRunning, false, transfer.SameText)
			continue
		case text == "no stream":
			err = redisapi.MissingStreamError(r.deadLetters.Stream)
		case redisapi.IsDenied(err):
			err = r.advise(err)
		default:
			err = explainError(err)
		}
		r.Fail(e.MessageID(), err, errors.Is(err, ErrUnconfirmed), transfer.SameText)
		fatalErr = cmp.Or(fatalErr, err)
	}
	return fatalErr
}

func (r *waitingRun) advise(err error) error {
	if !redisapi.IsDenied(err) {
		return err
	}
	return fmt.Errorf("%w; beside the operator role's rules, allow %q", err, redistopology.RetryRule(r.Stream))
}
