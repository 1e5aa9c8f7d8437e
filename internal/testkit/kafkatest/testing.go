package kafkatest

import (
	"context"
	"crypto/rand"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testnet"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

// New starts a cluster that ends with the test.
func New(t testing.TB, opts Options) *Cluster {
	t.Helper()
	testtier.Require(t, testtier.Server)
	if opts.Partitionable {
		opts.hosts = testnet.Hosts(t, opts.Nodes)
	}
	c, err := Start(t.Context(), opts)
	testkit.Must(t, err)
	t.Cleanup(c.Close)
	return c
}

// Shared returns the cluster that [EnvBrokers] names, or else one node for all tests of this process. Other tests use
// the cluster at the same time, so take topics and groups from [Cluster.Name].
func Shared(t testing.TB) *Cluster {
	t.Helper()
	testtier.Require(t, testtier.Kafka)
	c, err := sharedCluster()
	testkit.Must(t, err)
	return c
}

// Name returns a unique prefix for topics and groups, of lowercase letters and digits. Unlike [Cluster.Name], it does
// not delete the topics when the test ends.
func Name(t testing.TB) string {
	t.Helper()
	return "t" + strings.ToLower(rand.Text()[:10])
}

// Name returns a unique prefix for topics and groups. Topics that contain it are deleted when the test ends.
func (c *Cluster) Name(t testing.TB) string {
	t.Helper()
	name := Name(t)
	if len(c.nodes) > 0 {
		return name // the cluster ends with its test
	}
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), kafkaapi.RequestTimeout)
		defer cancel()
		_ = c.withAdmin(ctx, func(_ *kgo.Client, adm *kadm.Client) error {
			topics, err := adm.ListTopics(ctx)
			ownTopics := slices.DeleteFunc(topics.Names(), func(topic string) bool { return !strings.Contains(topic, name) })
			if len(ownTopics) > 0 {
				_, err = adm.DeleteTopics(ctx, ownTopics...)
			}
			return err
		})
	})
	return name
}

// Admin connects as a super user until the test ends.
func (c *Cluster) Admin(t testing.TB, opts ...kgo.Opt) (*kgo.Client, *kadm.Client) {
	t.Helper()
	client, err := c.Dial(t.Context(), opts...)
	testkit.Must(t, err)
	t.Cleanup(client.Close)
	return client, kadm.NewClient(client)
}

// CreateTopic is [Cluster.AddTopic] for a test.
func (c *Cluster) CreateTopic(t testing.TB, name string, partitions int32, configs map[string]string) {
	t.Helper()
	testkit.Must(t, c.AddTopic(t.Context(), name, partitions, configs))
}

// Sync waits until every running node has applied all earlier changes to topics, configs and ACLs. Kafka confirms a
// change before its brokers show it.
func (c *Cluster) Sync(t testing.TB) {
	t.Helper()
	testkit.Must(t, c.withAdmin(t.Context(), func(client *kgo.Client, _ *kadm.Client) error {
		return c.awaitMetadata(t.Context(), client)
	}))
}

// User is [Cluster.AddUser] for a test.
func (c *Cluster) User(t testing.TB, acls ...ACL) kafkaapi.Config {
	t.Helper()
	cfg, err := c.AddUser(t.Context(), acls...)
	testkit.Must(t, err)
	return cfg
}
