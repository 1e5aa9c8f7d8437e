-- Starts the scripts settle, release, read, claim and trim. KEYS[1] is the stream.
-- scripts.go defines horizon, active, waiting and ours.
local key, group, owner = KEYS[1], ARGV[1], ARGV[2]

local function field(info, name)
  for i = 1, #info, 2 do
    if info[i] == name then return info[i + 1] end
  end
end

-- clock returns the server's time. ElastiCache Serverless refuses TIME in a script, so there the owner reads nothing,
-- and asks when it was last seen.
local function clock()
  local t = redis.pcall('TIME')
  if not t.err then return t[1] * 1000 + math.floor(t[2] / 1000) end
  redis.call('XREADGROUP', 'GROUP', group, owner, 'COUNT', 1, 'STREAMS', key, '18446744073709551615-0')
  for _, g in ipairs(field(redis.call('XINFO', 'STREAM', key, 'FULL', 'COUNT', 1), 'groups')) do
    for _, c in ipairs(field(g, 'name') == group and field(g, 'consumers') or {}) do
      if field(c, 'name') == owner then return field(c, 'seen-time') end
    end
  end
end

-- wait lets an entry wait from now on. It returns the time of its bucket, or false if the entry was deleted.
--
-- The entry is due when its idle time reaches the horizon. Its owner is a bucket, which is not read before the time in its
-- name. The buckets form a timing wheel: a long wait starts in a wide bucket, and moves to a narrower one when that opens.
local function wait(id, count, now, delay)
  local narrowest = 32
  local due, width = now + delay, narrowest
  while delay > 64 * width do width = width * 32 end
  local opens = due - due % width
  if delay == 0 then
    opens = 0
  elseif width == narrowest then
    opens = opens + width
  end
  local bucket = string.format('%s-%.0f', waiting, opens)
  return #redis.call('XCLAIM', key, group, bucket, 0, id, 'TIME', due - horizon, 'RETRYCOUNT', count, 'JUSTID') == 1 and opens
end

-- retire deletes a consumer unless it has pending entries, which Redis would discard with it.
local function retire(name)
  if #redis.call('XPENDING', key, group, '-', '+', 1, name) == 0 then
    redis.call('XGROUP', 'DELCONSUMER', key, group, name)
  end
end
