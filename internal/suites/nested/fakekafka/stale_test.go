package fakekafka_test

import (
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

// laggingCluster has three brokers that all list each other. Broker 0 answers as it did before the topic "new" was
// created, and before the topic "old" got a second partition and another retention.
type laggingCluster struct {
	cfg kafkaapi.Config
	// staleReads counts the answers of broker 0 about topics.
	staleReads atomic.Int32
}

// handshakeCounter is a hook that counts ApiVersions requests. The cluster cannot count them, because it may still
// receive one from the client that set it up.
type handshakeCounter struct{ atomic.Int32 }

var _ kgo.HookBrokerWrite = (*handshakeCounter)(nil)

func (c *handshakeCounter) OnBrokerWrite(_ kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.ApiVersions.Int16() {
		c.Add(1)
	}
}

// newLaggingCluster makes broker 0 report an epoch of 100 and the others one of 100 + lag, under a feature's name.
func newLaggingCluster(t *testing.T, feature string, lag int64) *laggingCluster {
	t.Helper()
	cluster := kfake.MustCluster(kfake.NumBrokers(3))
	t.Cleanup(cluster.Close)
	c := &laggingCluster{cfg: kafkaapi.Config{Brokers: cluster.ListenAddrs(), Options: []kgo.Opt{
		kgo.RetryBackoffFn(func(int) time.Duration { return time.Millisecond }),
	}}}
	client, err := kafkaapi.Dial(t.Context(), c.cfg)
	testkit.Must(t, err)
	defer client.Close()
	must := func(_ any, err error) { t.Helper(); testkit.Must(t, err) }
	adm := kadm.NewClient(client)
	must(adm.CreateTopic(t.Context(), 1, 1, map[string]*string{"retention.ms": new("1000000")}, "old"))
	versions, err := kmsg.NewPtrApiVersionsRequest().RequestWith(t.Context(), client)
	testkit.Must(t, err)
	topics := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("old")}, {Topic: new("new")}}}
	metadata, err := topics.RequestWith(t.Context(), client)
	testkit.Must(t, err)
	configs, err := (&kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "old"},
	}}).RequestWith(t.Context(), client)
	testkit.Must(t, err)
	must(adm.CreateTopic(t.Context(), 1, 1, nil, "new"))
	must(adm.UpdatePartitions(t.Context(), 2, "old"))
	must(adm.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("2000000")}}, "old"))
	for topic, count := range map[string]int32{"old": 2, "new": 1} {
		for partition := range count {
			testkit.Must(t, cluster.MoveTopicPartition(topic, partition, 1))
		}
	}
	cluster.Control(func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		isStale := cluster.CurrentNode() == 0
		var response kmsg.Response
		switch r := request.(type) {
		case *kmsg.ApiVersionsRequest:
			answer := *versions
			answer.FinalizedFeatures = []kmsg.ApiVersionsResponseFinalizedFeature{{Name: feature}}
			if answer.FinalizedFeaturesEpoch = 100; !isStale {
				answer.FinalizedFeaturesEpoch += lag
			}
			response = &answer
		case *kmsg.MetadataRequest:
			if !isStale || r.Topics != nil && len(r.Topics) == 0 {
				return nil, nil, false
			}
			c.staleReads.Add(1)
			answer := *metadata
			answer.Topics = slices.DeleteFunc(slices.Clone(answer.Topics), func(known kmsg.MetadataResponseTopic) bool {
				return !slices.ContainsFunc(r.Topics, func(asked kmsg.MetadataRequestTopic) bool {
					return *asked.Topic == *known.Topic
				})
			})
			response = &answer
		case *kmsg.DescribeConfigsRequest:
			if !isStale {
				return nil, nil, false
			}
			c.staleReads.Add(1)
			response = new(*configs)
		default:
			return nil, nil, false
		}
		response.SetVersion(request.GetVersion())
		return response, nil, true
	})
	return c
}

func (c *laggingCluster) dial(t *testing.T) *kgo.Client {
	t.Helper()
	client, err := kafkaapi.DialMajority(t.Context(), c.cfg)
	testkit.Must(t, err)
	t.Cleanup(client.Close)
	return client
}

// A broker that returns from a partition is listed again before it has caught up.
func TestReadsAvoidABrokerThatIsBehind(t *testing.T) {
	t.Parallel()
	for name, seeds := range map[string]int{"all brokers are seeds": 3, "it is the only seed": 1} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := newLaggingCluster(t, "metadata.version", 1)
			c.cfg.Brokers = c.cfg.Brokers[:seeds]
			client := c.dial(t)
			var resources sync.WaitGroup
			for range 10 {
				resources.Go(func() {
					for range 3 {
						live, err := kafkaadmin.ReadTopics(t.Context(), client, "old", "new")
						old := live["old"]
						got := fmt.Sprintf("%d %d %d %s", len(live), old.Partitions, len(old.End), old.Configs["retention.ms"])
						if want := "2 2 2 2000000"; err != nil || got != want {
							t.Errorf("topics, partitions, offsets and retention are %v, want %v; error: %v", got, want, err)
						}
					}
				})
			}
			resources.Wait()
			// Groups are listed by every broker, so this must not wait for the one that is behind.
			if _, err := kafkaadmin.ReadCluster(t.Context(), client); err != nil || c.staleReads.Load() > 0 {
				t.Errorf("%d reads were stale; error: %v", c.staleReads.Load(), err)
			}
		})
	}
}

func TestReadsUseEveryBrokerUnlessOneIsKnownToBeBehind(t *testing.T) {
	t.Parallel()
	for feature, lag := range map[string]int64{"metadata.version": 0, "a feature without KRaft": 1} {
		c := newLaggingCluster(t, feature, lag)
		handshakes := &handshakeCounter{}
		c.cfg.Options = append(c.cfg.Options, kgo.WithHooks(handshakes))

		client := c.dial(t)
		testkit.WaitFor(t, func() (bool, string) {
			_, err := kafkaadmin.ReadSettings(t.Context(), client, "old")
			testkit.Must(t, err)
			return c.staleReads.Load() > 0, "broker 0 is not asked"
		})
		// Each broker has at most one connection as a seed, as a witness, and by its id.
		if n := handshakes.Load(); n == 0 || n > 9 {
			t.Errorf("%s: %d handshakes", feature, n)
		}
	}
}
