package rmqtopology

import (
	"crypto/md5" //nolint:gosec // the rabbitkit convention spreads messages by it; nothing is protected
	"math"
	"math/big"
	"time"
)

// shardTTL returns the TTL in milliseconds of one shard of a tier. A tier is one retry delay, and its shards are the
// hold queues that it is split into. The shards of a sequenced topic all have the tier's delay. Other shards have the
// delay that the ladder's Terraform resource supplied, or else a delay computed from the jitter factor.
func (s Spec) shardTTL(tier, shard int) int64 {
	if s.SequenceShards > 0 {
		return s.HoldDelays[tier].Milliseconds()
	}
	if s.shardDelays != nil {
		return s.shardDelays[tier][shard].Milliseconds()
	}
	return shardTTL(s.HoldDelays[tier], shard, s.JitterShards, s.JitterFactor)
}

// shardTTL is the delay in milliseconds of one of a tier's shards. Shard 0 has
// the delay itself; the others spread over ±factor around it.
func shardTTL(delay time.Duration, shard, shards int, factor float64) int64 {
	ms := delay.Milliseconds()
	if shard == 0 || shards < 2 {
		return ms
	}
	multiplier := 1 + factor
	if shards > 2 {
		// Spread the shards from 1 on evenly between 1-factor and 1+factor. The outer float64 conversion prevents a
		// fused multiply-add, which would round differently on some processors.
		multiplier = 1 + float64(factor*(-1+2*float64(shard-1)/float64(shards-2)))
	}
	return max(1, int64(math.Floor(float64(ms)*multiplier)))
}

// JitterFactorOf infers the jitter factor from the delays of a ladder's shards, to four decimals. It is 0 if no tier is
// split. Otherwise it is a valid factor, above 0 and below 1, even if no valid factor produces these delays.
func JitterFactorOf(refs []HoldRef) float64 {
	var tierDelay time.Duration
	spread, longest := 0.0, time.Duration(0)
	shards := 0
	for _, ref := range refs {
		shards = max(shards, ref.Shard+1)
		switch {
		case ref.Shard == 0:
			tierDelay = ref.Delay
		case ref.Shard == 1 && tierDelay > longest: // the longest tier is most precise: delays are whole milliseconds
			longest, spread = tierDelay, math.Abs(float64(ref.Delay)/float64(tierDelay)-1)
		}
	}
	if shards < 2 {
		return 0
	}
	return min(max(math.Round(spread*1e4)/1e4, 1e-4), 1-1e-4)
}

// ShardOf is the shard a message belongs to: the MD5 of its id as a big-endian
// integer, modulo the number of shards; 0 without an id.
func ShardOf(messageID string, shards int) int {
	if messageID == "" || shards < 2 {
		return 0
	}
	sum := md5.Sum([]byte(messageID)) //nolint:gosec // see the import
	return int(new(big.Int).Mod(new(big.Int).SetBytes(sum[:]), big.NewInt(int64(shards))).Int64())
}
