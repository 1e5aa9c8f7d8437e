package kafkaadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// checkSources checks the Kafka topics that consumers stop reading, start reading, or read with another group.
func (c *checker) checkSources(ctx context.Context) error {
	if !c.destroys() {
		for _, s := range c.From.Sources {
			if err := c.checkOldSource(ctx, s); err != nil {
				return err
			}
		}
	}
	for _, q := range c.To.Topics {
		if _, wasSource := c.From.source(q.Topic); q.Existing && (!wasSource || c.Replace) {
			if err := c.planStartOffsets(ctx, q.Topic, q.Group); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *checker) checkOldSource(ctx context.Context, s Source) error {
	newSource, isKept := c.To.source(s.Topic)
	t, found := c.Live[s.Topic]
	if !found || isKept && newSource.Group == s.Group {
		return nil
	}
	if err := c.readGroups(ctx); err != nil {
		return err
	}
	switch {
	case isKept && c.GroupAssumed && len(c.cluster.Groups[s.Group].Commits) == 0 && c.cluster.Groups[s.Group].Members == 0:
		// terraform import guessed the old group's name, and that group never ran. It has no offsets to copy.
	case isKept:
		c.planHandover(t, c.cluster.Groups[s.Group], c.cluster.Groups[newSource.Group])
	case c.Deletes() && slices.Contains(c.RemovedTopics(), s.Topic): // checkRemovedTopics has reported it
	case c.Applying && c.FailureQueue:
		// Do not fail an apply over unread dead letters. They keep arriving after the plan, and stay in the old Kafka
		// topic, which is not deleted.
	case s.Group == "":
		// The resource is a dead-letter queue, a parked queue or a ladder (a set of retry topics), and does not know
		// its readers. Check every group that reads the topic. For a ladder, skip a group that seems abandoned: it has
		// no consumers, and another group is ahead of it.
		readers := c.readers(s.Topic)
		for _, g := range readers {
			isAhead := func(other kafkatopology.Group) bool {
				return countUnsettled(other, t, t.End) < countUnsettled(g, t, t.End)
			}
			if c.FailureQueue || g.Members > 0 || !slices.ContainsFunc(readers, isAhead) {
				c.reportStranding(s, c.describeUse(t, g, false))
			}
		}
	default:
		c.reportStranding(s, c.describeUse(t, c.cluster.Groups[s.Group], s.ExpectsRecords))
	}
	return nil
}

// describeUse describes a group's unread records or, if expectsRecords is true, its running consumers. In the second
// case it also increments runningConsumerLosses. It returns "" if the group has neither.
func (c *checker) describeUse(t kafkatopology.Topic, g kafkatopology.Group, expectsRecords bool) string {
	text := c.describeUnread(t, g, t.End)
	if text == "" && expectsRecords && g.Members > 0 && (len(g.Subscribed) == 0 || g.Consumes(t.Name)) {
		c.runningConsumerLosses++
		return fmt.Sprintf("Topic %q has consumers in group %q.", t.Name, g.Name)
	}
	return text
}

// reportStranding adds a loss for a Kafka topic that is still in use, but that consumers would stop reading. The
// parameter use is the result of describeUse. If it is empty, nothing is added.
func (c *checker) reportStranding(s Source, use string) {
	_, isTopic := c.From.topic(s.Topic)
	switch {
	case use == "":
	case c.FailureQueue:
		c.Addf(topology.ChangeLoses, "%s The change would leave them behind. Replay or purge them.", use)
	case isTopic && s.ExpectsRecords:
		c.Addf(topology.ChangeLoses,
			"%s Consumers with the new manifest would not read it. To move under traffic, add a second "+
				"resource, move the publishers, and remove this one when it is drained.", use)
	case isTopic && s.Group != "":
		c.Addf(topology.ChangeLoses, "%s Consumers with the new manifest would not read these replays.", use)
	default:
		c.Addf(topology.ChangeLoses,
			"%s Consumers with the new manifest would not read its retries. Keep the tier in the ladder and "+
				"in hold_queues, take it out of retry.delays, and redeploy. Remove it when it is drained.", use)
	}
}

// planHandover plans a commit that gives a topic's new group the old group's position and retry counts. It never moves
// an offset that the new group has, because another application may use that group.
func (c *checker) planHandover(t kafkatopology.Topic, oldGroup, newGroup kafkatopology.Group) {
	var offsets kadm.Offsets
	var skipCount, repeatCount int64
	for partition := range t.Partitions {
		commit, oldHasCommit := oldGroup.Commits[t.Name][partition]
		if _, newHasCommit := newGroup.Commits[t.Name][partition]; oldHasCommit && !newHasCommit && newGroup.Members == 0 {
			offsets.Add(kadm.Offset{
				Topic: t.Name, Partition: partition, At: commit.Offset, Metadata: commit.Metadata, LeaderEpoch: -1,
			})
			continue
		}
		distance := newGroup.Position(t, partition) - oldGroup.Position(t, partition)
		skipCount, repeatCount = skipCount+max(0, distance), repeatCount+max(0, -distance)
	}
	if len(offsets) > 0 {
		c.commits = append(c.commits, commitRequest(c.client, newGroup.Name, offsets))
	}
	if skipCount > 0 && !slices.Contains(c.FormerGroups, newGroup.Name) {
		advice := "Choose an unused group."
		if c.GroupAssumed {
			advice = "If that is your application's group, add the parameter group_id to the import id. Otherwise " +
				"choose an unused group."
		}
		c.Addf(topology.ChangeLoses, "Topic %q holds %s that group %q has not finished, and that group %q has passed. %s",
			t.Name, plural.Messages(skipCount), oldGroup.Name, newGroup.Name, advice)
	}
	if repeatCount > 0 {
		c.Addf(topology.ChangeRepeats,
			"Group %q is %s behind group %q in topic %q.", newGroup.Name, plural.Messages(repeatCount),
			oldGroup.Name, t.Name)
	}
	c.Addf(topology.ChangeRepeats,
		"Group %q repeats what the consumers of group %q handle in topic %q after the apply. To avoid that, "+
			"stop them first.", newGroup.Name, oldGroup.Name, t.Name)
}

// planStartOffsets plans a commit of the start position for a new group of an existing topic. A client that starts at
// the end by default would otherwise skip the records that are published before it joins.
func (c *checker) planStartOffsets(ctx context.Context, topic, group string) error {
	t, found := c.Live[topic]
	if !found {
		return nil
	}
	groups, err := ReadGroups(ctx, c.client, group)
	g := groups[group]
	if err != nil || len(g.Commits[topic]) > 0 || g.Consumes(topic) {
		return err
	}
	if g.Members > 0 {
		c.Addf(topology.ChangeAffectsClients,
			"Group %q has consumers of other topics, so Kafka accepts no start position for topic %q. "+
				"Consumers that use this library start at the first record.", group, topic)
		return nil
	}
	startOffsets := t.Start
	if c.StartAtEnd {
		startOffsets = t.End
	}
	var offsets kadm.Offsets
	for partition := range t.Partitions {
		offsets.Add(startOffset(topic, partition, startOffsets[partition]))
	}
	c.commits = append(c.commits, commitRequest(c.client, group, offsets))
	return nil
}
