-- Deletes the oldest entries, as far as every group has acked them.
-- ARGV: group, owner, the age in milliseconds until which entries are kept, about the most entries to delete.
-- Returns "more" if more may be left, "pinned" if an old pending entry keeps many acked ones, or "done".
local function sortable(id)
  local ms, seq = id:match('(%d+)-(%d+)')
  return ('0'):rep(20 - #ms) .. ms .. ('0'):rep(20 - #seq) .. seq
end

local floor
local function keep(id)
  if not floor or sortable(id) < sortable(floor) then floor = id end
end

local groups = redis.call('XINFO', 'GROUPS', key)
for _, g in ipairs(groups) do
  local ms, seq = field(g, 'last-delivered-id'):match('(%d+)-(%d+)')
  keep(ms .. '-' .. (#seq < 14 and seq + 1 or seq)) -- Lua cannot count in 64 bits
  local oldest = redis.call('XPENDING', key, field(g, 'name'), '-', '+', 1)[1]
  if oldest then keep(oldest[1]) end
end
if not floor then return 'done' end
if ARGV[3] ~= '0' then keep(string.format('%.0f-0', math.max(0, clock() - ARGV[3]))) end
-- Only approximate trimming has a limit. It leaves part of one node.
if redis.call('XTRIM', key, 'MINID', '~', floor, 'LIMIT', ARGV[4]) > ARGV[4] / 2 then return 'more' end
redis.call('XTRIM', key, 'MINID', floor)
local acked = redis.call('XLEN', key) - field(groups[1], 'pending') - (field(groups[1], 'lag') or 0)
return acked > 1000 and 'pinned' or 'done'
