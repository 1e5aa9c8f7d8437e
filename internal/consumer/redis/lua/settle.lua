-- Settles and renews entries that the owner still has with the same delivery count.
-- ARGV: group, owner, whether to delete acked entries, the lowest and the highest id, then id, count and action of each entry.
-- An action is "ack", "renew", or a delay in milliseconds after "+" for a retry or "=" for a wait that spends no count.
-- Returns the index of each entry that is not the owner's, and the negated index of each that was deleted.
local counts, acked, failed, now = {}, {}, {}, nil
for _, p in ipairs(redis.call('XPENDING', key, group, ARGV[4], ARGV[5], 2 ^ 31, owner)) do
  counts[p[1]] = p[4]
end
for i = 6, #ARGV, 3 do
  local id, count, action, index = ARGV[i], tonumber(ARGV[i + 1]), ARGV[i + 2], i / 3 - 1
  if counts[id] ~= count then
    failed[#failed + 1] = index
  elseif action == 'ack' then
    acked[#acked + 1] = id
  elseif action == 'renew' then
    if #redis.call('XCLAIM', key, group, owner, 0, id, 'JUSTID') == 0 then failed[#failed + 1] = -index end
  else
    now = now or clock()
    if action:sub(1, 1) == '=' then count = count - 1 end
    if not wait(id, count, now, tonumber(action:sub(2))) then failed[#failed + 1] = -index end
  end
end
if #acked > 0 then
  redis.call('XACK', key, group, unpack(acked))
  if ARGV[3] == '1' then redis.call('XDEL', key, unpack(acked)) end
end
return failed
