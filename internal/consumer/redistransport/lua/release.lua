-- Releases an owner's entries without spending their count, and then deletes the owner.
-- ARGV: group, owner, the most entries to release. Returns how many it found, and the ids of those that were deleted.
local pending, deleted, now = redis.call('XPENDING', key, group, '-', '+', ARGV[3], owner), {}, clock()
for _, p in ipairs(pending) do
  if not wait(p[1], math.max(0, p[4] - 1), now, 0) then deleted[#deleted + 1] = p[1] end
end
retire(owner)
return {#pending, deleted}
