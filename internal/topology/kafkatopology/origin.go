package kafkatopology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// queueOf returns the name of the work queue that a dead letter failed in, given the Kafka topic (o.Stream) and perhaps
// the group from its headers. Each group of a Kafka topic counts as a separate work queue. If no work queue matches,
// queueOf does not guess, because a replay could then reach only the wrong group. It returns the Kafka topic's name if
// that is safe, and otherwise a placeholder such as "orders (group unknown)".
func queueOf(m topology.Manifest, o topology.Origin) string {
	topics := []topology.Manifest{m}
	if m.Discovery != nil {
		topics = append(topics, m.Discovery.Topics...)
	}
	readers := readersOf(topics, o)
	if base, suffix := topology.Spring.SplitDerived(o.Stream); strings.HasPrefix(suffix, "-retry") &&
		!slices.ContainsFunc(readers, func(t topology.Manifest) bool { return len(FailureQueues(t)) > 0 }) {
		// The record failed in one of Spring's retry topics. Strip the suffix, which that topic and its group share, to
		// get the work topic and the work group.
		o.Stream, o.Group = base, strings.TrimSuffix(o.Group, suffix)
		readers = readersOf(topics, o)
	}
	if o.Group == "" { // keep only the groups that share a dead-letter or parked queue with m
		isOwnFailureQueue := func(q topology.KafkaQueue) bool { return HasFailureQueue(m, q.Topic) }
		readers = slices.DeleteFunc(readers, func(t topology.Manifest) bool {
			return !slices.ContainsFunc(FailureQueues(t), isOwnFailureQueue)
		})
	}
	if len(readers) == 1 || len(readers) > 1 && o.Group != "" {
		return readers[0].WorkQueue.Name
	}
	hasOriginName := func(t topology.Manifest) bool { return t.WorkQueue.Name == o.Stream }
	replaysToAllGroups := func(t topology.Manifest) bool { return hasOriginName(t) && ReplayTarget(t) == o.Stream }
	// No single reader was found. Return the Kafka topic's plain name only if it cannot select the wrong group: either
	// no work queue has that name, or that work queue replays to the work topic, which all groups read.
	if o.Group == "" && !slices.ContainsFunc(topics, hasOriginName) ||
		slices.ContainsFunc(topics[1:], replaysToAllGroups) {
		return o.Stream
	}
	return fmt.Sprintf("%s (group %s)", o.Stream, cmp.Or(o.Group, "unknown"))
}

// readersOf lists the topics whose consumers read the origin's Kafka topic, in the origin's group if that is known.
func readersOf(topics []topology.Manifest, o topology.Origin) (readers []topology.Manifest) {
	matchesOrigin := func(q topology.KafkaQueue) bool {
		return q.Topic == o.Stream && q.Group != "" && (o.Group == "" || q.Group == o.Group)
	}
	for _, t := range topics {
		if t.WorkQueue.Kafka != nil && slices.ContainsFunc(Sources(t), matchesOrigin) &&
			(len(readers) == 0 || readers[0].WorkQueue.Name != t.WorkQueue.Name) { // m may be listed twice
			readers = append(readers, t)
		}
	}
	return readers
}

// HasFailureQueue reports whether a Kafka topic is the dead-letter or parked queue of a topic.
func HasFailureQueue(m topology.Manifest, topic string) bool {
	return slices.ContainsFunc(FailureQueues(m), func(q topology.KafkaQueue) bool { return q.Topic == topic })
}
