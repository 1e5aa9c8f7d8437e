-- Claims entries that are due. With a lease, it also claims those whose lease has expired, and deletes dead consumers.
-- ARGV: group, owner, the most entries and bytes to claim, the most entries to move between buckets, the lease or 0,
-- the longest pause, and the prefix of the record of the group's age, or "" if it needs none.
-- Times are in milliseconds.
-- Returns the entries as id, fields and count; the ids of deleted entries; the pause until the next call, which is 0 if
-- work is left; the name of another client's consumer, or ""; and the server's time.
local want, bytes, moves, lease = tonumber(ARGV[3]), tonumber(ARGV[4]), tonumber(ARGV[5]), tonumber(ARGV[6])
local entries, deleted, foreign, owned, now = {}, {}, '', 0, clock()
local again = now + ARGV[7]

-- take claims a pending entry. The deliveries to another client do not count.
local function take(p, others)
  if want == 0 then return end
  local count = others and 1 or math.min(p[4], 2 ^ 30) + 1 -- XNACK FATAL sets the largest int64
  local entry = redis.call('XCLAIM', key, group, owner, 0, p[1], 'RETRYCOUNT', count)[1]
  want = want - 1
  if not entry then
    deleted[#deleted + 1] = p[1]
    return
  end
  entries[#entries + 1] = {entry[1], entry[2], count}
  for _, text in ipairs(entry[2]) do bytes = bytes - #text end
  if bytes <= 0 then want = 0 end
end

local function open(bucket)
  while want > 0 and moves > 0 do
    local pending = redis.call('XPENDING', key, group, '-', '+', math.max(want, 32), bucket)
    if #pending == 0 then return retire(bucket) end
    now = clock() -- after the idle times were read, so that a move never shortens a wait
    for _, p in ipairs(pending) do
      if p[3] >= horizon then
        take(p)
      else
        local opens = wait(p[1], p[4], now, horizon - p[3])
        if opens then again = math.min(again, opens) else deleted[#deleted + 1] = p[1] end
        moves = moves - 1
      end
    end
  end
end

if lease > 0 then -- this reads nothing, and shows the owner as alive
  redis.call('XREADGROUP', 'GROUP', group, owner, 'COUNT', 1, 'STREAMS', key, '18446744073709551615-0')
end
local consumers = redis.call('XINFO', 'CONSUMERS', key, group)
local hasRecord = ARGV[8] == ''
for _, c in ipairs(consumers) do
  owned = owned + field(c, 'pending')
  hasRecord = hasRecord or field(c, 'name'):sub(1, #ARGV[8]) == ARGV[8]
end
if not hasRecord then -- this reads nothing, and creates the consumer; NOACK makes Redis 7.0 replicate that
  local record = string.format('%s%.0f000', ARGV[8], now + 1)
  redis.call('XREADGROUP', 'GROUP', group, record, 'COUNT', 1, 'NOACK', 'STREAMS', key, '18446744073709551615-0')
end
if lease > 0 and want > 0 and redis.call('XPENDING', key, group)[1] > owned then -- XNACK leaves entries without an owner
  for _, p in ipairs(redis.call('XPENDING', key, group, 'IDLE', 2 * horizon, '-', '+', want)) do take(p) end
end
for _, c in ipairs(consumers) do
  local name = field(c, 'name')
  if name:sub(1, #waiting) == waiting then
    local opens = tonumber(name:sub(#waiting + 2)) or 0
    if opens <= now then open(name) else again = math.min(again, opens) end
  elseif lease > 0 then
    -- Consumers can have different leases, so each has its own in its name. A name without one gets our lease.
    local others = name:sub(1, #ours) ~= ours
    local its = not others and name:match('%-(%d+)$', #ours + 1)
    if want > 0 and field(c, 'pending') > 0 then
      for _, p in ipairs(redis.call('XPENDING', key, group, 'IDLE', its or lease, '-', '+', want, name)) do
        take(p, others)
      end
    end
    if field(c, 'idle') > math.max(lease, its and active or 0) then -- a resting consumer is seen rarely
      retire(name)
    elseif others then
      foreign = name
    end
  end
end
return {entries, deleted, (want == 0 or moves <= 0) and 0 or math.max(1, again - now), foreign, now}
