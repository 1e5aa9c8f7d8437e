package kafkatopology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// queueOf names the work queue of a dead letter that records its Kafka topic, and perhaps its group. If there is none,
// it returns a name that no work queue has, so that a replay does not go to another group alone.
func queueOf(m topology.Manifest, o topology.Origin) string {
	topics := []topology.Manifest{m}
	if m.Discovery != nil {
		topics = append(topics, m.Discovery.Topics...)
	}
	readers := readersOf(topics, o)
	if base, ending := topology.Spring.DerivedFrom(o.Stream); strings.HasPrefix(ending, "-retry") &&
		!slices.ContainsFunc(readers, func(t topology.Manifest) bool { return len(FailureQueues(t)) > 0 }) {
		o.Stream, o.Group = base, strings.TrimSuffix(o.Group, ending) // Spring's retry topics and groups end alike
		readers = readersOf(topics, o)
	}
	if o.Group == "" { // then only a group whose dead letters come here can be meant
		here := func(q topology.KafkaQueue) bool { return HasFailureQueue(m, q.Topic) }
		readers = slices.DeleteFunc(readers, func(t topology.Manifest) bool {
			return !slices.ContainsFunc(FailureQueues(t), here)
		})
	}
	if len(readers) == 1 || len(readers) > 1 && o.Group != "" {
		return readers[0].WorkQueue.Name
	}
	named := func(t topology.Manifest) bool { return t.WorkQueue.Name == o.Stream }
	reachesAll := func(t topology.Manifest) bool { return named(t) && ReplayTarget(t) == o.Stream }
	if o.Group == "" && !slices.ContainsFunc(topics, named) || slices.ContainsFunc(topics[1:], reachesAll) {
		return o.Stream
	}
	return fmt.Sprintf("%s (group %s)", o.Stream, cmp.Or(o.Group, "unknown"))
}

// readersOf lists the topics whose consumers read an origin.
func readersOf(topics []topology.Manifest, o topology.Origin) (readers []topology.Manifest) {
	is := func(q topology.KafkaQueue) bool {
		return q.Topic == o.Stream && q.Group != "" && (o.Group == "" || q.Group == o.Group)
	}
	for _, t := range topics {
		if t.WorkQueue.Kafka != nil && slices.ContainsFunc(Sources(t), is) &&
			(len(readers) == 0 || readers[0].WorkQueue.Name != t.WorkQueue.Name) { // the first may come twice
			readers = append(readers, t)
		}
	}
	return readers
}

// HasFailureQueue reports whether a Kafka topic is the dead-letter or parked queue of a topic.
func HasFailureQueue(m topology.Manifest, topic string) bool {
	return slices.ContainsFunc(FailureQueues(m), func(q topology.KafkaQueue) bool { return q.Topic == topic })
}
