package kafkaadmin

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// readReaders reads the groups of every kind that may read the topics. If an ACL denies some listed groups, it returns
// the others together with that error.
func readReaders(
	ctx context.Context, client *kgo.Client, topics map[string]kafkatopology.Topic,
) (map[string]kafkatopology.Group, error) {
	listing, err := listGroups(ctx, client)
	if err != nil {
		return nil, err
	}
	// Kafka Connect's workers and Schema Registry use groups only to coordinate. A client may invent any other type.
	names := slices.DeleteFunc(listing.Groups(), func(name string) bool {
		return slices.Contains([]string{"share", "connect", "sr"}, listing[name].ProtocolType)
	})
	groups, deniedErr := ReadGroups(ctx, client, names...)
	if groups == nil {
		return nil, deniedErr
	}
	for _, name := range namesOf(listing, "streams") {
		if _, isReadable := groups[name]; isReadable && listing[name].State != "Empty" {
			err := kafkaapi.Retry(ctx, func() error { return readStreamsMembers(ctx, client, groups, name) })
			if err != nil {
				return nil, fmt.Errorf("describing streams group %q: %w", name, err)
			}
		}
	}
	shareGroups, err := kafkaapi.RetryValue(ctx, func() (map[string]kafkatopology.Group, error) {
		return readShareGroups(ctx, client, namesOf(listing, "share"), topics)
	})
	if shareGroups == nil {
		return nil, err
	}
	maps.Copy(groups, shareGroups)
	return groups, cmp.Or(deniedErr, err)
}

// readStreamsMembers adds the members of a group of Kafka Streams' own protocol. They read its topology's sources.
func readStreamsMembers(
	ctx context.Context, client *kgo.Client, groups map[string]kafkatopology.Group, name string,
) error {
	// The client does not route this request.
	coordinator := kadm.NewClient(client).FindGroupCoordinators(ctx, name)[name]
	if coordinator.Err != nil {
		return coordinator.Err
	}
	request := kmsg.StreamsGroupDescribeRequest{Groups: []string{name}}
	response, err := request.RequestWith(ctx, client.Broker(int(coordinator.NodeID)))
	if err != nil || len(response.Groups) == 0 {
		return err
	}
	g, described := groups[name], response.Groups[0]
	if g.Members = len(described.Members); g.Members > 0 && described.Topology != nil {
		for _, part := range described.Topology.Subtopologies {
			g.Subscribed = append(g.Subscribed, part.SourceTopics...)
		}
	}
	return setMembers(groups, g, described.ErrorCode)
}

// readShareGroups reads the members of share groups, and their start offsets in the topics as commits. If an ACL denies
// some groups, it returns the readable groups together with that error.
func readShareGroups(
	ctx context.Context, client *kgo.Client, names []string, topics map[string]kafkatopology.Topic,
) (map[string]kafkatopology.Group, error) {
	groups := map[string]kafkatopology.Group{}
	if len(names) == 0 {
		return groups, nil
	}
	response, err := (&kmsg.ShareGroupDescribeRequest{GroupIDs: names}).RequestWith(ctx, client)
	if err != nil {
		return nil, fmt.Errorf("describing share groups: %w", err)
	}
	var deniedErr error
	for _, described := range response.Groups {
		g := kafkatopology.Group{
			Name: described.GroupID, Members: len(described.Members), Commits: map[string]map[int32]kafkatopology.Commit{},
		}
		for _, member := range described.Members {
			g.Subscribed = append(g.Subscribed, member.SubscribedTopicNames...)
		}
		if err := setMembers(groups, g, described.ErrorCode); err != nil {
			deniedErr = requestError("describing", "share group", []string{g.Name}, "Describe", err)
			if !kafkaapi.IsDenied(err) {
				return nil, deniedErr
			}
		}
	}
	if err := readShareOffsets(ctx, client, groups, topics); err != nil {
		return nil, fmt.Errorf("reading the offsets of share groups: %w", err)
	}
	return groups, deniedErr
}

func readShareOffsets(
	ctx context.Context, client *kgo.Client, groups map[string]kafkatopology.Group, topics map[string]kafkatopology.Topic,
) error {
	// The early access of Kafka 4.0 has share groups, but does not report their offsets.
	if ok, err := supports(ctx, client, kmsg.DescribeShareGroupOffsets); !ok || len(groups) == 0 {
		return err
	}
	offsets, err := kadm.NewClient(client).DescribeShareGroupOffsets(ctx, slices.Collect(maps.Keys(groups))...)
	if err != nil {
		return err
	}
	for name, g := range offsets {
		if g.Err != nil && !kafkaapi.IsMissing(g.Err) {
			return g.Err
		}
		for topic := range topics {
			commits := map[int32]kafkatopology.Commit{}
			for partition, o := range g.Offsets[topic] {
				if o.Err != nil {
					return o.Err
				}
				// The offset is -1 if the group has joined, but has acknowledged nothing in the partition.
				commit := kafkatopology.Commit{Offset: max(0, o.StartOffset)}
				if o.Lag >= 0 {
					commit.Lag = &o.Lag
				}
				commits[partition] = commit
			}
			groups[name].Commits[topic] = commits
		}
	}
	return nil
}
