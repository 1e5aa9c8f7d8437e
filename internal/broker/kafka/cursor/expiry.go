package cursor

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

// Consumers and applies first commit as any client does, and then repeat those commits with a century of retention. The
// first commit works on every service, and names its topic by id. Only the repeat depends on an old version.

// keepTimeout bounds the repeat, so that a silent broker does not hold up a shutdown.
const keepTimeout = 5 * time.Second

// firstRetentionVersion is the first version of OffsetCommit that has a retention.
const firstRetentionVersion = 2

// Selector selects partitions.
type Selector func(topic string, partition int32) bool

// KeepIdle keeps a group's offsets from expiring. It does nothing while the group has members, or if the broker offers
// no version with a retention.
func KeepIdle(ctx context.Context, client *kgo.Client, group string, isSelected Selector) error {
	ctx, cancel := context.WithTimeout(ctx, keepTimeout)
	defer cancel()

	// A member could commit and leave after the offsets are read. The repeat would then undo its commit.
	if isActive, err := hasMembers(ctx, client, group); isActive || err != nil {
		return err
	}

	outsider := committer{generation: -1}
	outsider.queue.Group = group
	return outsider.repeat(ctx, client, isSelected)
}

// KeepOwned keeps the offsets of a member's own partitions from expiring. It is for a static member, which stays in its
// group after its shutdown. The old version has no instance id, but Kafka refuses the member id of a fenced instance.
// It does nothing under KIP-848, whose members may not use that version.
func KeepOwned(ctx context.Context, member *kgo.Client, group string, isOwned Selector) error {
	ctx, cancel := context.WithTimeout(ctx, keepTimeout)
	defer cancel()

	var c committer
	c.queue.Group = group
	c.memberID, c.generation = member.GroupMetadata()
	return c.repeat(ctx, member, isOwned)
}

func hasMembers(ctx context.Context, client *kgo.Client, group string) (bool, error) {
	adm := kadm.NewClient(client)
	classicGroups, err := adm.DescribeGroups(ctx, group)
	if g := classicGroups[group]; err != nil || g.Err == nil && g.State != "Dead" {
		return len(g.Members) > 0, err
	}

	consumerGroups, _ := adm.DescribeConsumerGroups(ctx, group) // a broker without KIP-848 has no such group
	return len(consumerGroups[group].Members) > 0, nil
}

// repeat commits the stored offsets of the selected partitions again. Another client's commit loses its leader epoch,
// as it would at the next commit of our consumers.
func (c committer) repeat(ctx context.Context, client *kgo.Client, isSelected Selector) error {
	stored, err := fetchCommits(ctx, client, c.queue.Group)
	if kafkaapi.IsMissing(err) {
		return nil
	}
	if err != nil {
		return err
	}

	commits := map[string][]Commit{}
	stored.Each(func(o kadm.OffsetResponse) {
		if o.At >= 0 && isSelected(o.Topic, o.Partition) {
			commits[o.Topic] = append(commits[o.Topic], Commit{o.Partition, o.At, o.Metadata})
		}
	})
	if len(commits) == 0 {
		return nil
	}

	err = kafkaapi.Retry(ctx, func() error { return c.commitAll(ctx, client, commits) })
	if isMembershipError(err) || errors.Is(err, kerr.UnsupportedVersion) || kafkaapi.IsMissing(err) {
		return nil
	}
	return err
}

func (c committer) commitAll(ctx context.Context, client *kgo.Client, commits map[string][]Commit) error {
	found := kadm.NewClient(client).FindGroupCoordinators(ctx, c.queue.Group)[c.queue.Group]
	if found.Err != nil {
		return found.Err
	}

	coordinator := client.Broker(int(found.NodeID))
	if err := requireRetention(ctx, coordinator); err != nil {
		return err
	}

	for topic, partitions := range commits {
		c.queue.Topic = topic
		if err := c.commit(ctx, pinnedBroker{coordinator}, partitions); err != nil {
			return err
		}
	}
	return nil
}

// requireRetention fails with [kerr.UnsupportedVersion] if no commit that a broker offers has a retention.
func requireRetention(ctx context.Context, broker *kgo.Broker) error {
	offered, err := offeredVersions(ctx, broker)
	if err != nil {
		return err
	}

	for _, api := range offered {
		hasRetention := api.MinVersion <= commitVersion && api.MaxVersion >= firstRetentionVersion
		if api.ApiKey == kmsg.OffsetCommit.Int16() && !hasRetention {
			return kerr.UnsupportedVersion
		}
	}
	return nil
}

// pinnedBroker sends commits of [commitVersion] over a client that allows later versions. A second client would cost
// logins, which some services throttle.
type pinnedBroker struct{ broker *kgo.Broker }

func (b pinnedBroker) Request(ctx context.Context, commit kmsg.Request) (kmsg.Response, error) {
	return b.broker.RetriableRequest(ctx, pinnedCommit{commit})
}

type pinnedCommit struct{ kmsg.Request }

func (pinnedCommit) MaxVersion() int16 { return commitVersion }
