// Package redisadmin creates and deletes streams and consumer groups on Redis. It knows nothing of Terraform.
//
// # Deleting
//
// One script counts and deletes, so no message can arrive in between.
package redisadmin

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// mayMovePending is a Lua expression that says whether the user may move pending entries to another group.
const mayMovePending = `not redis.acl_check_cmd or
  redis.acl_check_cmd('XPENDING', KEYS[1], 'g') and redis.acl_check_cmd('XCLAIM', KEYS[1], 'g', 'c', 0, 0)`

// writeScript checks and applies a [Change] atomically. [Write] shows the order of its arguments. The variables from
// and to are the old and new group names, or "". The flag own says that the stream is not managed elsewhere, byLength
// that every entry counts as an unhandled message, and force that messages may be lost. The script returns why it
// refuses, or "". It creates before it deletes, because Redis does not undo a script that fails.
var writeScript = redis.NewScript(`
local key, from, to, start = KEYS[1], ARGV[1], ARGV[2], ARGV[3]
local own, byLength, force = ARGV[4] == '1', ARGV[5] == '1', ARGV[6] == '1'
local kind = redis.call('TYPE', key).ok
if kind ~= 'stream' and to == '' then return '' end
if kind ~= 'stream' and kind ~= 'none' then return 'the key is a ' .. kind end
if kind == 'none' and not own then return 'the stream does not exist' end

local length, old, others, taken = 0, nil, 0, false
if kind == 'stream' then
  length = redis.call('XLEN', key)
  for _, fields in ipairs(redis.call('XINFO', 'GROUPS', key)) do
    local group = {}
    for i = 1, #fields, 2 do group[fields[i]] = fields[i + 1] end
    if from ~= '' and group.name == from then
      old = group
    else
      others, taken = others + 1, taken or group.name == to
    end
  end
end
if to ~= '' and taken and (old or from == '') then return 'the group exists' end
if from == '' and own and length + others > 0 then return 'the stream exists' end
if to == '' and own then
  if others > 0 then return 'the stream has other groups' end
  if length > 0 and (byLength or not old) and not force then return 'the stream has messages' end
end
if old and to == '' and not force then
  if old.pending > 0 or #redis.call('XRANGE', key, '(' .. old['last-delivered-id'], '+', 'COUNT', 1) > 0 then
    return 'the group has messages'
  end
end
local pending = old and to ~= '' and from ~= to and old.pending or 0
if pending > 0 and not (` + mayMovePending + `) then return 'the user may not run XPENDING and XCLAIM' end

if to ~= '' and not taken and not (old and from == to) then
  if from ~= '' or own then start = '0' end
  local options = {'MKSTREAM'}
  if own and kind == 'stream' and not old then
    -- Count the entries that were trimmed earlier as read, so that the group does not seem to have missed them.
    local info = redis.pcall('XINFO', 'STREAM', key)
    for i = 1, #info, 2 do
      if info[i] == 'entries-added' then options = {'ENTRIESREAD', info[i + 1] - length} end
    end
  end
  redis.call('XGROUP', 'CREATE', key, to, old and old['last-delivered-id'] or start, unpack(options))
  if ARGV[9] ~= '' then redis.pcall('XGROUP', 'CREATECONSUMER', key, to, ARGV[9]) end
  if not own or from ~= '' and from ~= to then
    local now = redis.pcall('TIME') -- without it, the group's first consumer leaves the record
    if not now.err then
      redis.pcall('XGROUP', 'CREATECONSUMER', key, to, string.format('%s%s%06d', ARGV[10], now[1], now[2]))
    end
  end
end
local after = '-'
for _ = 1, pending, 1000 do
  for _, p in ipairs(redis.call('XPENDING', key, from, after, '+', 1000)) do
    local owner, idle = p[2], p[3]
    if owner == '' then owner, idle = ARGV[7], ARGV[8] end -- XNACK has released it
    redis.call('XCLAIM', key, to, owner, 0, p[1], 'IDLE', idle, 'RETRYCOUNT', math.min(p[4], 2 ^ 30), 'FORCE', 'JUSTID')
    after = '(' .. p[1]
  end
end
if to ~= '' and own then redis.call('PERSIST', key) end
if to == '' and own then
  redis.call('UNLINK', key)
elseif old and from ~= to then
  redis.call('XGROUP', 'DESTROY', key, from)
end
return ''
`)

// Write creates, updates or deletes a queue; a replacement is two calls. It refuses, without changing anything, if
// messages or groups have appeared since [Check]. A missing group that it recreates starts at the first entry, and so
// skips no message. A group that it renames keeps its position and its pending entries.
func Write(ctx context.Context, conn *redisapi.Conn, c Change) error {
	c, err := c.resume(ctx, conn)
	if err != nil {
		return err
	}
	var fromGroup, toGroup string
	q := c.To
	if c.From != nil {
		fromGroup = c.From.Group
	}
	if q != nil {
		toGroup = q.Group
	} else {
		q = c.From
	}
	// Ignore cancellation, because an interrupted call could not tell whether the script has run.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), redisapi.RequestTimeout)
	defer cancel()
	refusal, err := writeScript.Eval(ctx, conn, []string{q.Stream}, fromGroup, toGroup, c.Start, !q.Existing,
		c.FailureQueue, c.AcceptLoss, redistopology.WaitingPrefix, redistopology.MaxDelay.Milliseconds(),
		c.markerName(), redistopology.NamedAtPrefix).Text()
	if err != nil {
		return fmt.Errorf("changing group %q of stream %q: %w", q.Group, q.Stream, err)
	}
	if refusal != "" {
		return fmt.Errorf("group %q of stream %q was not changed, because %s; plan again", q.Group, q.Stream, refusal)
	}
	return nil
}

// These ids are the positions at which a new group can start.
const (
	StartAtFirst = "0"
	StartAtEnd   = "$"
)

// CreateMissing creates a queue's stream and group if they are missing, even if the stream is managed elsewhere.
func CreateMissing(ctx context.Context, c *redisapi.Conn, q topology.RedisQueue) (created bool, err error) {
	err = c.XGroupCreateMkStream(ctx, q.Stream, q.Group, StartAtFirst).Err()
	if err != nil && !redis.HasErrorPrefix(err, "BUSYGROUP") {
		return false, fmt.Errorf("creating group %q of stream %q: %w", q.Group, q.Stream, err)
	}
	return err == nil, nil
}
