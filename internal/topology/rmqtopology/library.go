package rmqtopology

import (
	"maps"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// LibraryMismatch compares the queue's arguments with the default declaration of the convention's library: the
// third-party client, such as shove, that the convention comes from. The result extra lists the arguments that only the
// queue has. The result missing lists the arguments that the library declares, but the queue has in its policy instead.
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

// LibraryDeadLetterType returns the work queue's type if the convention's library declares the dead-letter queue with
// that same type. It returns "" for other conventions. It also returns "" if the dead-letter queue does not have the
// convention's name, because no library declares such a queue.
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
