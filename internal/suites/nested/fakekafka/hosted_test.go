// Package fakekafka_test runs against a stand-in for Kafka, which can fail requests or answer as a hosted broker does.
package fakekafka_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	tftest.Main(m)
}

type workspace struct {
	*tftest.Workspace
	admin *kadm.Client
}

// hosted starts a parallel test of the provider.
func hosted(t *testing.T, opts ...kfake.Opt) (workspace, *kfake.Cluster) {
	t.Helper()
	t.Parallel()
	w := tftest.New(t)
	cluster, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1)}, opts...)...)
	w.Must(err)
	t.Cleanup(cluster.Close)
	client, err := kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	w.Must(err)
	t.Cleanup(client.Close)
	w.Provider = `kafka = { brokers = "` + cluster.ListenAddrs()[0] + `" }`
	return workspace{w, kadm.NewClient(client)}, cluster
}

func (w workspace) hasTopics(t *testing.T, want ...string) {
	t.Helper()
	topics, err := w.admin.ListTopics(kadm.WithAuthorizedOps(t.Context())) // the option bypasses the client's cache
	w.Must(err)
	if got := topics.Names(); !slices.Equal(got, want) {
		t.Errorf("the topics are %q, want %q", got, want)
	}
}

// lone is a topic without other resources.
func lone(lines ...string) string {
	return `resource "redeliver_kafka_topic" "a" {
		name               = "orders"
		allow_message_loss = true
		retry              = { delays = ["5s"] }
	` + strings.Join(lines, "\n") + "\n}"
}

const ladder = `resource "redeliver_kafka_hold_ladder" "a" {
	topic      = "orders"
	partitions = 1
	delays     = ["5s", "1m"]
}`

// Mongey/terraform-provider-kafka#446: MSK Serverless refuses an update that includes cleanup.policy.
func TestUpdateSendsOnlyChangedConfigs(t *testing.T) {
	w, cluster := hosted(t)
	cluster.ControlKey(int16(kmsg.IncrementalAlterConfigs), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resource := r.(*kmsg.IncrementalAlterConfigsRequest).Resources[0]
		if len(resource.Configs) == 1 && resource.Configs[0].Name == "retention.ms" {
			return nil, nil, false
		}
		response := r.ResponseKind().(*kmsg.IncrementalAlterConfigsResponse)
		response.Resources = []kmsg.IncrementalAlterConfigsResponseResource{{
			ResourceType: resource.ResourceType, ResourceName: resource.ResourceName,
			ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: new("Altering this config is not supported"),
		}}
		return response, nil, true
	})
	w.Configure(lone()).Apply()
	w.Configure(lone(`retention = "1d"`)).Apply()
	described, err := w.admin.DescribeTopicConfigs(t.Context(), "orders")
	w.Must(err)
	if !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == "retention.ms" && c.MaybeValue() == "86400000"
	}) {
		t.Error("the retention is not a day")
	}
	w.Configure(lone(`extra_configs = { "segment.ms" = "3600000" }`)).PlanFails().
		Says("Altering this config is not supported")
}

// redpanda-data/redpanda#7717: the broker reports configs as set on the topic although no client set them. It also
// leaves out a config that it accepts and ignores.
func TestReportedConfigsCauseNoDiff(t *testing.T) {
	w, cluster := hosted(t)
	w.Configure(lone(`extra_configs = { "min.insync.replicas" = "1" }`)).Apply()
	cluster.ControlKey(int16(kmsg.DescribeConfigs), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resource := kmsg.DescribeConfigsResponseResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "orders"}
		for key, value := range map[string]string{
			"cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1", "max.message.bytes": "1048588",
			"compression.type": "producer", "redpanda.remote.read": "false",
		} {
			resource.Configs = append(resource.Configs, kmsg.DescribeConfigsResponseResourceConfig{
				Name: key, Value: &value, Source: kmsg.ConfigSourceDynamicTopicConfig,
			})
		}
		response := r.ResponseKind().(*kmsg.DescribeConfigsResponse)
		response.Resources = append(response.Resources, resource)
		return response, nil, true
	})
	w.PlanIsEmpty().Omits("Warning")
	w.Configure(lone(`extra_configs = { "min.insync.replicas" = "1" }`,
		`acknowledge_warnings = ["kafka-unmanaged-config"]`)).Apply()
	w.PlanIsEmpty().Omits("Warning")
}

// A create that fails halfway leaves no Kafka topic that the state lacks.
func TestFailedCreateLeavesNothing(t *testing.T) {
	w, cluster := hosted(t)
	cluster.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
		request := r.(*kmsg.CreateTopicsRequest)
		if request.ValidateOnly || request.Topics[0].Topic != "orders-hold-60s" {
			return nil, nil, false
		}
		response := r.ResponseKind().(*kmsg.CreateTopicsResponse)
		response.Topics = []kmsg.CreateTopicsResponseTopic{{
			Topic: "orders-hold-60s", ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: new("The partition quota is used up"),
		}}
		return response, nil, true
	})
	w.Configure(ladder).Run(false, "apply", "-auto-approve").Says("The partition quota is used up")
	w.hasTopics(t)
	w.Apply()
	w.hasTopics(t, "orders-hold-5s", "orders-hold-60s")
}

// The stand-in gives no replica to a broker that is away, like Kafka with ZooKeeper.
func TestReplicasFollowTheCluster(t *testing.T) {
	t.Parallel()
	for name, c := range map[string]struct {
		brokers, byDefault, want int
		warning                  string
	}{
		"one broker":          {1, 1, 1, ""},
		"two brokers":         {2, 1, 2, "gets 2 replicas"},
		"five brokers":        {5, 1, 3, ""},
		"a service's default": {3, 2, 2, ""},
	} {
		t.Run(name, func(t *testing.T) {
			w, cluster := hosted(t, kfake.NumBrokers(c.brokers))
			cluster.ControlKey(int16(kmsg.CreateTopics), func(r kmsg.Request) (kmsg.Response, error, bool) {
				cluster.KeepControl()
				if topic := &r.(*kmsg.CreateTopicsRequest).Topics[0]; topic.ReplicationFactor < 0 {
					topic.ReplicationFactor = int16(c.byDefault)
				}
				return nil, nil, false
			})

			if output := w.Configure(lone()).Apply(); c.warning == "" {
				output.Omits("Warning")
			} else {
				output.Says(c.warning)
			}

			topics, err := w.admin.ListTopics(kadm.WithAuthorizedOps(t.Context()))
			w.Must(err)
			if got := len(topics["orders"].Partitions[0].Replicas); got != c.want {
				t.Errorf("the topic has %d replicas, want %d", got, c.want)
			}
		})
	}
}
