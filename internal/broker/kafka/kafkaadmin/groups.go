package kafkaadmin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// ReadAllGroups reads the consumer groups that the user may describe.
func ReadAllGroups(ctx context.Context, client *kgo.Client) (map[string]kafkatopology.Group, error) {
	listing, err := listGroups(ctx, client)
	if err != nil {
		return nil, err
	}
	groups, err := ReadGroups(ctx, client, namesOf(listing, "", "consumer", "streams")...)
	// Ignore the groups that an ACL denies. With Describe on the cluster, Kafka also lists groups that the user may not
	// read.
	if kafkaapi.IsDenied(err) && groups != nil {
		err = nil
	}
	return groups, err
}

func listGroups(ctx context.Context, client *kgo.Client) (kadm.ListedGroups, error) {
	listing, err := kafkaapi.RetryValue(ctx, func() (kadm.ListedGroups, error) {
		return kadm.NewClient(client).ListGroups(ctx)
	})
	if err != nil {
		return nil, fmt.Errorf("listing the consumer groups: %w", err)
	}
	return listing, nil
}

// namesOf returns the names of the groups that have one of the protocol types.
func namesOf(listing kadm.ListedGroups, protocolTypes ...string) []string {
	return slices.DeleteFunc(listing.Groups(), func(name string) bool {
		return !slices.Contains(protocolTypes, listing[name].ProtocolType)
	})
}

// ReadGroups reads consumer groups. A group that does not exist has no members and no commits.
func ReadGroups(ctx context.Context, client *kgo.Client, names ...string) (map[string]kafkatopology.Group, error) {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	return kafkaapi.RetryValue(ctx, func() (map[string]kafkatopology.Group, error) {
		return readGroups(ctx, client, names)
	})
}

// readGroups reads the groups' commits and members. If an ACL denies some groups, it returns the readable groups
// together with that error.
func readGroups(ctx context.Context, client *kgo.Client, names []string) (map[string]kafkatopology.Group, error) {
	adm, groups := kadm.NewClient(client), map[string]kafkatopology.Group{}
	var groupErr error
	for name, response := range adm.FetchManyOffsets(ctx, names...) {
		if err := cmp.Or(response.Err, response.Fetched.Error()); err != nil && !kafkaapi.IsMissing(err) {
			groupErr = requestError("reading the offsets of", "group", []string{name}, "Describe", err)
			if !kafkaapi.IsDenied(err) {
				kafkaapi.ForgetCoordinator(ctx, client, name, err)
				return nil, groupErr
			}
			continue
		}
		g := kafkatopology.Group{Name: name, Commits: map[string]map[int32]kafkatopology.Commit{}}
		response.Fetched.Each(func(o kadm.OffsetResponse) {
			if o.At < 0 {
				return
			}
			if g.Commits[o.Topic] == nil {
				g.Commits[o.Topic] = map[int32]kafkatopology.Commit{}
			}
			_, isOwnFormat := progress.Decode(o.At, o.Metadata)
			g.Commits[o.Topic][o.Partition] = kafkatopology.Commit{Offset: o.At, Metadata: o.Metadata, Ours: isOwnFormat}
		})
		groups[name] = g
	}
	if err := readMembers(ctx, client, groups); err != nil {
		return nil, fmt.Errorf("describing consumer groups: %w", err)
	}
	return groups, groupErr
}

// readMembers asks for groups of the classic protocol, and then for groups of the consumer protocol.
func readMembers(ctx context.Context, client *kgo.Client, groups map[string]kafkatopology.Group) error {
	if len(groups) == 0 {
		return nil
	}
	classicGroups, err := kadm.NewClient(client).DescribeGroups(ctx, slices.Collect(maps.Keys(groups))...)
	if err != nil {
		return err
	}
	var nonClassicNames []string
	for name, g := range classicGroups {
		if kafkaapi.IsMissing(g.Err) || g.State == "Dead" {
			nonClassicNames = append(nonClassicNames, name)
		} else if g.Err != nil {
			return g.Err
		}
		assignments := map[string]kadm.TopicsSet{}
		for _, member := range g.Members {
			singleMemberGroup := kadm.DescribedGroup{Members: []kadm.DescribedGroupMember{member}}
			assignments[member.MemberID] = singleMemberGroup.AssignedPartitions()
		}
		groups[name] = withMembers(groups[name], g.State, g.JoinTopics(), assignments)
	}
	if len(nonClassicNames) == 0 {
		return nil
	}
	if ok, err := supports(ctx, client, kmsg.ConsumerGroupDescribe); !ok {
		return err
	}
	// Send the request directly, because kadm would stop at the first group that an ACL denies.
	response, err := (&kmsg.ConsumerGroupDescribeRequest{Groups: nonClassicNames}).RequestWith(ctx, client)
	if err != nil {
		return err
	}
	for _, g := range response.Groups {
		var topics []string
		assignments := map[string]kadm.TopicsSet{}
		for _, member := range g.Members {
			partitions := kadm.TopicsSet{}
			for _, t := range member.Assignment.TopicPartitions {
				partitions.Add(t.Topic, t.Partitions...)
			}
			topics, assignments[member.MemberID] = append(topics, member.SubscribedTopics...), partitions
		}
		if err := setMembers(groups, withMembers(groups[g.Group], g.State, topics, assignments), g.ErrorCode); err != nil {
			return err
		}
	}
	return nil
}

// setMembers stores a described group, depending on the error code of its description.
func setMembers(groups map[string]kafkatopology.Group, g kafkatopology.Group, errorCode int16) error {
	switch err := kerr.ErrorForCode(errorCode); {
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		// Kafka hides all members if one of them reads a topic that the user may not describe. The group's offsets
		// still show which other topics it reads.
		g.Members = 1
	case err != nil && !kafkaapi.IsMissing(err) && !errors.Is(err, kerr.UnsupportedVersion):
		return err
	}
	groups[g.Name] = g
	return nil
}

// withMembers returns g with its members, partition owners and subscriptions. The parameter assignments maps each
// member's id to its partitions.
func withMembers(
	g kafkatopology.Group, state string, topics []string, assignments map[string]kadm.TopicsSet,
) kafkatopology.Group {
	g.Members, g.Rebalancing = len(assignments), len(assignments) > 0 && state != "Stable"
	g.Owners = map[string]map[int32]string{}
	for member, partitions := range assignments {
		partitions.Each(func(topic string, partition int32) {
			if g.Owners[topic] == nil {
				g.Owners[topic], topics = map[int32]string{}, append(topics, topic)
			}
			g.Owners[topic][partition] = member
		})
	}
	g.Subscribed = slices.Compact(slices.Sorted(slices.Values(topics)))
	return g
}

// supports reports whether every broker that answers knows a request.
func supports(ctx context.Context, client *kgo.Client, key kmsg.Key) (bool, error) {
	versions, err := kadm.NewClient(client).ApiVersions(ctx)
	return err == nil && !slices.ContainsFunc(versions.Sorted(), func(broker kadm.BrokerApiVersions) bool {
		_, has := broker.KeyMaxVersion(key.Int16())
		return broker.Err == nil && !has
	}), err
}
