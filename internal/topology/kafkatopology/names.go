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

// Identity is what names are derived from. Topic is the Kafka topic. ConsumerGroup tells several readers of it apart.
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

// stem starts every derived name. Spring's names have no group.
func (id Identity) stem() string {
	if id.Convention == topology.Spring {
		return id.Topic
	}
	return id.Base()
}

// FailureTopic is the convention's name for the dead-letter or parked queue; "" if it has none.
func (id Identity) FailureTopic(role topology.Role) string {
	names := topology.Names{Topic: id.stem(), Convention: id.Convention}
	if role == topology.RoleParked {
		return names.ParkedQueue()
	}
	return names.DeadLetterQueue()
}

// ReplaySuffix ends the name of the Kafka topic that receives a group's replays.
const ReplaySuffix = "-replay"

// ReplayTopic is the name of the Kafka topic that only this group reads.
func (id Identity) ReplayTopic() string { return id.Base() + ReplaySuffix }

// IsReplayTopicOf reports whether a name is that of a replay topic of a work topic, under any consumer group.
func IsReplayTopicOf(name, work string, exists func(topic string) bool) bool {
	stem, found := strings.CutSuffix(name, ReplaySuffix)
	return found && (stem == work || strings.HasPrefix(stem, work+"-") && !exists(stem))
}

// hold returns the Kafka topic of a tier, and the group that reads it. Spring has a group for each.
func (id Identity) hold(tier int, delays []time.Duration) (topic, group string) {
	if id.Convention != topology.Spring {
		return id.HoldQueue(tier, delays[tier]), id.Group()
	}
	suffix := "-retry"
	if len(delays) > 1 {
		suffix += fmt.Sprint("-", delays[tier].Milliseconds())
	}
	return id.Topic + suffix, id.Group() + suffix
}

// springDelay is Spring's default delay. The name of a single retry topic has none.
const springDelay = time.Second

// FindDelays returns the delays of the topic's hold queues among Kafka topics, shortest first.
func (id Identity) FindDelays(topics []string) (delays []time.Duration) {
	for _, topic := range topics {
		text := topic[strings.LastIndex(topic, "-")+1:]
		if id.Convention == topology.Spring {
			text += "ms"
		}
		delay, err := topology.ParseDuration(text)
		if name, _ := id.hold(0, []time.Duration{delay, delay}); err == nil && name == topic {
			delays = append(delays, delay)
		}
	}
	if single, _ := id.hold(0, []time.Duration{springDelay}); len(delays) == 0 && slices.Contains(topics, single) {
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
