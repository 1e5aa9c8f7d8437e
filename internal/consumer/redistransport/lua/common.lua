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

-- isCrowded reports whether exact due times would be expensive. Redis 8.8 keeps the pending entries in a list that is
-- sorted by their time. XCLAIM searches it from its end for a past time, and so does a restart for each entry.
local crowd, crowded = 1000, nil
local function isCrowded()
  if crowded == nil then
    local sorts = (redis.REDIS_VERSION_NUM or 0) >= 0x080600
    crowded = sorts and redis.call('XPENDING', key, group)[1] > crowd
  end
  return crowded
end

-- exactBucket returns the bucket of an entry that has its exact due time. These buckets form a timing wheel: a long wait
-- starts in a wide bucket, and moves to a narrower one when that opens.
local narrowest = 32
local function exactBucket(due, delay)
  if delay == 0 then return 0 end
  local width = narrowest
  while delay > 64 * width do width = width * 32 end
  local opens = due - due % width
  return width == narrowest and opens + width or opens
end

-- lateBucket returns a bucket that opens after the due time, by at most a 64th of the delay or the narrowest width.
local function lateBucket(due, delay)
  local width = narrowest
  while delay >= 128 * width do width = width * 2 end
  return due - due % width + width
end

-- wait lets an entry wait from now on. It returns the time of its bucket, or false if the entry was deleted.
--
-- The entry's owner is a bucket, which is not read before the time in its name. In an open bucket, the entry is due when
-- its idle time reaches the horizon. In a crowded group the bucket alone delays it, so that the entries' times only rise.
local function wait(id, count, now, delay)
  local due, opens = now + delay, nil
  -- A longer wait could reach the idle time of twice the horizon, by which claim.lua finds entries without an owner.
  if delay > 0 and delay < horizon / 2 and isCrowded() then
    opens = lateBucket(due, delay)
    due = now
  else
    opens = exactBucket(due, delay)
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
