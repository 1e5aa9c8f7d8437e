package rmqtopology

import (
	"cmp"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// MaxSequenceShards bounds the queues that one sequenced topic is spread over.
const MaxSequenceShards = 1000

// An exchange of type ExchangeConsistentHash spreads messages over the queues that are bound to it, by a hash of
// their routing key: messages of one key go to one queue. The type is not built in: [ConsistentHashPlugin], which
// comes with RabbitMQ, has to be enabled.
const (
	ExchangeConsistentHash = "x-consistent-hash"
	ConsistentHashPlugin   = "rabbitmq_consistent_hash_exchange"
)

// shardWeight is a shard's binding key, which is its number of buckets in the hash ring. All shards weigh the same.
const shardWeight = "1"

// SequenceExchangeName is the exchange that spreads a sequenced topic over its shards, or "" if the convention has
// none.
func (id Identity) SequenceExchangeName() string {
	if exchange := schemeOf(id.Convention).shardExchange; exchange != nil {
		return exchange(id.base())
	}
	return ""
}

// ShardQueueName names a sequenced topic's shard (from 0). It is "" if the convention has no shards. Shards are work
// queues, so their names do not include the consumer group.
func (id Identity) ShardQueueName(shard int) string {
	if name := schemeOf(id.Convention).shard; name != nil {
		return name(id.Topic, shard)
	}
	return ""
}

// shardHoldQueueName names a tier's hold queue that returns messages to the given shard.
func (id Identity) shardHoldQueueName(tier int, delay time.Duration, shard int) string {
	return id.names().HoldQueueOf(schemeOf(id.Convention).shard(id.base(), shard), tier, delay)
}

// validateSequence refuses settings that would break the order of a key's messages. [Spec.ValidateLadder] checks the
// number of shards, because a ladder has shards too.
func (s Spec) validateSequence() error {
	scheme := schemeOf(s.Convention)
	switch strategy := s.Retry.StrategyOrDefault(); {
	case !s.Sequenced && s.SequenceShards > 0:
		return topology.Attribute("sequence_shards").Errorf(
			"%d has no effect: topic %q is not sequenced; set sequenced = true, or leave it out", s.SequenceShards, s.Topic)
	case !s.Sequenced:
		return nil
	case scheme.noSequenceReason != "":
		return fmt.Errorf("the %s convention does not support sequenced topics: %s",
			s.Convention.OrDefault(), scheme.noSequenceReason)
	case scheme.shard != nil && s.SequenceShards == 0:
		return fmt.Errorf("topic %q is sequenced and has no sequence_shards, which the %s convention requires; "+
			"set it to the applications' routing_shards (8 by default)", s.Topic, s.Convention.OrDefault())
	case reorderReasons[strategy] != "":
		return fmt.Errorf("retry strategy %q: topic %q is sequenced, and %s; use %q, or leave sequenced out",
			strategy, s.Topic, reorderReasons[strategy], topology.InPlace)
	case s.maxPriority() > 0:
		return topology.Attribute("max_priority").Errorf(
			"%d: topic %q is sequenced, and a higher-priority message would overtake others with the same key; leave it out",
			s.maxPriority(), s.Topic)
	}
	return nil
}

// reorderReasons says how a strategy breaks the order of a key's messages.
var reorderReasons = map[topology.Strategy]string{
	topology.BrokerDelayed: "a delayed message would return behind later messages with the same key",
	topology.Republish:     "a republished message would return behind later messages with the same key",
	topology.Hybrid:        "a republished message would return behind later messages with the same key",
}

// validateShards refuses a number of shards that the convention does not have.
func (s Spec) validateShards() error {
	scheme := schemeOf(s.Convention)
	switch {
	case s.SequenceShards < 0 || s.SequenceShards > MaxSequenceShards:
		return topology.Attribute("sequence_shards").Errorf("%d: use 1 to %d", s.SequenceShards, MaxSequenceShards)
	case s.SequenceShards > 0 && scheme.shard == nil:
		return topology.Attribute("sequence_shards").Errorf(
			"%d: under the %s convention a sequenced topic has one work queue, only %s has shards; leave it out",
			s.SequenceShards, s.Convention.OrDefault(), topology.Shove)
	case s.SequenceShards == 0:
		return nil
	}
	return cmp.Or(s.validateDerived(s.SequenceExchangeName()), s.validateDerived(s.ShardQueueName(s.SequenceShards-1)))
}

// shards spreads the work queue over shards, which have its type and arguments.
func (s Spec) shards(work Queue) Objects {
	exchange := s.SequenceExchangeName()
	out := Objects{Exchanges: []Exchange{{Name: exchange, Type: ExchangeConsistentHash}}}
	for shard := range s.SequenceShards {
		queue := work
		queue.Name, queue.Shard, queue.Arguments = s.ShardQueueName(shard), shard, work.Arguments.Clone()
		out.Queues = append(out.Queues, queue)
		out.Bindings = append(out.Bindings, bindQueue(exchange, queue.Name, shardWeight))
	}
	return out
}

// RecogniseShards counts a sequenced topic's shards among a broker's queues, from shard 0 up to the first gap.
func (id Identity) RecogniseShards(queues []Queue) int {
	if id.ShardQueueName(0) == "" {
		return 0
	}
	names := map[string]bool{}
	for _, q := range queues {
		names[q.Name] = true
	}
	shards := 0
	for shards < MaxSequenceShards && names[id.ShardQueueName(shards)] {
		shards++
	}
	return shards
}
