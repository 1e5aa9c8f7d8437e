#!lua
-- Adds entries to the stream KEYS[1] if it has the group. Another client's XADD recreates a deleted stream without groups.
-- ARGV: group, then for each entry the number of its names and values, and those. Returns "" or an error for each.
-- The first line has a replica refuse the whole script. The client drops its connection only on such an error.
local found = false
for _, g in ipairs(redis.call('XINFO', 'GROUPS', KEYS[1])) do found = found or g[2] == ARGV[1] end
if not found then return redis.error_reply('NOGROUP the stream has no consumer group ' .. ARGV[1]) end
local results, i = {}, 2
while i <= #ARGV do
  local last = i + ARGV[i]
  local reply = redis.pcall('XADD', KEYS[1], 'NOMKSTREAM', '*', unpack(ARGV, i + 1, last))
  results[#results + 1] = type(reply) == 'table' and reply or ''
  i = last + 1
end
return results
