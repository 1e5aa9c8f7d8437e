#!lua flags=allow-oom
-- Adds a copy of an entry to the stream KEYS[2], and acks the entry in KEYS[1]. If adding fails, the entry stays pending.
-- It also runs when memory is full, because the original keeps the stream from being trimmed.
-- ARGV: group, owner, id, count, then the copy's fields. Count 0 says that the entry was deleted, so it has no owner.
-- Returns "moved", "lost" if the entry is not the owner's, or "missing" if KEYS[2] is.
if ARGV[4] ~= '0' then
  local p = redis.call('XPENDING', KEYS[1], ARGV[1], ARGV[3], ARGV[3], 1, ARGV[2])[1]
  if not p or p[4] ~= tonumber(ARGV[4]) then return 'lost' end
end
if not redis.call('XADD', KEYS[2], 'NOMKSTREAM', '*', unpack(ARGV, 5)) then return 'missing' end
redis.call('XACK', KEYS[1], ARGV[1], ARGV[3])
return 'moved'
