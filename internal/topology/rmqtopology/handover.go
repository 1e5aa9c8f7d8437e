package rmqtopology

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// HoldRef describes a hold queue, as the ladder resource passes it to the topic resource. A ladder is a topic's set
// of hold queues, with one tier for each retry delay.
type HoldRef struct {
	// Name is the queue's name.
	Name string
	// Delay is how long the queue holds a message.
	Delay time.Duration
	// Shard numbers the hold queues of one tier, from 0. A tier has several queues if its delay is staggered for
	// jitter, or if a sequenced topic has several work queues.
	Shard int
	// Route is the route to the hold queue, and is allowed only with [topology.Custom]. Nil is the default exchange.
	Route *topology.ManifestRoute
}

// HoldRefs returns the hold queues among the objects, to pass to a topic.
func (o Objects) HoldRefs() []HoldRef {
	var refs []HoldRef
	for _, q := range o.Queues {
		if q.Role == topology.RoleHold {
			refs = append(refs, HoldRef{Name: q.Name, Delay: q.Delay, Shard: q.Shard})
		}
	}
	return refs
}

// WithHoldQueues returns the spec with the ladder that refs describe. refs must be in the ladder's order: tier by tier,
// shard 0 first. It refuses names that the convention would not give this topic, because such queues would send expired
// messages to another topic. A sequenced topic's ladder must have the same shards as the topic.
func (s Spec) WithHoldQueues(refs []HoldRef) (Spec, error) {
	s.HoldDelays, s.shardDelays, s.JitterShards, s.JitterFactor = nil, nil, 0, 0
	if s.isCustom() {
		return s.withCustomHolds(refs)
	}
	var tiers [][]time.Duration
	for i, ref := range refs {
		last := len(tiers) - 1
		switch {
		case ref.Route != nil:
			return Spec{}, fmt.Errorf("hold queue %d (%q) has an exchange or a routing key, which the %s convention computes; leave them out, or set convention = %q",
				i+1, ref.Name, s.Convention.OrDefault(), topology.Custom)
		case ref.Shard == 0:
			s.HoldDelays = append(s.HoldDelays, ref.Delay)
			tiers = append(tiers, []time.Duration{ref.Delay})
		case last < 0 || ref.Shard != len(tiers[last]):
			return Spec{}, fmt.Errorf("hold queue %d (%q) is shard %d out of order; pass the ladder's queues unchanged", i+1, ref.Name, ref.Shard)
		case s.SequenceShards > 0 && ref.Delay != tiers[last][0]:
			return Spec{}, fmt.Errorf("hold queue %d (%q) waits %s, but shard 0 waits %s; pass the ladder's queues unchanged",
				i+1, ref.Name, topology.ShowDuration(ref.Delay), topology.ShowDuration(tiers[last][0]))
		default:
			tiers[last] = append(tiers[last], ref.Delay)
		}
		tier := len(s.HoldDelays) - 1
		if want := s.holdQueueName(tier, s.HoldDelays[tier], ref.Shard); want != ref.Name {
			return Spec{}, fmt.Errorf("hold queue %d is %q, but under the %s convention topic %q expects %q; "+
				"pass the queues of this topic's own ladder%s",
				i+1, ref.Name, s.Convention.OrDefault(), s.Topic, want, s.shardHint())
		}
	}
	for tier, shards := range tiers {
		switch {
		case s.SequenceShards > 0 && len(shards) != s.SequenceShards:
			return Spec{}, fmt.Errorf("tier %d has the hold queues of %d shards and topic %q has %d; give the ladder the topic's sequence_shards", tier, len(shards), s.Topic, s.SequenceShards)
		case len(shards) != len(tiers[0]):
			return Spec{}, fmt.Errorf("tier %d has %d shards and tier 0 has %d; pass the ladder's queues unchanged", tier, len(shards), len(tiers[0]))
		}
	}
	if len(tiers) > 0 && s.SequenceShards == 0 {
		s.shardDelays, s.JitterShards = tiers, len(tiers[0])
	}
	return s, nil
}

// shardHint returns extra advice for a ladder error, if the convention shards its sequenced topics.
func (s Spec) shardHint() string {
	if schemeOf(s.Convention).shard == nil {
		return ""
	}
	return ", with the same sequence_shards as the topic"
}

// RecogniseLadder finds the topic's hold queues among a broker's queues, by their names, dead-letter routing keys and
// x-message-ttl. sequenceShards is the number of shards if they belong to a sharded sequenced topic, and otherwise 0.
func (id Identity) RecogniseLadder(queues []Queue) (refs []HoldRef, sequenceShards int) {
	refs = recogniseHolds(queues, id.WorkQueueName(), id.HoldQueueName)
	if len(refs) > 0 || id.ShardQueueName(0) == "" {
		return refs, 0
	}
	for shard := range MaxSequenceShards {
		shardRefs := recogniseHolds(queues, id.ShardQueueName(shard),
			func(tier int, delay time.Duration, jitterShard int) string {
				if jitterShard > 0 {
					return "" // a shard's tiers are not split
				}
				return id.shardHoldQueueName(tier, delay, shard)
			})
		if len(shardRefs) == 0 {
			break
		}
		for i := range shardRefs {
			shardRefs[i].Shard = shard
		}
		refs, sequenceShards = append(refs, shardRefs...), shard+1
	}
	slices.SortStableFunc(refs, func(a, b HoldRef) int { return cmp.Compare(a.Delay, b.Delay) })
	return refs, sequenceShards
}

// recogniseHolds finds the hold queues that return their messages to workQueue.
func recogniseHolds(
	queues []Queue, workQueue string, holdName func(tier int, delay time.Duration, shard int) string,
) []HoldRef {
	ttlByName := map[string]time.Duration{}
	for _, q := range queues {
		ttl, ok := q.Arguments[ArgMessageTTL].(int64)
		if ok && q.Arguments[ArgDeadLetterKey] == workQueue {
			ttlByName[q.Name] = time.Duration(ttl) * time.Millisecond
		}
	}
	candidates := slices.SortedFunc(maps.Keys(ttlByName), func(a, b string) int {
		return cmp.Or(cmp.Compare(ttlByName[a], ttlByName[b]), cmp.Compare(a, b))
	})
	var refs []HoldRef
	for tier := 0; ; tier++ {
		at := slices.IndexFunc(candidates, func(c string) bool { return holdName(tier, ttlByName[c], 0) == c })
		if at < 0 {
			return refs
		}
		first := candidates[at]
		candidates = slices.Delete(candidates, at, at+1)
		refs = append(refs, HoldRef{Name: first, Delay: ttlByName[first]})
		for shard := 1; ; shard++ {
			shardName := holdName(tier, ttlByName[first], shard)
			delay, found := ttlByName[shardName]
			if !found {
				break
			}
			refs = append(refs, HoldRef{Name: shardName, Delay: delay, Shard: shard})
		}
	}
}
