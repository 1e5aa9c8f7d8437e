package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// Report describes the effects that a change would have on the cluster. Its texts are whole sentences.
type Report struct {
	topology.Consequences
	// ExistingTopics lists Kafka topics that the change would create, and that exist already.
	ExistingTopics []string
	// MissingTopic names the work topic if it is managed elsewhere and does not exist.
	MissingTopic string
	// ValidationDenied is the ACL error of a validate-only request that the plan's Kafka user may not send.
	ValidationDenied error
	// Retired describes the unread records and the consumers of each Kafka topic that the resource keeps but no longer
	// uses.
	Retired map[string]string
	// Live has the Kafka topics of the change that exist.
	Live map[string]kafkatopology.Topic
	// Planned are the desired Kafka topics, from [Change.To], with the max.message.bytes that each will get.
	Planned []topology.KafkaQueue

	// commits and writes are the requests that make the change, in order.
	commits, writes []writeRequest
}

func (r Report) requests() []writeRequest { return slices.Concat(r.commits, r.writes) }

type checker struct {
	Change
	Report
	client *kgo.Client
	// cluster caches the groups of every kind. It is filled by readGroups.
	cluster kafkatopology.Cluster
	// groupDeniedErr is set if Kafka listed a group, but an ACL denied reading it. The cache lacks that group.
	groupDeniedErr error
	// runningConsumerLosses counts the losses whose cause is a running consumer, and not a stored record.
	runningConsumerLosses int
}

// Check reports the effects that a change would have, and has Kafka validate its requests. It changes nothing.
func Check(ctx context.Context, client *kgo.Client, change Change) (Report, error) {
	c := checker{Change: change, client: client}
	names := c.PreviousTopics()
	for _, s := range slices.Concat(c.From.Sources, c.To.Sources) {
		names = append(names, s.Topic)
	}
	var err error
	if c.Live, err = ReadTopics(ctx, client, slices.Compact(slices.Sorted(slices.Values(names)))...); err != nil {
		return Report{}, err
	}
	for _, step := range []func(context.Context) error{
		c.checkRemovedTopics, c.checkSources, c.planSizeLimits, c.checkTopics, c.checkDeletion, c.validate,
	} {
		if err := step(ctx); err != nil {
			return Report{}, err
		}
	}

	if c.runningConsumerLosses == len(c.Effects(topology.ChangeLoses)) {
		c.Advise("Stop the consumers first")
	} else if c.runningConsumerLosses > 0 {
		c.Advise("Drain the queue and stop the consumers first")
	}
	return c.Report, nil
}

// readGroups reads all groups once. The resource's own groups must be readable.
func (c *checker) readGroups(ctx context.Context) error {
	if c.cluster.Groups != nil {
		return nil
	}
	groups, err := readReaders(ctx, c.client, c.Live)
	if kafkaapi.IsDenied(err) && groups != nil {
		c.groupDeniedErr = err
	} else if err != nil {
		return err
	}
	var unlistedNames []string
	for _, s := range slices.Concat(c.From.Sources, c.To.Sources) {
		if _, listed := groups[s.Group]; s.Group != "" && !listed {
			unlistedNames = append(unlistedNames, s.Group)
		}
	}
	ownGroups, err := ReadGroups(ctx, c.client, unlistedNames...)
	maps.Copy(groups, ownGroups)
	c.cluster.Groups = groups
	return err
}

// readers lists the groups of a Kafka topic. If there are none, it returns a placeholder group that has no name and has
// read nothing.
func (c *checker) readers(topic string) []kafkatopology.Group {
	readers := c.cluster.Readers(topic)
	source, _ := c.From.source(topic)
	if c.FailureQueue {
		source.Group = kafkatopology.CursorGroup(topic)
	}
	isOwn := func(g kafkatopology.Group) bool { return g.Name == source.Group }
	// Ignore a group that the resource used earlier, unless it still has members. Its offsets were copied to the
	// current group.
	readers = slices.DeleteFunc(readers, func(g kafkatopology.Group) bool {
		return !isOwn(g) && source.Group != "" && g.Members == 0 && slices.Contains(c.FormerGroups, g.Name)
	})
	if len(readers) == 0 || source.Group != "" && !slices.ContainsFunc(readers, isOwn) {
		readers = append(readers, kafkatopology.Group{Name: source.Group})
	}
	return readers
}

// countUnsettled counts the offsets that a group has not finished, up to the offset in end for each partition.
func countUnsettled(g kafkatopology.Group, t kafkatopology.Topic, end []int64) (n int64) {
	for partition := range t.Partitions {
		from, commit := g.Position(t, partition), g.Commits[t.Name][partition]
		state, isOwnFormat := progress.Decode(commit.Offset, commit.Metadata)
		switch {
		case isOwnFormat && state.Mark <= t.End[partition]:
			n += state.Count(from, end[partition])
		case commit.Lag != nil:
			n += min(*commit.Lag, max(0, end[partition]-from))
		default:
			n += max(0, end[partition]-from)
		}
	}
	return n
}

// checkUnknownReaders adds a loss if an ACL hides the offsets of a listed group, because that group may read the topic.
func (c *checker) checkUnknownReaders(t kafkatopology.Topic) {
	if c.groupDeniedErr != nil && !slices.Equal(t.Start, t.End) {
		c.Addf(topology.ChangeLoses,
			"Topic %q may hold messages that another group has not read: %v.", t.Name, c.groupDeniedErr)
		c.Advise("Allow Terraform's user to describe that group first")
	}
}

// describeUnread describes the records before end that a group has not read; "" if there are none.
func (c *checker) describeUnread(t kafkatopology.Topic, g kafkatopology.Group, end []int64) string {
	n := countUnsettled(g, t, end)
	switch {
	case n == 0:
		return ""
	case c.FailureQueue && g.Name == kafkatopology.CursorGroup(t.Name):
		if n == 1 {
			return fmt.Sprintf("Topic %q holds 1 message that was not replayed or purged.", t.Name)
		}
		return fmt.Sprintf("Topic %q holds %d messages that were not replayed or purged.", t.Name, n)
	case g.Name == "":
		return fmt.Sprintf("Topic %q holds %s that no group has read.", t.Name, plural.Messages(n))
	}
	return fmt.Sprintf("Topic %q holds %s that group %q has not finished.", t.Name, plural.Messages(n), g.Name)
}

// checkRemovedTopics checks the Kafka topics that the change deletes, and describes the topics that it retires (keeps,
// but no longer uses).
func (c *checker) checkRemovedTopics(ctx context.Context) error {
	c.Report.Retired = map[string]string{}
	for _, name := range c.RemovedTopics() {
		t, found := c.Live[name]
		if !found {
			continue
		}
		if err := c.readGroups(ctx); err != nil {
			return err
		}
		var uses []string
		for _, g := range c.readers(name) {
			if text := c.describeUnread(t, g, t.End); text != "" {
				uses = append(uses, text)
			}
			if g.Consumes(name) {
				uses = append(uses, fmt.Sprintf("Topic %q has consumers in group %q.", name, g.Name))
				if c.Deletes() {
					c.runningConsumerLosses++
				}
			}
		}
		if c.Deletes() {
			for _, use := range uses {
				c.Addf(topology.ChangeLoses, "%s", use)
			}
			c.checkUnknownReaders(t)
		} else {
			c.Report.Retired[name] = cmp.Or(strings.Join(uses, " "), "It has no unread messages and no consumers.")
		}
	}
	return nil
}

// checkTopics checks each Kafka topic of To, and collects its requests.
func (c *checker) checkTopics(ctx context.Context) error {
	for _, q := range c.Planned {
		live, found := c.Live[q.Topic]
		isOwned := slices.Contains(c.PreviousTopics(), q.Topic)
		switch {
		case q.Existing && !found:
			c.MissingTopic = q.Topic
		case q.Existing:
		case isOwned && c.Replace:
			c.checkReplacement(ctx, q)
		case !found:
			if err := c.planCreate(ctx, q); err != nil {
				return err
			}
		case !isOwned && !c.isFromInterruptedUpdate(q, live):
			c.ExistingTopics = append(c.ExistingTopics, q.Topic)
		case live.Configs == nil:
			return ConfigsDenied(q.Topic)
		default:
			if err := errors.Join(c.checkPartitionsAndReplicas(ctx, q, live), c.checkConfigs(ctx, q, live)); err != nil {
				return err
			}
		}
	}
	return nil
}

// isFromInterruptedUpdate reports whether an interrupted update may have created a Kafka topic. Kafka cannot record who
// created a topic, so this is assumed if the topic has the wanted settings and never had a record.
func (c *checker) isFromInterruptedUpdate(q topology.KafkaQueue, live kafkatopology.Topic) bool {
	return len(c.From.Topics) > 0 && !c.Replace && slices.Max(live.End) == 0 && live.Configs != nil &&
		len(kafkatopology.Diff(q, live)) == 0
}

// checkPartitionsAndReplicas checks the partitions and replicas. A difference that Kafka cannot repair is a conflict
// only if this change asks for it.
func (c *checker) checkPartitionsAndReplicas(
	ctx context.Context, q topology.KafkaQueue, live kafkatopology.Topic,
) error {
	oldTopic, _ := c.From.topic(q.Topic)
	if q.Partitions < live.Partitions && q.Partitions != oldTopic.Partitions {
		c.Addf(topology.ChangeConflicts,
			"Topic %q has %d partitions, and Kafka cannot remove any. Set partitions to %[2]d or more, "+
				"or add a topic with another name.", q.Topic, live.Partitions)
	}
	if n := q.ReplicationFactor; n != 0 && n != live.ReplicationFactor && n != oldTopic.ReplicationFactor {
		c.Addf(topology.ChangeConflicts,
			"Topic %q has a replication factor of %d. Change it with kafka-reassign-partitions.sh first, "+
				"and then set replication_factor to %d.", q.Topic, live.ReplicationFactor, n)
	}
	if q.Partitions <= live.Partitions {
		return nil
	}
	c.writes = append(c.writes, growRequest(q))
	c.Addf(topology.ChangeAffectsClients,
		"Topic %q grows from %d to %d partitions, which cannot be undone. Keys move to other partitions, so a "+
			"new record can pass an older one of its key.", q.Topic, live.Partitions, q.Partitions)
	if !c.Sequenced {
		return nil
	}
	if err := c.readGroups(ctx); err != nil {
		return err
	}
	s, _ := c.From.source(q.Topic)
	if use := c.describeUse(live, c.cluster.Groups[s.Group], true); use != "" {
		c.Addf(topology.ChangeLoses,
			"%s More partitions would break the order of its keys. Stop the publishers, let the consumers "+
				"finish, and stop them.", use)
	}
	return nil
}

// checkConfigs plans a request for the configs that differ, and checks whether a lower size limit or a shorter
// retention would lose records.
func (c *checker) checkConfigs(ctx context.Context, q topology.KafkaQueue, live kafkatopology.Topic) error {
	var alterations []kadm.AlterConfig
	for _, d := range kafkatopology.Diff(topology.KafkaQueue{Configs: q.Configs}, live) {
		alterations = append(alterations, kadm.AlterConfig{Op: kadm.SetConfig, Name: d.Key, Value: &d.Want})
		if d.Key == kafkatopology.MaxMessageBytes && kafkatopology.Limit(d.Want) < kafkatopology.Limit(d.Live) {
			c.Addf(topology.ChangeAffectsClients,
				"Topic %q accepts batches of %s bytes, and will refuse those over %s.", q.Topic, d.Live, d.Want)
			if err := c.checkLargeRecords(ctx, live); err != nil {
				return err
			}
		}
	}
	oldTopic, _ := c.From.topic(q.Topic)
	for _, key := range kafkatopology.Unmanaged(q, live) {
		if _, wasManaged := oldTopic.Configs[key]; wasManaged {
			alterations = append(alterations, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
		}
	}
	c.planAlter(q, live, alterations)
	if endsTieredStorage(live, alterations) {
		if err := c.checkTieredRecords(ctx, live); err != nil {
			return err
		}
	}
	oldRetention, retention := kafkatopology.RetentionOf(live.Configs), kafkatopology.RetentionOf(q.Configs)
	if retention == 0 || oldRetention != 0 && oldRetention <= retention {
		return nil
	}
	return errors.Join(c.checkRunningRetries(ctx, live, retention), c.checkRetention(ctx, live, retention))
}

// checkLargeRecords reports a loss if a topic has unread records when its size limit is lowered. They may be too large
// to republish to the retry and dead-letter topics, whose limits derive from the lower limit. If consumers are running,
// it adds only a note: such consumers always have unread records, and lose none of them.
func (c *checker) checkLargeRecords(ctx context.Context, t kafkatopology.Topic) error {
	s, _ := c.From.source(t.Name)
	if c.FailureQueue || s.Group == "" {
		return nil
	}
	err := c.readGroups(ctx)
	if text := c.describeUnread(t, c.cluster.Groups[s.Group], t.End); text != "" {
		rule := topology.ChangeLoses
		if c.cluster.Groups[s.Group].Consumes(t.Name) {
			rule = topology.ChangeAffectsClients
		}
		c.Addf(rule, "%s They may be too large to dead-letter under the lower limit.", text)
	}
	return err
}

// checkRunningRetries reports a loss if running consumers, which still use the old retry policy, can retry a record for
// longer than the new retention allows.
func (c *checker) checkRunningRetries(ctx context.Context, t kafkatopology.Topic, retention time.Duration) error {
	if c.FormerWait <= topology.MaxWaitAge(retention) {
		return nil
	}
	err := c.readGroups(ctx)
	if s, _ := c.From.source(t.Name); c.cluster.Groups[s.Group].Consumes(t.Name) {
		c.runningConsumerLosses++
		c.Addf(topology.ChangeLoses,
			"Topic %q has consumers whose retries can take %s, which a retention of %s does not cover. Shorten "+
				"the retries and redeploy the consumers first.", t.Name, topology.ShowDuration(c.FormerWait.Round(time.Second)),
			topology.ShowDuration(retention))
	}
	return err
}

// checkRetention finds the records that a shorter retention deletes before their retries end.
func (c *checker) checkRetention(ctx context.Context, t kafkatopology.Topic, retention time.Duration) error {
	cutoffOffsets, err := offsetsAfter(ctx, c.client, map[string]kafkatopology.Topic{t.Name: t},
		time.Now().Add(c.Wait-retention))
	if err != nil {
		return err
	}

	limit := topology.ShowDuration(retention)
	return c.checkDeletedRecords(ctx, t, cutoffOffsets[t.Name], "With a retention of "+limit,
		fmt.Sprintf("They are too old for a retention of %s.", limit))
}

// checkDeletedRecords checks a config under which Kafka deletes the records before end. The parameter condition starts
// the sentence of a note, and cause ends the text of a loss.
func (c *checker) checkDeletedRecords(
	ctx context.Context, t kafkatopology.Topic, end []int64, condition, cause string,
) error {
	if end == nil { // the topic was deleted meanwhile
		return nil
	}
	n := countUnsettled(kafkatopology.Group{}, t, end)
	if n == 0 {
		return nil
	}
	if err := c.readGroups(ctx); err != nil {
		return err
	}

	c.Addf(topology.ChangeAffectsClients, "%s, Kafka soon deletes %s of topic %q.", condition, plural.Messages(n), t.Name)
	c.checkUnknownReaders(t)
	for _, g := range c.readers(t.Name) {
		if text := c.describeUnread(t, g, end); text != "" {
			c.Addf(topology.ChangeLoses, "%s %s", text, cause)
		}
	}
	return nil
}

// validate has Kafka check the requests without executing them. That finds invalid configs, policies, quotas and
// missing permissions. An apply validates again, because the plan may have run as another Kafka user. An apply with a
// single request skips that, because it cannot fail halfway.
func (c *checker) validate(ctx context.Context) error {
	if len(c.Live) == 0 { // no request for configs has been sent yet
		if ok, err := supports(ctx, c.client, kmsg.DescribeConfigs); err == nil && !ok {
			c.refuse(fmt.Errorf("reading a topic's configs: %w", errNotOffered))
		}
	}
	if c.Applying && len(c.requests()) < 2 {
		return nil
	}
	for _, w := range c.requests() {
		err := w.run(ctx, kadm.NewClient(c.client), true)
		switch {
		case kafkaapi.IsDenied(err) && !c.Applying:
			c.ValidationDenied = err
		case isRefusal(err), errors.Is(err, errNotOffered):
			c.refuse(err)
		case err != nil:
			return err
		}
	}
	return nil
}

func (c *checker) refuse(err error) {
	c.Addf(topology.ChangeConflicts, "Kafka refused %s.", strings.TrimSuffix(err.Error(), "."))
}
