package rmqtopology

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// LibraryMismatch compares the queue's arguments with those that the convention's library declares by default. extra
// are only on the queue. missing are only in the library's declaration, because the queue has them in its policy.
func (q Queue) LibraryMismatch(c topology.Convention) (extra, missing []string) {
	if c.OrDefault() == topology.Redeliver || c == topology.Custom {
		return nil, nil // no library declares its queues
	}
	scheme := schemeOf(c)
	declared := []string{ArgQueueType}
	switch q.Role {
	case topology.RoleHold:
		declared = append(declared, ArgMessageTTL, ArgDeadLetterExchange, ArgDeadLetterKey)
	case topology.RoleDeadLetter:
		if scheme.unlimitedDead && q.Type == Quorum && q.Arguments[ArgDeliveryLimit] == int64(-1) {
			declared = append(declared, ArgDeliveryLimit)
		}
	case topology.RoleWork:
		if scheme.deadExchange != nil {
			declared = append(declared, ArgDeadLetterExchange, ArgDeadLetterKey)
		}
		if scheme.maxPriority > 0 {
			declared = append(declared, ArgMaxPriority)
		}
		if topic, _ := c.Reserved(q.Name); topic != "" { // a shard of a sequenced topic
			declared = append(declared, ArgSingleActiveConsumer)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(q.Settings())) {
		switch _, isArgument := q.Arguments[key]; {
		case isArgument && !slices.Contains(declared, key):
			extra = append(extra, key)
		case !isArgument && slices.Contains(declared, key):
			missing = append(missing, key)
		}
	}
	return extra, missing
}

// LibraryDeadLetterType is the type that the convention's library gives the dead-letter queue if that follows the work
// queue's type. It is "" under other conventions, and for a queue with a custom name, which no library declares.
func (s Spec) LibraryDeadLetterType() topology.QueueType {
	if s.custom() || schemeOf(s.Convention).deadType != "" || s.DeadLetterQueue != s.DeadLetterQueueName() {
		return ""
	}
	return s.queueType()
}

// MissingTiers is the number of tiers that the convention's library uses beyond the ladder. The last delay repeats in
// them.
func (s Spec) MissingTiers() int {
	if !schemeOf(s.Convention).onePerAttempt || len(s.HoldDelays) == 0 {
		return 0
	}
	return max(0, s.Retry.MaxRetries-len(s.HoldDelays))
}
