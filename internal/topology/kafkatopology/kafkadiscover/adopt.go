package kafkadiscover

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// The cluster does not store the retry policy. guessedDelay is the assumed in-place delay, and springDelay the assumed
// delay of Spring's single retry topic.
const guessedDelay, springDelay = 30 * time.Second, time.Second

// nonDefaultOptions returns the options in which a Kafka topic differs from the defaults. The parameter delay is the
// retry delay of a hold queue, and 0 for other queues.
func nonDefaultOptions(
	defaults topology.KafkaQueue, live kafkatopology.Topic, delay time.Duration,
) kafkatopology.TopicOptions {
	var o kafkatopology.TopicOptions
	for _, d := range kafkatopology.Diff(defaults, live) {
		switch d.Key {
		case kafkatopology.KeyPartitions:
			o.Partitions = live.Partitions
		case kafkatopology.MaxMessageBytes:
			// The provider adds headerBytes to the option (0 for a work topic), so subtract it from the live limit.
			headerBytes := kafkatopology.Limit(d.Want) - kafkatopology.DefaultMaxMessageBytes
			o.MaxMessageBytes = int(max(0, kafkatopology.Limit(d.Live)-headerBytes))
		case kafkatopology.RetentionMs:
			o.Retention = kafkatopology.Forever
			if kafkatopology.RetentionOf(live.Configs) > 0 {
				o.Retention = max(0, kafkatopology.RetentionOf(live.Configs)-delay)
			}
		}
	}
	return o
}

// checkUnchanged returns an error that lists the changes the provider would make to the queues, or nil if there
// are none.
func (f Found) checkUnchanged(queues ...topology.KafkaQueue) error {
	for _, q := range queues {
		live := f.Cluster.Topics[q.Topic]
		if live.Configs == nil {
			return fmt.Errorf("the user may not read the configs of %q: allow it DescribeConfigs on the topic", q.Topic)
		}
		var changes []string
		for _, d := range kafkatopology.Diff(q, live) {
			changes = append(changes, fmt.Sprintf("%s from %s to %s", d.Key, d.Live, d.Want))
		}
		if changes != nil {
			return fmt.Errorf("the provider would change %s on %q; to accept that, write its resource and import it",
				strings.Join(changes, ", "), q.Topic)
		}
	}
	return nil
}

// FailureQueue returns the configuration of a live dead-letter or parked queue. It fails if no configuration matches.
func (f Found) FailureQueue(name string) (kafkatopology.FailureQueue, error) {
	q := kafkatopology.FailureQueue{Role: f.Failures[name]}
	owner := slices.IndexFunc(f.Topics, func(t Topic) bool { return name == t.DeadLetterQueue || name == t.ParkedQueue })
	if owner >= 0 {
		q.Names = f.Topics[owner].Names
	}
	if q.Convention == topology.Spring || q.QueueName() != name {
		// The queue's name does not include the consumer group, so all groups share the queue.
		q.ConsumerGroup = ""
	}
	for _, c := range kafkatopology.Conventions() {
		suffix := kafkatopology.Identity{Names: topology.Names{Convention: c}}.FailureTopic(q.Role)
		if topic, found := strings.CutSuffix(name, suffix); found && suffix != "" && q.Topic == "" {
			q.Topic, q.Convention = topic, c
		}
	}
	if q.Topic == "" {
		return q, errors.New("its name follows no convention; write its resource and import it by this name")
	}
	if q.QueueName() != name {
		q.Name = name
	}
	q.TopicOptions = nonDefaultOptions(q.Queue(), f.Cluster.Topics[name], 0)
	q.AllowMessageLoss = q.Retention > 0
	return q, cmp.Or(f.checkUnchanged(q.Queue()), q.Validate())
}

// Ladder returns the configuration of a topic's hold queues. It fails if no configuration matches, but the returned
// delays are still correct.
func (f Found) Ladder(t Topic) (kafkatopology.Ladder, error) {
	l := kafkatopology.Ladder{Identity: t.Identity}
	for _, hold := range t.Holds {
		l.Delays = append(l.Delays, cmp.Or(hold.Delay, springDelay))
	}
	if last := len(t.Holds) - 1; last >= 0 {
		l.TopicOptions = nonDefaultOptions(l.Queues()[last], f.Cluster.Topics[t.Holds[last].Topic], l.Delays[last])
	}
	return l, cmp.Or(l.Validate(), f.checkUnchanged(l.Queues()...))
}

// Spec returns a configuration of the topic that leaves its Kafka topics unchanged. It fails if there is none.
func (f Found) Spec(t Topic) (kafkatopology.Spec, error) {
	s := kafkatopology.Spec{
		Identity: t.Identity, DeadLetterQueue: t.DeadLetterQueue, ParkedQueue: t.ParkedQueue,
		Retry: topology.RetryPolicy{MaxRetries: topology.DefaultMaxRetries, Delays: []time.Duration{guessedDelay}},
	}
	if t.DeadLetterQueue == "" {
		return s, errors.New("it has no dead-letter queue; declare one, and a topic with existing = true")
	}
	s.AllowMessageLoss = slices.ContainsFunc([]string{t.DeadLetterQueue, t.ParkedQueue}, func(name string) bool {
		return kafkatopology.RetentionOf(f.Cluster.Topics[name].Configs) > 0 // its records already expire
	})
	ladder, _ := f.Ladder(t)
	for tier, q := range ladder.Queues() {
		if q.Topic != t.Holds[tier].Topic {
			return s, fmt.Errorf("the %s convention does not derive the name of its hold queue %q", t.Convention,
				t.Holds[tier].Topic)
		}
		s.Retry.Strategy, s.Retry.Delays = topology.Republish, ladder.Delays
	}
	if hasReplay := t.Replay != ""; hasReplay != (s.ReplayQueue() != nil) {
		s.ReplayTopic = &hasReplay
	}
	if retention := kafkatopology.RetentionOf(f.Cluster.Topics[t.Replay].Configs); retention > 0 && s.AllowMessageLoss {
		s.ReplayRetention = retention
	}
	live := f.Cluster.Topics[t.Topic]
	managedSpec := s
	managedSpec.TopicOptions = nonDefaultOptions(s.Queue(), live, 0)
	if live.HasWithdrawnAgeLimit() { // a plan would remove it
		managedSpec.ExtraConfigs = map[string]string{kafkatopology.AgeLimit: live.Configs[kafkatopology.AgeLimit]}
	}
	isShared := slices.ContainsFunc(f.Topics, func(other Topic) bool {
		return other.Topic == t.Topic && other.WorkName() != t.WorkName()
	})
	// Let the resource manage the Kafka topic only if that changes none of its settings. If several groups read the
	// Kafka topic, only the topic without a ConsumerGroup may manage it. Existing marks it as managed elsewhere.
	if (t.ConsumerGroup == "" || !isShared) && f.checkUnchanged(managedSpec.Queue()) == nil {
		s = managedSpec
	} else {
		s.Existing = true
		if t.Replay != "" {
			s.MaxMessageBytes = nonDefaultOptions(*s.ReplayQueue(), f.Cluster.Topics[t.Replay], 0).MaxMessageBytes
		}
	}
	err := cmp.Or(f.checkUnchanged(s.Queue()), s.Validate(), s.CheckRetention(kafkatopology.RetentionOf(live.Configs)))
	if q := s.ReplayQueue(); q != nil {
		err = cmp.Or(err, f.checkUnchanged(*q))
	}
	return s, cmp.Or(err, f.checkDerivedQueues(t))
}

// checkDerivedQueues returns the first problem in a topic's hold, replay, dead-letter or parked queues that
// would fail a Terraform plan.
func (f Found) checkDerivedQueues(t Topic) error {
	for _, part := range kafkatopology.Parts(t.Manifest())[1:] {
		use := kafkatopology.Use{Role: part.Role, Source: f.Cluster.Topics[t.Topic], Delay: part.Wait}
		for _, finding := range kafkatopology.AuditTopic(f.Cluster.Topics[part.Topic], use, 0) {
			if finding.Severity == topology.SeverityError || finding.Rule == kafkatopology.RuleSizeLimit {
				return errors.New(finding.Effect + " " + finding.Fix)
			}
		}
	}
	return nil
}
