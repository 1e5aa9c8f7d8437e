-- Deletes the oldest entries, as far as every group has acked them.
-- ARGV: group, owner, the age in milliseconds until which entries are kept, about the most entries to delete, the id
-- that the last call returned, and about the most bytes to read.
-- Returns "more" if more may be left, or "done". While an old pending entry pins the stream, the script also deletes
-- the acked entries behind it, and returns the id up to which it has done so.
local function sortable(id)
  local ms, seq = id:match('(%d+)-(%d+)')
  return ('0'):rep(20 - #ms) .. ms .. ('0'):rep(20 - #seq) .. seq
end

local floor, oldest
local function keep(id)
  if not floor or sortable(id) < sortable(floor) then floor = id end
end

local groups = redis.call('XINFO', 'GROUPS', key)
for _, g in ipairs(groups) do
  local ms, seq = field(g, 'last-delivered-id'):match('(%d+)-(%d+)')
  keep(ms .. '-' .. (#seq < 14 and seq + 1 or seq)) -- Lua cannot count in 64 bits
  oldest = redis.call('XPENDING', key, field(g, 'name'), '-', '+', 1)[1]
  if oldest then keep(oldest[1]) end
end
if not floor then return {'done'} end
if ARGV[3] ~= '0' then keep(string.format('%.0f-0', math.max(0, clock() - ARGV[3]))) end
-- Only approximate trimming has a limit. It leaves part of one node.
if redis.call('XTRIM', key, 'MINID', '~', floor, 'LIMIT', ARGV[4]) > ARGV[4] / 2 then return {'more', ARGV[5]} end
redis.call('XTRIM', key, 'MINID', floor)
if not oldest or #groups > 1 or ARGV[3] ~= '0' then return {'done'} end

-- A stream is pinned if many delivered entries follow one that has been pending for a second. They are counted, because
-- the group's lag is wrong after a restart of Redis 7.0. Fewer are left to XTRIM, because XDEL makes the lag unknown.
local many, pinned = 1000, ARGV[5] ~= '' and sortable(floor) <= sortable(ARGV[5])
if not pinned and (oldest[3] < 1000 or redis.call('XLEN', key) - field(groups[1], 'pending') <= many) then
  return {'done'}
end
local cursor, last = pinned and ARGV[5] or floor, sortable(field(groups[1], 'last-delivered-id'))
local ids, bytes, ended = {}, tonumber(ARGV[6]), false
while #ids < many and bytes > 0 and not ended do
  local reply = redis.call('XREAD', 'COUNT', 1, 'STREAMS', key, cursor)
  local entry = reply and reply[1][2][1]
  ended = not entry or sortable(entry[1]) > last
  if not ended then
    cursor, ids[#ids + 1] = entry[1], entry[1]
    for _, text in ipairs(entry[2]) do bytes = bytes - #text end
  end
end
if ended and not pinned then return {'done'} end
local deleted = 0
for _, id in ipairs(ids) do
  if #redis.call('XPENDING', key, field(groups[1], 'name'), id, id, 1) == 0 then
    deleted = deleted + redis.call('XDEL', key, id)
  end
end
-- Among many waiting retries there is little to delete, so the scan goes on at the pace of the sweeps.
return {(ended or deleted < #ids / 2) and 'done' or 'more', cursor}
