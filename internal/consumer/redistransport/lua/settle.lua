-- Settles and renews entries that the owner still has with the same delivery count.
-- ARGV: group, owner, when to delete acked entries ("never", "always", or "alone" if the stream has no other group), the
-- lowest and the highest id, how many entries the owner has at most (0 if unknown), and a number n. Then come n ids to
-- ack at their first delivery, which is the usual case, and then id, count and action of each other entry.
-- An action is "ack", "renew", or a delay in milliseconds after "+" for a retry or "=" for a wait that spends no count.
-- Returns the index of each entry that is not the owner's, and the negated index of each that was deleted.
local index, size = tonumber(ARGV[7]), 0

local function ack(...)
  redis.call('XACK', key, group, ...)
  if ARGV[3] == 'always' or ARGV[3] == 'alone' and #redis.call('XINFO', 'GROUPS', key) == 1 then
    redis.call('XDEL', key, ...)
  end
end

-- An owner that still has that many entries has lost none. Counting them is cheaper than listing them.
if index == #ARGV - 7 then
  for _, consumer in ipairs(redis.call('XPENDING', key, group)[4] or {}) do
    if consumer[1] == owner and consumer[2] == ARGV[6] then
      ack(unpack(ARGV, 8))
      return {}
    end
  end
end

local counts, acked, failed, now = {}, {}, {}, nil
local pending = redis.call('XPENDING', key, group, ARGV[4], ARGV[5], '2000000000', owner)
for i = 1, #pending do
  local p = pending[i]
  counts[p[1]] = p[4]
end
for i = 1, index do
  local id = ARGV[7 + i]
  if counts[id] == 1 then
    size = size + 1
    acked[size] = id
  else
    failed[#failed + 1] = i
  end
end
for i = 8 + index, #ARGV, 3 do
  local id, count, action = ARGV[i], tonumber(ARGV[i + 1]), ARGV[i + 2]
  index = index + 1
  if counts[id] ~= count then
    failed[#failed + 1] = index
  elseif action == 'ack' then
    acked[#acked + 1] = id
  elseif action == 'renew' then
    if #redis.call('XCLAIM', key, group, owner, 0, id, 'JUSTID') == 0 then failed[#failed + 1] = -index end
  else
    counts[id] = nil -- a renewal later in the batch would take the entry back
    now = now or clock()
    if action:sub(1, 1) == '=' then count = count - 1 end
    if not wait(id, count, now, tonumber(action:sub(2))) then failed[#failed + 1] = -index end
  end
end
if #acked > 0 then ack(unpack(acked)) end
return failed
