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
	libraryKeys := []string{ArgQueueType}
	switch q.Role {
	case topology.RoleHold:
		libraryKeys = append(libraryKeys, ArgMessageTTL, ArgDeadLetterExchange, ArgDeadLetterKey)
	case topology.RoleDeadLetter:
		if scheme.hasUnlimitedDLQ && q.Type == Quorum && q.Arguments[ArgDeliveryLimit] == int64(-1) {
			libraryKeys = append(libraryKeys, ArgDeliveryLimit)
		}
	case topology.RoleWork:
		if scheme.deadLetterExchange != nil {
			libraryKeys = append(libraryKeys, ArgDeadLetterExchange, ArgDeadLetterKey)
		}
		if scheme.maxPriority > 0 {
			libraryKeys = append(libraryKeys, ArgMaxPriority)
		}
		if topic, _ := c.SplitReserved(q.Name); topic != "" { // a shard of a sequenced topic
			libraryKeys = append(libraryKeys, ArgSingleActiveConsumer)
		}
	}
	for _, key := range slices.Sorted(maps.Keys(q.Settings())) {
		switch _, isArgument := q.Arguments[key]; {
		case isArgument && !slices.Contains(libraryKeys, key):
			extra = append(extra, key)
		case !isArgument && slices.Contains(libraryKeys, key):
			missing = append(missing, key)
		}
	}
	return extra, missing
}

// LibraryDeadLetterType is the type that the convention's library gives the dead-letter queue if that follows the work
// queue's type. It is "" under other conventions, and for a queue with a custom name, which no library declares.
func (s Spec) LibraryDeadLetterType() topology.QueueType {
	if s.isCustom() || schemeOf(s.Convention).failureQueueType != "" || s.DeadLetterQueue != s.DeadLetterQueueName() {
		return ""
	}
	return s.queueType()
}

// MissingTiers returns how many more hold queues the convention's library uses than the topic has. The last delay
// repeats in those queues.
func (s Spec) MissingTiers() int {
	if !schemeOf(s.Convention).hasHoldPerAttempt || len(s.HoldDelays) == 0 {
		return 0
	}
	return max(0, s.Retry.MaxRetries-len(s.HoldDelays))
}
