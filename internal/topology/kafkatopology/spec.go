package kafkatopology

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// The topic configs that the Terraform resources manage.
const (
	CleanupPolicy   = "cleanup.policy"
	RetentionMs     = "retention.ms"
	RetentionBytes  = "retention.bytes"
	MaxMessageBytes = "max.message.bytes"
)

// UncleanElection is the topic config that trades confirmed records for availability.
const UncleanElection = "unclean.leader.election.enable"

// Defaults and limits.
const (
	DefaultPartitions = 6
	// DefaultRetention is the retention of a work topic. A hold queue keeps a record that much longer than its
	// delay.
	DefaultRetention = 7 * topology.Day
	// Forever is a retention without a limit.
	Forever time.Duration = -time.Millisecond
	// DefaultMaxMessageBytes is Kafka's limit for a batch. A derived (hold, replay, dead-letter or parked) topic
	// accepts HeaderBytes more, for the headers that are added when a failed record is republished there.
	DefaultMaxMessageBytes = 1048588
	HeaderBytes            = 64 << 10
	// MaxDelay is the longest delay of a retry.
	MaxDelay = 30 * topology.Day
	// shovePartitions is how many partitions the shove library gives its topics.
	shovePartitions = 8
)

// TopicOptions are the settings of a Kafka topic that a Terraform resource manages. Zero values select the defaults.
type TopicOptions struct {
	Partitions int32
	// ReplicationFactor is 0 if the provider or the broker chooses it.
	ReplicationFactor int16
	// Retention is [Forever] or positive.
	Retention time.Duration
	// MaxMessageBytes is always the work topic's limit. For a derived topic, [HeaderBytes] is added to it.
	MaxMessageBytes int
	// ExtraConfigs are further topic configs.
	ExtraConfigs map[string]string
}

// queue computes the settings of a Kafka topic. A derived topic accepts larger records, because a republished record
// has extra headers.
func (o TopicOptions) queue(
	id Identity, topic, group string, retention time.Duration, isDerived bool,
) topology.KafkaQueue {
	q := topology.KafkaQueue{
		Topic: topic, Group: group, Partitions: cmp.Or(o.Partitions, DefaultPartitions),
		ReplicationFactor: o.ReplicationFactor, Configs: map[string]string{
			CleanupPolicy: "delete", RetentionMs: strconv.FormatInt(retention.Milliseconds(), 10), RetentionBytes: "-1",
		},
	}
	if o.Partitions == 0 && id.Convention == topology.Shove {
		q.Partitions = shovePartitions
	}
	limit := cmp.Or(o.MaxMessageBytes, DefaultMaxMessageBytes)
	if isDerived {
		limit += HeaderBytes
	}
	q.Configs[MaxMessageBytes] = strconv.Itoa(limit)
	for key, value := range o.ExtraConfigs {
		if q.Configs[key] == "" || key == RetentionBytes {
			q.Configs[key] = value
		}
	}
	return q
}

// Spec is the configuration of a topic.
type Spec struct {
	Identity
	TopicOptions
	// Existing binds to a Kafka topic that is managed elsewhere.
	Existing bool
	// ReplayTopic says whether replays go to a Kafka topic that only this group reads. Only this library's consumers
	// read it, so it defaults to true only with the [topology.Redeliver] convention.
	ReplayTopic *bool
	// ReplayRetention defaults to [Forever]. ReplayConfigs are the replay topic's extra configs.
	ReplayRetention time.Duration
	ReplayConfigs   map[string]string
	// Sequenced handles the records of one key in order.
	Sequenced bool
	// DeadLetterQueue and ParkedQueue are names of Kafka topics; "" is none.
	DeadLetterQueue, ParkedQueue string
	// AllowMessageLoss accepts a topic without a dead-letter queue, and limits that delete unread records.
	AllowMessageLoss bool
	// AcknowledgesSizeLimit says that a dead-letter or parked queue has retention.bytes on purpose.
	AcknowledgesSizeLimit bool
	// Retry is the retry policy. With the [topology.Republish] strategy, its delays select the hold queues that
	// consumers write to.
	Retry topology.RetryPolicy
	// Ladder lists the delays of all hold queues, if there are more than Retry uses. Consumers only drain the extra
	// hold queues.
	Ladder []time.Duration
}

// Holds computes the hold queues that consumers write to, shortest first, and those that they only drain.
func (s Spec) Holds() (active, draining []topology.KafkaSource) {
	ladder, republishes := s.Ladder, s.Retry.Strategy == topology.Republish
	if len(ladder) == 0 && republishes {
		ladder = s.Retry.Delays
	}
	for tier, delay := range ladder {
		topic, group := s.holdTopicAndGroup(tier, ladder)
		source := topology.KafkaSource{Topic: topic, Group: group, Delay: topology.Duration(delay)}
		if republishes && slices.Contains(s.Retry.Delays, delay) {
			active = append(active, source)
		} else {
			draining = append(draining, source)
		}
	}
	return active, draining
}

// Wait is how long a record can wait in the work topic for its retries.
func (s Spec) Wait() time.Duration { return inPlaceWait(s.retry()) }

// UseOf returns the purpose of one of the topic's Kafka topics. Its Source has only a name.
func (s Spec) UseOf(name string) Use {
	work := Topic{Name: s.Topic}
	switch name {
	case s.Topic:
		return Use{Role: topology.RoleWork, Delay: s.Wait()}
	case s.DeadLetterQueue:
		return Use{Role: topology.RoleDeadLetter, Source: work}
	case s.ParkedQueue:
		return Use{Role: topology.RoleParked, Source: work}
	}

	for _, hold := range slices.Concat(s.Holds()) {
		if hold.Topic == name {
			return Use{Role: topology.RoleHold, Source: work, Delay: time.Duration(hold.Delay)}
		}
	}
	return Use{Role: topology.RoleWork, Source: work, Delay: s.Wait()}
}

func (s Spec) retry() topology.ManifestRetry {
	r := s.Retry.InPlaceManifest(MaxDelay)
	r.Strategy = s.Retry.StrategyOrDefault()
	return r
}

// Queue computes the work topic and its group.
func (s Spec) Queue() topology.KafkaQueue {
	q := topology.KafkaQueue{Topic: s.Topic, Group: s.Group(), Existing: true}
	if !s.Existing {
		q = s.queue(s.Identity, s.Topic, s.Group(), cmp.Or(s.Retention, DefaultRetention), false)
	}
	if replay := s.ReplayQueue(); replay != nil {
		q.ReplayTopic = replay.Topic
	}
	_, q.Draining = s.Holds()
	// Set AcceptsSizeLimits only if a size limit is in use. A manifest has no such field otherwise, and an
	// unchanged configuration must keep its manifest.
	q.AcceptsSizeLimits = s.AllowMessageLoss &&
		(s.AcknowledgesSizeLimit || hasSizeLimit(s.ExtraConfigs) || hasSizeLimit(s.ReplayConfigs))
	return q
}

// ReplayQueue computes the Kafka topic for replays; nil if there is none. Its records have left the dead-letter queue,
// so by default they never expire.
func (s Spec) ReplayQueue() *topology.KafkaQueue {
	enabledByDefault := s.Convention.OrDefault() == topology.Redeliver && (s.DeadLetterQueue != "" || s.ParkedQueue != "")
	if !*cmp.Or(s.ReplayTopic, &enabledByDefault) {
		return nil
	}
	o := s.replayOptions()
	return new(o.queue(s.Identity, s.Identity.ReplayTopic(), s.Group(), o.Retention, true))
}

// replayOptions returns the replay topic's options. They inherit the work topic's configs that decide whether a
// confirmed record survives a failed broker.
func (s Spec) replayOptions() TopicOptions {
	configs := map[string]string{}
	for _, key := range []string{MinInSync, UncleanElection, "flush.messages", "flush.ms"} {
		if value, set := s.ExtraConfigs[key]; set {
			configs[key] = value
		}
	}
	maps.Copy(configs, s.ReplayConfigs)
	return TopicOptions{
		Partitions: 1, ReplicationFactor: s.ReplicationFactor, MaxMessageBytes: s.MaxMessageBytes,
		Retention: cmp.Or(s.ReplayRetention, Forever), ExtraConfigs: configs,
	}
}

// Ladder is the configuration of a topic's hold queues.
type Ladder struct {
	Identity
	// TopicOptions apply to each tier (hold queue). The tier's delay is added to Retention.
	TopicOptions
	Delays []time.Duration
}

// Queues computes the Kafka topic of each tier.
func (l Ladder) Queues() []topology.KafkaQueue {
	queues := make([]topology.KafkaQueue, len(l.Delays))
	for tier, delay := range l.Delays {
		retention := l.Retention
		if retention != Forever {
			retention = delay + cmp.Or(retention, DefaultRetention)
		}
		topic, group := l.holdTopicAndGroup(tier, l.Delays)
		queues[tier] = l.queue(l.Identity, topic, group, retention, true)
	}
	return queues
}

// FailureQueue is the configuration of a dead-letter or parked queue. Its retention defaults to [Forever].
type FailureQueue struct {
	Identity
	TopicOptions
	// Role is [topology.RoleDeadLetter] or [topology.RoleParked].
	Role topology.Role
	// Name replaces the convention's name.
	Name string
	// AllowMessageLoss accepts a retention with a limit.
	AllowMessageLoss bool
}

// QueueName is the name of the queue's Kafka topic.
func (q FailureQueue) QueueName() string { return cmp.Or(q.Name, q.FailureTopic(q.Role)) }

// Queue computes the Kafka topic and its [CursorGroup].
func (q FailureQueue) Queue() topology.KafkaQueue {
	if q.Partitions == 0 && q.Convention.OrDefault() == topology.Redeliver {
		q.Partitions = 1
	}
	return q.queue(q.Identity, q.QueueName(), CursorGroup(q.QueueName()), cmp.Or(q.Retention, Forever), true)
}

// RetentionOf reads the retention of topic configs. It is 0 if there is no limit, or if the configs do not state
// it.
func RetentionOf(configs map[string]string) time.Duration {
	ms, err := strconv.ParseInt(configs[RetentionMs], 10, 64)
	if err != nil || !Deletes(configs) || ms < 0 || ms > topology.MaxDelay.Milliseconds() {
		return 0
	}
	// Return retention.ms = 0 as 1 ns, because a result of 0 means no limit.
	return max(1, time.Duration(ms)*time.Millisecond)
}
