package kafkatransfer

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// Target is the destination of a move or replay, which writes a copy of each selected record to it.
type Target struct {
	// Topic is the Kafka topic.
	Topic string
	// Work is the work queue whose consumer group will read the copies. It is set if Topic is that queue's replay topic
	// (a Kafka topic for replays, which only this group reads), or if a replay writes directly to its work topic.
	Work *topology.KafkaQueue
	// Discovered says that the manifest was inferred from the cluster. That Topic belongs to Work is then only a guess
	// from their names.
	Discovered bool
	// IsOwnFailureQueue says that Topic is the manifest's own dead-letter or parked queue.
	IsOwnFailureQueue bool
	// Replay removes each record's retry and failure headers, and increments its replay count header.
	Replay bool
	// AcceptLoss makes [OpenRoute] warn about a target that could lose records, instead of failing.
	AcceptLoss bool

	// isRequeue says that each copy goes to the end of its original's partition.
	isRequeue bool
}

// TargetOf resolves a target to a Kafka topic. Usually to.Queue is that topic's name. If to.Queue is empty or names a
// consumer group's work queue, the target is the group's replay topic. A group without a replay topic gets the records
// through its work topic.
func TargetOf(m topology.Manifest, to transfer.Target) Target {
	t := Target{Topic: to.Queue, Replay: to.Replay, AcceptLoss: to.AcceptLoss}
	t.IsOwnFailureQueue = kafkatopology.HasFailureQueue(m, to.Queue)
	m = m.TopicOf(to.Queue)
	work := m.WorkQueue.Kafka
	if work == nil {
		return t
	}
	if to.Queue == "" || to.Queue == m.WorkQueue.Name && to.Queue != work.Topic {
		t.Topic = kafkatopology.ReplayTarget(m)
	}
	if to.Replay && t.Topic == work.Topic || t.Topic == work.ReplayTopic {
		t.Work, t.Discovered = work, m.Discovery != nil
	}
	return t
}

// OpenRoute refuses a target that could lose records, and lists every risk. The route must be closed.
func OpenRoute(ctx context.Context, client *kgo.Client, t Target) (*Route, error) {
	ctx, cancel := context.WithTimeout(ctx, 2*kafkaapi.RequestTimeout)
	defer cancel()
	if err := kafkatopology.ValidateName("the target", t.Topic); err != nil {
		return nil, err
	}
	if _, err := describeTopic(ctx, client, t.Topic); kafkaapi.IsDenied(err) {
		return nil, fmt.Errorf("this user may not write to Kafka topic %q: check the name, and allow Write on it", t.Topic)
	} else if err != nil {
		return nil, err
	}
	c := targetChecker{Target: t, adm: kadm.NewClient(client), maxBytes: kafkatopology.DefaultMaxMessageBytes}
	if err := cmp.Or(kafkaapi.Retry(ctx, func() error { return c.checkConfigs(ctx) }), c.checkReaders(ctx)); err != nil {
		return nil, err
	}
	if err := c.refuseRisks(t.AcceptLoss); err != nil {
		return nil, err
	}
	return newRoute(client, t, c.maxBytes, c.warnings)
}

// targetChecker collects the risks and warnings about a target. It skips a read that an ACL denies, with a warning.
type targetChecker struct {
	Target
	adm             *kadm.Client
	risks, warnings []string
	// maxBytes is the target's limit for a batch.
	maxBytes int
	// retention is 0 if there is no limit.
	retention time.Duration
}

func (c *targetChecker) risk(format string, args ...any) {
	c.risks = append(c.risks, fmt.Sprintf(format, args...))
}

func (c *targetChecker) warn(format string, args ...any) {
	c.warnings = append(c.warnings, fmt.Sprintf(format, args...))
}

// refuseRisks fails if there is a risk. If the loss is accepted, it adds a warning for each risk instead.
func (c *targetChecker) refuseRisks(acceptLoss bool) error {
	if len(c.risks) > 0 && !acceptLoss {
		return fmt.Errorf("%s; or %s", strings.Join(c.risks, "; "), transfer.AcceptTheLoss)
	}
	for _, risk := range c.risks {
		c.warn("messages may be lost, because %s.", risk)
	}
	return nil
}

func (c *targetChecker) checkConfigs(ctx context.Context) error {
	configs, err := c.adm.DescribeTopicConfigs(ctx, c.Topic)
	var topic kadm.ResourceConfig
	if err == nil {
		topic, err = configs.On(c.Topic, nil)
	}
	if err = cmp.Or(err, topic.Err); kafkaapi.IsDenied(err) {
		c.warn("the retention of Kafka topic %q was not checked: allow DescribeConfigs on it.", c.Topic)
		return nil
	} else if err != nil {
		return fmt.Errorf("reading the configs of Kafka topic %q: %w", c.Topic, err)
	}
	for _, config := range topic.Configs {
		n, err := strconv.Atoi(config.MaybeValue())
		switch {
		case config.Key == kafkatopology.CleanupPolicy && strings.Contains(config.MaybeValue(), "compact"):
			advice := string(transfer.ChooseTarget)
			if c.isRequeue {
				advice = "set its " + config.Key + " to delete"
			}
			c.risk("Kafka topic %q is compacted, so a copy and a newer record with its key can replace each other: "+
				"%s", c.Topic, advice)
		case config.Key == kafkatopology.RetentionBytes && err == nil && n >= 0:
			c.risk("Kafka topic %q deletes unread records beyond %d bytes in a partition: set its %s to -1",
				c.Topic, n, config.Key)
		case config.Key == kafkatopology.MaxMessageBytes && err == nil:
			c.maxBytes = n
		case config.Key == kafkatopology.RetentionMs:
			c.retention = kafkatopology.RetentionOf(map[string]string{config.Key: config.MaybeValue()})
		}
	}
	slices.Sort(c.risks)
	return nil
}

// checkReaders adds the warnings and risks that concern the groups that receive the copies.
func (c *targetChecker) checkReaders(ctx context.Context) error {
	switch {
	case c.Work != nil && c.Topic == c.Work.ReplayTopic:
		return c.checkOwnGroup(ctx)
	case c.IsOwnFailureQueue:
		return nil
	}
	groups := c.otherGroups(ctx)
	if len(groups) > 0 {
		c.warn("every group that reads Kafka topic %q receives these messages. The others that this user can see are %s.",
			c.Topic, topology.QuotedList(groups))
		return nil
	}

	if c.Work == nil && c.retention > 0 {
		c.risk("Kafka topic %q deletes records after %s, and this user can see no group that reads it: set its %s to -1",
			c.Topic, topology.ShowDuration(c.retention), kafkatopology.RetentionMs)
	}
	// This note has no name, so that a replay of all topics has it once.
	if c.Replay {
		c.warn("every group that reads the target receives these messages. This user can see no other group that does.")
	}
	return nil
}

// checkOwnGroup checks that the running consumers of c.Work's group subscribe to its replay topic. If none is running,
// it warns, because the records wait in that topic, and calls checkRetired.
func (c *targetChecker) checkOwnGroup(ctx context.Context) error {
	group := c.Work.Group
	topicsByGroup, err := kafkaapi.RetryValue(ctx, func() (map[string][]string, error) {
		return subscriptions(ctx, c.adm, group)
	})
	switch topics, isRunning := topicsByGroup[group]; {
	case kafkaapi.IsDenied(err):
		c.warn("the consumers of group %q were not checked: allow Describe on it.", group)
	case err != nil:
		return fmt.Errorf("describing group %q: %w", group, err)
	case !isRunning:
		c.warn("the topic's group has no running consumer. The messages wait in its replay topic, which only consumers " +
			"of the redeliver library read.")
		return c.checkRetired(ctx)
	case !slices.Contains(topics, c.Topic):
		c.risk("no running consumer of group %q reads its replay topic %q: deploy a consumer with this manifest, or "+
			"%s, such as %s, which every group reads", group, c.Topic, transfer.ChooseTarget, c.Work.Topic)
	}
	return nil
}

// checkRetired adds a risk if a replay topic that has no consumers may be obsolete: the manifest was inferred from the
// cluster, and another group of the work topic may have taken over its dead-letter queue. A change of consumer_group
// leaves the old replay topic behind, and Kafka does not record which is current.
func (c *targetChecker) checkRetired(ctx context.Context) error {
	if !c.Discovered {
		return nil
	}
	topics, err := c.adm.ListTopics(kadm.WithAuthorizedOps(ctx))
	if err != nil {
		return fmt.Errorf("listing the Kafka topics: %w", err)
	}

	// A group with a dead-letter queue of its own is a second reader, not a successor.
	hasOwnQueue := func(replayTopic string) bool {
		names := topology.Names{Topic: strings.TrimSuffix(replayTopic, kafkatopology.ReplaySuffix)}
		return topics.Has(names.DeadLetterQueue())
	}
	otherReplayTopics := slices.DeleteFunc(topics.Names(), func(name string) bool {
		return name == c.Topic || !kafkatopology.IsReplayTopicOf(name, c.Work.Topic, topics.Has) || hasOwnQueue(name)
	})

	if len(otherReplayTopics) > 0 {
		c.risk("replay topic %q may be retired, because group %q has no running consumer and Kafka topic %q also has %s: "+
			"start the consumers, or pass the current manifest",
			c.Topic, c.Work.Group, c.Work.Topic, topology.QuotedList(otherReplayTopics))
	}
	return nil
}

// otherGroups lists the other groups that read the topic. Kafka shows only the groups that the user may describe, so a
// failed request only shortens a list that is incomplete anyway.
func (c *targetChecker) otherGroups(ctx context.Context) []string {
	listing, _ := kafkaapi.RetryValue(ctx, func() (kadm.ListedGroups, error) { return c.adm.ListGroups(ctx) })
	groups := slices.DeleteFunc(listing.Groups(), func(group string) bool {
		return c.Work != nil && group == c.Work.Group
	})
	if len(groups) == 0 {
		return nil
	}
	topicsByGroup, _ := subscriptions(ctx, c.adm, groups...)
	commits := c.adm.FetchManyOffsets(ctx, groups...)
	return slices.DeleteFunc(groups, func(group string) bool {
		readsTopic := len(commits[group].Fetched[c.Topic]) > 0 || slices.Contains(topicsByGroup[group], c.Topic)
		return !readsTopic || group == kafkatopology.CursorGroup(c.Topic)
	})
}

// subscriptions returns the topics that the members of each running group read, under either group protocol.
func subscriptions(ctx context.Context, adm *kadm.Client, groups ...string) (map[string][]string, error) {
	topics := map[string][]string{}
	classicGroups, err := adm.DescribeGroups(ctx, groups...)
	var nonClassicNames []string
	for name, group := range classicGroups {
		if kafkaapi.IsMissing(group.Err) || group.State == "Dead" {
			nonClassicNames = append(nonClassicNames, name)
		} else {
			err = cmp.Or(err, group.Err)
		}
		for _, member := range group.Members {
			// A member lists no topics during a rebalance.
			if metadata, ok := member.Join.AsConsumer(); ok && len(metadata.Topics) > 0 {
				topics[name] = append(topics[name], metadata.Topics...)
			}
		}
	}
	if len(nonClassicNames) > 0 {
		// Ignore the error, because the broker may not support the KIP-848 consumer protocol.
		consumerGroups, _ := adm.DescribeConsumerGroups(ctx, nonClassicNames...)
		for name, group := range consumerGroups {
			for _, member := range group.Members {
				topics[name] = slices.Concat(topics[name], member.SubscribedTopics, member.TargetAssignment.Topics())
			}
		}
	}
	return topics, err
}
