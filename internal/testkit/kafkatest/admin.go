package kafkatest

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// Dial connects as a super user, through the nodes that are not away. The client reads metadata afresh and retries
// quickly, as tests need it.
func (c *Cluster) Dial(ctx context.Context, opts ...kgo.Opt) (*kgo.Client, error) {
	cfg := c.Config()
	_, cfg.Brokers = c.present()
	cfg.Options = []kgo.Opt{
		kgo.MetadataMinAge(10 * time.Millisecond),
		kgo.RetryBackoffFn(func(tries int) time.Duration {
			return time.Duration(min(tries*tries, 100)) * 10 * time.Millisecond
		}),
	}
	return kafkaapi.Dial(ctx, cfg, opts...)
}

// withAdmin calls do with a client. While a node is away, it repeats do after an error: if that node was the
// controller, each other node still forwards a write to it, and gives up after 30 seconds.
func (c *Cluster) withAdmin(ctx context.Context, do func(*kgo.Client, *kadm.Client) error) error {
	attempt := func(context.Context) error {
		client, err := c.Dial(ctx)
		if err != nil {
			return err
		}
		defer client.Close()
		return do(client, kadm.NewClient(client))
	}
	if present, _ := c.present(); len(present) < c.Nodes() {
		return testkit.Await(ctx, attempt)
	}
	return attempt(ctx)
}

// prepare gives the super user its passwords, and has Kafka create the consumer offsets topic.
func (c *Cluster) prepare(ctx context.Context) error {
	return c.withAdmin(ctx, func(client *kgo.Client, adm *kadm.Client) error {
		return errors.Join(
			testkit.Await(ctx, func(ctx context.Context) error { return adm.FindGroupCoordinators(ctx, "any").Error() }),
			setPassword(ctx, adm, SuperUser, kadm.ScramSha256),
			setPassword(ctx, adm, SuperUser, kadm.ScramSha512),
			c.awaitMetadata(ctx, client),
		)
	})
}

// awaitMetadata waits until every present node has applied all earlier changes to topics, users and ACLs. Nodes apply
// changes in order, so it makes one more change, a marker ACL, and waits until each node has it.
func (c *Cluster) awaitMetadata(ctx context.Context, client *kgo.Client) error {
	marker := "marker-" + rand.Text()
	if err := createACLs(ctx, client, marker, []ACL{GroupACL(marker, kadm.OpDescribe)}); err != nil {
		return err
	}
	for _, node := range client.SeedBrokers() {
		err := testkit.Await(ctx, func(ctx context.Context) error {
			response, err := (&kmsg.DescribeACLsRequest{
				ResourceType: kmsg.ACLResourceTypeGroup, ResourceName: &marker,
				ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
				Operation:           kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
			}).RequestWith(ctx, node)
			if err == nil && len(response.Resources) == 0 {
				err = errors.New("a node lags behind the controller")
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// AddTopic creates a topic with the default number of replicas, and waits until every running node knows it.
func (c *Cluster) AddTopic(ctx context.Context, name string, partitions int32, configs map[string]string) error {
	return c.withAdmin(ctx, func(client *kgo.Client, adm *kadm.Client) error {
		if err := createTopic(ctx, adm, name, partitions, -1, configs); err != nil {
			return err
		}
		return c.awaitMetadata(ctx, client)
	})
}

func createTopic(ctx context.Context, adm *kadm.Client, name string, partitions int32, replicas int16,
	configs map[string]string,
) error {
	values := map[string]*string{}
	for key, value := range configs {
		values[key] = &value
	}
	if response, err := adm.CreateTopic(ctx, partitions, replicas, values, name); err != nil {
		return fmt.Errorf("creating topic %s: %w %s", name, err, response.ErrMessage)
	}
	return nil
}

// Leader is the id of the node that leads a partition.
func (c *Cluster) Leader(ctx context.Context, topic string, partition int32) (id int32, err error) {
	err = c.withAdmin(ctx, func(_ *kgo.Client, adm *kadm.Client) error {
		detail, err := describePartition(ctx, adm, topic, partition)
		id = detail.Leader
		return err
	})
	return id, err
}

func describePartition(ctx context.Context, adm *kadm.Client, topic string, partition int32,
) (kadm.PartitionDetail, error) {
	topics, err := adm.ListTopicsWithInternal(ctx, topic)
	detail, found := topics[topic].Partitions[partition]
	if err == nil && !found {
		err = fmt.Errorf("topic %s has no partition %d", topic, partition)
	}
	return detail, errors.Join(err, detail.Err)
}

// ChangeLeader makes another replica the leader of a partition, and returns its id. It waits for a replica in sync.
func (c *Cluster) ChangeLeader(ctx context.Context, topic string, partition int32) (id int32, err error) {
	err = c.withAdmin(ctx, func(_ *kgo.Client, adm *kadm.Client) error {
		old, err := describePartition(ctx, adm, topic, partition)
		if err != nil {
			return err
		}
		if len(old.Replicas) < 2 {
			return fmt.Errorf("topic %s has one replica: start a cluster with three nodes", topic)
		}
		return testkit.Await(ctx, func(ctx context.Context) error {
			current, err := describePartition(ctx, adm, topic, partition)
			id = current.Leader
			if err != nil || id != old.Leader {
				return err
			}
			return errors.Join(errors.New("the leader has not changed"), electAnother(ctx, adm, current))
		})
	})
	return id, err
}

// electAnother puts a follower that is in sync first among the replicas, and asks for the preferred leader.
func electAnother(ctx context.Context, adm *kadm.Client, p kadm.PartitionDetail) error {
	next := slices.IndexFunc(p.Replicas, func(id int32) bool { return id != p.Leader && slices.Contains(p.ISR, id) })
	if next < 0 {
		return errors.New("no follower is in sync")
	}
	var assignment kadm.AlterPartitionAssignmentsReq
	assignment.Assign(p.Topic, p.Partition, slices.Concat(p.Replicas[next:], p.Replicas[:next]))
	responses, err := adm.AlterPartitionAssignments(ctx, assignment)
	if err = errors.Join(err, responses.Error()); err != nil {
		return err
	}
	_, err = adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, kadm.TopicsSet{p.Topic: {p.Partition: {}}})
	return err
}
