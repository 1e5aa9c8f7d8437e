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
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// ReadCluster reads all topics and consumer groups that the user may describe, except Kafka's own topics. It leaves out
// the topics' offsets, so an offline partition does not stop it.
func ReadCluster(ctx context.Context, client *kgo.Client) (c kafkatopology.Cluster, err error) {
	if c.Topics, err = ReadSettings(ctx, client); err == nil {
		c.Groups, err = ReadAllGroups(ctx, client)
	}
	return c, err
}

// ReadTopics reads Kafka topics with their configs and offsets. It leaves out topics that do not exist.
func ReadTopics(ctx context.Context, client *kgo.Client, names ...string) (map[string]kafkatopology.Topic, error) {
	if len(names) == 0 {
		return map[string]kafkatopology.Topic{}, nil
	}
	topics, err := ReadSettings(ctx, client, names...)
	if err != nil || len(topics) == 0 {
		return topics, err
	}
	adm := kadm.NewClient(client)
	start, err := listOffsets(ctx, topics, adm.ListStartOffsets)
	if err != nil {
		return nil, err
	}
	end, err := listOffsets(ctx, topics, adm.ListEndOffsets)
	for name, t := range topics {
		t.Start, t.End = start[name], end[name]
		topics[name] = t
		if t.Start == nil || t.End == nil {
			delete(topics, name) // it was deleted meanwhile
		}
	}
	return topics, err
}

// withoutCache makes kadm ask a broker instead of the client's cache of metadata. That is a side effect of requesting
// the authorized operations.
func withoutCache(ctx context.Context) context.Context { return kadm.WithAuthorizedOps(ctx) }

// ReadSettings reads topics without their offsets. Without names, it reads all topics.
func ReadSettings(ctx context.Context, client *kgo.Client, names ...string) (map[string]kafkatopology.Topic, error) {
	return kafkaapi.RetryValue(ctx, func() (map[string]kafkatopology.Topic, error) {
		return readSettings(ctx, client, names)
	})
}

func readSettings(ctx context.Context, client *kgo.Client, names []string) (map[string]kafkatopology.Topic, error) {
	details, err := kadm.NewClient(client).ListTopics(withoutCache(ctx), names...)
	if err != nil {
		return nil, requestError("describing", "topics", names, "Describe", err)
	}
	topics, request := map[string]kafkatopology.Topic{}, kmsg.NewPtrDescribeConfigsRequest()
	for name, d := range details {
		if kafkaapi.IsMissing(d.Err) {
			continue
		} else if d.Err != nil {
			return nil, requestError("describing", "topic", []string{name}, "Describe", d.Err)
		}
		t := kafkatopology.Topic{Name: name, Partitions: int32(len(d.Partitions))}
		for _, p := range d.Partitions {
			replicas := int16(len(p.Replicas))
			t.ReplicationFactor = min(cmp.Or(t.ReplicationFactor, replicas), replicas)
		}
		topics[name] = t
		request.Resources = append(request.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name})
	}
	if len(topics) == 0 {
		return topics, nil
	}
	// Send the request directly, because kadm would stop at the first topic that an ACL denies.
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, requestError("reading the configs of", "topics", names, "DescribeConfigs", err)
	}
	for _, r := range response.Resources {
		switch err := kerr.ErrorForCode(r.ErrorCode); {
		case err == nil:
			topics[r.ResourceName] = withConfigs(topics[r.ResourceName], r.Configs)
		case kafkaapi.IsMissing(err):
			delete(topics, r.ResourceName)
		case !kafkaapi.IsDenied(err):
			return nil, requestError("reading the configs of", "topic", []string{r.ResourceName}, "DescribeConfigs", err)
		}
	}
	return topics, nil
}

func withConfigs(t kafkatopology.Topic, configs []kmsg.DescribeConfigsResponseResourceConfig) kafkatopology.Topic {
	t.Configs = map[string]string{}
	for _, c := range configs {
		if c.Value != nil {
			t.Configs[c.Name] = *c.Value
		}
		if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
			t.Overrides = append(t.Overrides, c.Name)
		}
	}
	slices.Sort(t.Overrides)
	return t
}

// listOffsets returns one offset for each partition, by topic. It leaves out a topic that no longer exists.
func listOffsets(
	ctx context.Context, topics map[string]kafkatopology.Topic,
	list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (map[string][]int64, error) {
	return kafkaapi.RetryValue(ctx, func() (map[string][]int64, error) {
		listing, err := list(withoutCache(ctx), slices.Collect(maps.Keys(topics))...)
		if err != nil {
			return nil, fmt.Errorf("listing offsets: %w", err)
		}
		return offsetsOf(topics, listing)
	})
}

func offsetsOf(topics map[string]kafkatopology.Topic, listing kadm.ListedOffsets) (map[string][]int64, error) {
	offsets := map[string][]int64{}
	for name, t := range topics {
		for partition := range t.Partitions {
			o, found := listing.Lookup(name, partition)
			if !found || kafkaapi.IsMissing(o.Err) {
				delete(offsets, name)
				break
			} else if o.Err != nil {
				return nil, fmt.Errorf("listing the offsets of topic %q, partition %d: %w", name, partition, o.Err)
			}
			offsets[name] = append(offsets[name], o.Offset)
		}
	}
	return offsets, nil
}

// ReadAllGroups reads the consumer groups that the user may describe.
func ReadAllGroups(ctx context.Context, client *kgo.Client) (map[string]kafkatopology.Group, error) {
	groups, err := readListedGroups(ctx, client)
	// Ignore the groups that an ACL denies. With Describe on the cluster, Kafka also lists groups that the user may not
	// read.
	if kafkaapi.IsDenied(err) && groups != nil {
		err = nil
	}
	return groups, err
}

func readListedGroups(ctx context.Context, client *kgo.Client) (map[string]kafkatopology.Group, error) {
	listing, err := kafkaapi.RetryValue(ctx, func() (kadm.ListedGroups, error) {
		return kadm.NewClient(client).ListGroups(ctx)
	})
	if err != nil {
		return nil, fmt.Errorf("listing the consumer groups: %w", err)
	}
	maps.DeleteFunc(listing, func(_ string, g kadm.ListedGroup) bool {
		return !slices.Contains([]string{"", "consumer", "streams"}, g.ProtocolType)
	})
	return ReadGroups(ctx, client, listing.Groups()...)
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
	if err := readMembers(ctx, adm, groups); err != nil {
		return nil, fmt.Errorf("describing consumer groups: %w", err)
	}
	return groups, groupErr
}

// readMembers asks for groups of the classic protocol, and then for groups of the consumer protocol.
func readMembers(ctx context.Context, adm *kadm.Client, groups map[string]kafkatopology.Group) error {
	if len(groups) == 0 {
		return nil
	}
	classicGroups, err := adm.DescribeGroups(ctx, slices.Collect(maps.Keys(groups))...)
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
	versions, err := adm.ApiVersions(ctx)
	if err != nil || slices.ContainsFunc(versions.Sorted(), lacksConsumerProtocol) {
		return err
	}
	consumerGroups, err := adm.DescribeConsumerGroups(ctx, nonClassicNames...)
	for name, g := range consumerGroups {
		if g.Err != nil && !kafkaapi.IsMissing(g.Err) && !errors.Is(g.Err, kerr.UnsupportedVersion) {
			return g.Err
		}
		assignments := map[string]kadm.TopicsSet{}
		for _, member := range g.Members {
			assignments[member.MemberID] = member.Assignment
		}
		groups[name] = withMembers(groups[name], g.State, g.SubscribedTopics(), assignments)
	}
	return err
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

func lacksConsumerProtocol(broker kadm.BrokerApiVersions) bool {
	_, has := broker.KeyMaxVersion(int16(kmsg.ConsumerGroupDescribe))
	return broker.Err == nil && !has
}

// requestError describes an error of a request. operation is the ACL operation that the request needs.
func requestError(action, kind string, names []string, operation string, err error) error {
	if len(names) > 0 {
		kind += " " + topology.QuotedList(names)
	}
	if kafkaapi.IsDenied(err) {
		return fmt.Errorf("%s %s: %w; allow the user %s on it", action, kind, err, operation)
	}
	return fmt.Errorf("%s %s: %w", action, kind, err)
}
