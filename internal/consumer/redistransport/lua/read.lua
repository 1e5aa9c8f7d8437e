-- Reads new entries, and counts those that were deleted before the group reached them. Redis 8.8 and Valkey 9 add them
-- to the group's entries-read in this read, which is the last moment at which the loss shows.
-- ARGV: group, owner, the most entries to read, and 1 if the group needs every entry that the stream ever had.
-- Returns the entries, and that count.
local function progress()
  for _, g in ipairs(redis.call('XINFO', 'GROUPS', key)) do
    if field(g, 'name') == group then return field(g, 'entries-read'), field(g, 'last-delivered-id') end
  end
end

local before, position = progress()
local reply = redis.call('XREADGROUP', 'GROUP', group, owner, 'COUNT', ARGV[3], 'STREAMS', key, '>')
if not reply then return {{}, 0} end
local entries, after = reply[1][2], progress()

if position == '0-0' then
  before = ARGV[4] == '1' and (before or 0)
elseif redis.call('XLEN', key) < 10 then
  before = false -- a counter from Redis 7.0 is corrected in the same way, and MAXLEN leaves more entries
end
return {entries, before and after and after - before - #entries or 0}
