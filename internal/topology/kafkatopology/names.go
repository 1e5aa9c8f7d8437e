package kafkatopology

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Name is the manifest's broker kind for Apache Kafka.
const Name = "kafka"

// Conventions lists the conventions that exist on Kafka, the default first.
func Conventions() []topology.Convention {
	return []topology.Convention{topology.Redeliver, topology.Shove, topology.Spring}
}

// Identity holds the inputs from which names are derived. Topic is the Kafka topic. ConsumerGroup distinguishes the
// groups that read it.
type Identity struct {
	topology.Names
	// GroupID replaces the convention's id of the consumer group.
	GroupID string
}

// Group is the id of the consumer group.
func (id Identity) Group() string {
	if id.ConsumerGroup != "" && id.Convention != topology.Shove {
		return cmp.Or(id.GroupID, id.ConsumerGroup)
	}
	return cmp.Or(id.GroupID, id.Base()+"-consumer")
}

// WorkName is the work queue's name in manifests, dead letters and reports. It differs between the groups of a topic.
func (id Identity) WorkName() string { return id.Base() }

// namePrefix returns the prefix of every derived name. Spring's names do not include the group.
func (id Identity) namePrefix() string {
	if id.Convention == topology.Spring {
		return id.Topic
	}
	return id.Base()
}

// FailureTopic is the convention's name for the dead-letter or parked queue; "" if it has none.
func (id Identity) FailureTopic(role topology.Role) string {
	names := topology.Names{Topic: id.namePrefix(), Convention: id.Convention}
	if role == topology.RoleParked {
		return names.ParkedQueue()
	}
	return names.DeadLetterQueue()
}

// ReplaySuffix ends the name of the Kafka topic that receives a group's replays.
const ReplaySuffix = "-replay"

// ReplayTopic is the name of the Kafka topic for replayed dead letters, which only this group reads.
func (id Identity) ReplayTopic() string { return id.Base() + ReplaySuffix }

// IsReplayTopicOf reports whether a name is WORK-replay or WORK-GROUP-replay, for the given work topic and any group.
// The second form does not count if WORK-GROUP is itself a Kafka topic.
func IsReplayTopicOf(name, work string, exists func(topic string) bool) bool {
	namePrefix, found := strings.CutSuffix(name, ReplaySuffix)
	return found && (namePrefix == work || strings.HasPrefix(namePrefix, work+"-") && !exists(namePrefix))
}

// holdTopicAndGroup returns the Kafka topic in which retries wait for delays[tier], and the group that reads it.
// Spring uses a separate group for each such topic.
func (id Identity) holdTopicAndGroup(tier int, delays []time.Duration) (topic, group string) {
	if id.Convention != topology.Spring {
		return id.HoldQueue(tier, delays[tier]), id.Group()
	}
	suffix := "-retry"
	if len(delays) > 1 {
		suffix += fmt.Sprint("-", delays[tier].Milliseconds())
	}
	return id.Topic + suffix, id.Group() + suffix
}

// springDelay is Spring's default delay. It is assumed for a single retry topic, whose name includes no delay.
const springDelay = time.Second

// FindDelays returns the delays of the topic's hold queues among Kafka topics, shortest first.
func (id Identity) FindDelays(topics []string) (delays []time.Duration) {
	for _, topic := range topics {
		text := topic[strings.LastIndex(topic, "-")+1:]
		if id.Convention == topology.Spring {
			text += "ms"
		}
		delay, err := topology.ParseDuration(text)
		// Derive the name from the parsed delay and compare it. Pass two delays, because Spring's names include the
		// delay only if there are several.
		if name, _ := id.holdTopicAndGroup(0, []time.Duration{delay, delay}); err == nil && name == topic {
			delays = append(delays, delay)
		}
	}
	if singleTopic, _ := id.holdTopicAndGroup(0, []time.Duration{springDelay}); len(delays) == 0 &&
		slices.Contains(topics, singleTopic) {
		return []time.Duration{springDelay}
	}
	slices.Sort(delays)
	return delays
}

// CursorGroup is the group whose offsets say which records of a dead-letter or parked queue are replayed or purged.
func CursorGroup(topic string) string { return topic + "-redeliver" }

// Headers returns the headers in which a convention keeps a record's history on Kafka.
func Headers(c topology.Convention) topology.Headers {
	if c == topology.Shove {
		return topology.Headers{
			RetryCount: "Shove-Retry-Count", Error: "Shove-Death-Reason", OriginalQueue: "Shove-Original-Queue",
		}
	}
	return c.Headers()
}
