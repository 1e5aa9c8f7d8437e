package kafkaadmin

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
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
		if _, had := c.From.source(q.Topic); q.Existing && (!had || c.Replace) {
			if err := c.start(ctx, q.Topic, q.Group); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *checker) checkOldSource(ctx context.Context, s Source) error {
	next, stays := c.To.source(s.Topic)
	t, found := c.Live[s.Topic]
	if !found || stays && next.Group == s.Group {
		return nil
	}
	if err := c.readGroups(ctx); err != nil {
		return err
	}
	switch {
	case stays && c.GroupAssumed && len(c.cluster.Groups[s.Group].Commits) == 0 && c.cluster.Groups[s.Group].Members == 0:
		// That group never ran, so it has nothing to hand over.
	case stays:
		c.handOver(t, c.cluster.Groups[s.Group], c.cluster.Groups[next.Group])
	case c.Deletes() && slices.Contains(c.Left(), s.Topic): // checkLeft has reported it
	case c.Applying && c.FailureQueue: // dead letters keep arriving, and the retired topic keeps them
	case s.Group == "":
		// A ladder does not know its topic's former groups. They have no consumers, and their successor has passed them.
		readers := c.readers(s.Topic)
		for _, g := range readers {
			ahead := func(other kafkatopology.Group) bool { return unsettled(other, t, t.End) < unsettled(g, t, t.End) }
			if c.FailureQueue || g.Members > 0 || !slices.ContainsFunc(readers, ahead) {
				c.refuseStranding(s, c.inUse(t, g, false))
			}
		}
	default:
		c.refuseStranding(s, c.inUse(t, c.cluster.Groups[s.Group], s.Fed))
	}
	return nil
}

// inUse describes a loss: a group's unread records or, if the topic is fed, its consumers; "" if it has neither.
func (c *checker) inUse(t kafkatopology.Topic, g kafkatopology.Group, fed bool) string {
	text := c.unread(t, g, t.End)
	if text == "" && fed && g.Members > 0 && (len(g.Subscribed) == 0 || g.Consumes(t.Name)) {
		c.Running++
		return fmt.Sprintf("Topic %q has consumers in group %q.", t.Name, g.Name)
	}
	return text
}

func (c *checker) refuseStranding(s Source, use string) {
	_, isTopic := c.From.topic(s.Topic)
	switch {
	case use == "":
	case c.FailureQueue:
		say(&c.Losses, "%s The change would leave them behind. Replay or purge them.", use)
	case isTopic && s.Fed:
		say(&c.Losses, "%s Consumers with the new manifest would not read it. To move under traffic, add a second "+
			"resource, move the publishers, and remove this one when it is drained.", use)
	case isTopic && s.Group != "":
		say(&c.Losses, "%s Consumers with the new manifest would not read these replays.", use)
	default:
		say(&c.Losses, "%s Consumers with the new manifest would not read its retries. Keep the tier in the ladder and "+
			"in hold_queues, take it out of retry.delays, and redeploy. Remove it when it is drained.", use)
	}
}

// handOver gives a topic's new group the old one's position and retry counts. It never moves an offset that the new
// group has, because another application may use that group.
func (c *checker) handOver(t kafkatopology.Topic, old, next kafkatopology.Group) {
	var offsets kadm.Offsets
	var skipped, repeated int64
	for partition := range t.Partitions {
		commit, had := old.Commits[t.Name][partition]
		if _, has := next.Commits[t.Name][partition]; had && !has && next.Members == 0 {
			offsets.Add(kadm.Offset{
				Topic: t.Name, Partition: partition, At: commit.Offset, Metadata: commit.Metadata, LeaderEpoch: -1,
			})
			continue
		}
		ahead := next.Position(t, partition) - old.Position(t, partition)
		skipped, repeated = skipped+max(0, ahead), repeated+max(0, -ahead)
	}
	if len(offsets) > 0 {
		c.commits = append(c.commits, commit(next.Name, offsets))
	}
	if skipped > 0 && !slices.Contains(c.FormerGroups, next.Name) {
		advice := "Choose an unused group."
		if c.GroupAssumed {
			advice = "If that is your application's group, add the parameter group_id to the import id. Otherwise " +
				"choose an unused group."
		}
		say(&c.Losses, "Topic %q holds %s that group %q has not finished, and that group %q has passed. %s",
			t.Name, messages(skipped), old.Name, next.Name, advice)
	}
	if repeated > 0 {
		say(&c.Repeats, "Group %q is %s behind group %q in topic %q.", next.Name, messages(repeated), old.Name, t.Name)
	}
	say(&c.Repeats, "Group %q repeats what the consumers of group %q handle in topic %q after the apply. To avoid that, "+
		"stop them first.", next.Name, old.Name, t.Name)
}

// start commits the position of a new group of an existing topic. A client that starts at the end by default would
// otherwise skip what is published before it joins.
func (c *checker) start(ctx context.Context, topic, group string) error {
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
		say(&c.Notes, "Group %q has consumers of other topics, so Kafka accepts no start position for topic %q. "+
			"Consumers that use this library start at the first record.", group, topic)
		return nil
	}
	at := t.Start
	if c.StartAtEnd {
		at = t.End
	}
	var offsets kadm.Offsets
	for partition := range t.Partitions {
		offsets.AddOffset(topic, partition, at[partition], -1)
	}
	c.commits = append(c.commits, commit(group, offsets))
	return nil
}
