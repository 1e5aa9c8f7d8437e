package rmqtopology

import (
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// implicitDeliveryLimit is the limit that 4.x brokers give a quorum queue that
// states none; 3.10 gives none.
const implicitDeliveryLimit = 20

// Spec is the configuration of one topic and all its queues. A resource that owns only a part of the topic fills in the
// fields that it knows.
type Spec struct {
	Identity
	// QueueType is the work queue's type; "" is the convention's default.
	QueueType topology.QueueType
	// DeadLetterQueue is the dead-letter queue's name, or "" for none. It may differ from the convention's name.
	DeadLetterQueue string
	// ParkedQueue is the parked queue's name; "" is none.
	ParkedQueue string
	// AllowMessageLoss accepts a topic without a dead-letter queue, whose rejected messages are discarded.
	AllowMessageLoss bool
	// HoldDelays are the delays of the ladder, which is the topic's set of hold queues, shortest first. Each delay
	// is a tier. Empty means no ladder.
	HoldDelays []time.Duration
	// JitterShards splits every tier into this many hold queues with staggered delays; 0 and 1 do not split.
	JitterShards int
	// JitterFactor is how far the delays of shards spread, from 0 to below 1.
	JitterFactor float64
	// shardDelays are the delays of each tier's shards, as the ladder's Terraform resource supplied them. If it is nil,
	// they are computed.
	shardDelays [][]time.Duration
	// customHolds are the hold queues that the configuration names, one for each of HoldDelays. Only a topic with the
	// convention [topology.Custom], which derives no names, has them.
	customHolds []HoldRef
	// DeliveryLimit is the work queue's x-delivery-limit. 0 uses the convention's default.
	DeliveryLimit int
	// MaxPriority is the work queue's x-max-priority. Nil uses the convention's default, and 0 omits the argument.
	MaxPriority *int
	// Limits are the work queue's length limits and TTL, by argument name. See [LimitAttributes].
	Limits topology.Arguments
	// Retry is the retry policy.
	Retry topology.RetryPolicy
	// Sequenced keeps messages of one key in order: one consumer at a time receives them, also while they are retried.
	Sequenced bool
	// SequenceShards is the number of queues that a sequenced topic is spread over, by the hash of the routing key. 0
	// means a single work queue. [topology.Shove] requires shards.
	SequenceShards int
	// Park says how a message is parked if retries wait in place, that is, unacked in the consumer. "" is
	// [topology.ParkPublish] if the topic has a parked queue and uses [ViaPublish], and otherwise [topology.ParkReject].
	// [topology.Republish] always publishes to the parked queue if there is one.
	Park topology.ParkMode
	// IsParkedQueueUnused says that the parked queue is for other applications. Park then defaults to
	// [topology.ParkReject].
	IsParkedQueueUnused bool
	// DeadLetterVia says how a message that failed permanently reaches the dead-letter queue; "" leaves it to the
	// strategy and the convention.
	DeadLetterVia DeadLetterVia
	// Bindings route messages to the topic. Their destination is filled in: the work queue, or the hash exchange if
	// there are shards. Order and duplicates do not matter.
	Bindings []Binding
	// Extra has additional arguments for the queues of each role. They cannot replace computed arguments. They cannot
	// contain nulls, which the management API refuses.
	Extra map[topology.Role]topology.Arguments
}

// maxPriority is the work queue's x-max-priority; 0 is none.
func (s Spec) maxPriority() int {
	if s.MaxPriority != nil {
		return *s.MaxPriority
	}
	return schemeOf(s.Convention).maxPriority
}

// holdShards is the number of hold queues of a tier: one for every jittered delay, or for every shard of a sequenced topic.
func (s Spec) holdShards() int { return max(1, s.JitterShards, s.SequenceShards) }

// holdQueueName is [Identity.HoldQueueName], or the name of the hold queue of a sequenced topic's shard.
func (s Spec) holdQueueName(tier int, delay time.Duration, shard int) string {
	if s.SequenceShards > 0 {
		return s.shardHoldQueueName(tier, delay, shard)
	}
	return s.HoldQueueName(tier, delay, shard)
}

func (s Spec) queueType() topology.QueueType {
	if types := schemeOf(s.Convention).workTypes; s.QueueType == "" && len(types) > 0 {
		return types[0]
	}
	return s.QueueType
}

// ConsumerTimeout is how long the broker lets a consumer keep one of the topic's messages unacked.
func (s Spec) ConsumerTimeout() time.Duration {
	extra, _ := s.extraArguments(topology.RoleWork)
	return ConsumerTimeoutOf(extra)
}

// ConsumerTimeoutOf returns the consumer timeout of a queue with these settings.
func ConsumerTimeoutOf(settings topology.Arguments) time.Duration {
	if ms, ok := settings[ArgConsumerTimeout].(int64); ok {
		return time.Duration(ms) * time.Millisecond
	}
	return topology.DefaultConsumerTimeout
}
