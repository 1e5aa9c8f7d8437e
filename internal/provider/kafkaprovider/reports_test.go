package kafkaprovider_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
)

// These tests repeat faults that users have reported of other Terraform providers.

// hosted starts a parallel test on a stand-in, which can answer as a hosted broker does.
func hosted(t *testing.T) (*workspace, *kfake.Cluster) {
	t.Helper()
	t.Parallel()
	w := &workspace{Workspace: tftest.New(t), t: t, prefix: "orders"}
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	w.Must(err)
	t.Cleanup(cluster.Close)
	w.client, err = kgo.NewClient(kgo.SeedBrokers(cluster.ListenAddrs()...))
	w.Must(err)
	t.Cleanup(w.client.Close)
	w.adm, w.Provider = kadm.NewClient(w.client), `kafka = { brokers = "`+cluster.ListenAddrs()[0]+`" }`
	return w, cluster
}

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
	w.with(lone()).Apply()
	w.with(lone(`retention = "1d"`)).Apply()
	w.hasConfigs("@", "retention.ms=86400000")
	w.with(lone(`extra_configs = { "segment.ms" = "3600000" }`)).PlanFails().Says("Altering this config is not supported")
}

// redpanda-data/redpanda#7717: the broker reports configs as set on the topic although no client set them. It also
// leaves out a config that it accepts and ignores.
func TestReportedConfigsCauseNoDiff(t *testing.T) {
	w, cluster := hosted(t)
	w.with(lone(`extra_configs = { "min.insync.replicas" = "1" }`)).Apply()
	cluster.ControlKey(int16(kmsg.DescribeConfigs), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resource := kmsg.DescribeConfigsResponseResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: w.prefix}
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
	w.PlanIsEmpty().Says("redpanda.remote.read=false")
	w.with(lone(`extra_configs = { "min.insync.replicas" = "1" }`,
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
	w.with(ladder(`["5s", "1m"]`)).Run(false, "apply", "-auto-approve").Says("The partition quota is used up")
	w.holds(map[string]int64{})
	w.Apply()
	w.holds(map[string]int64{"@-hold-5s": 0, "@-hold-60s": 0})
}

// confluentinc/terraform-provider-confluentcloud#11: a change of the retention replaced the topic.
func TestRetentionChangesInPlace(t *testing.T) {
	w := quick(t)
	w.with(lone()).Apply()
	w.publish("@", 1, 0)
	w.with(lone(`retention = "30d"`)).Apply().Says("0 added, 1 changed, 0 destroyed")
	w.holds(map[string]int64{"@": 1})
	w.hasConfigs("@", "retention.ms=2592000000")
}

// confluentinc/terraform-provider-confluent#99: permanent drift. Kafka spells values in its own way, and a config that
// equals the broker's default can lose its override.
func TestNoPermanentDrift(t *testing.T) {
	w := quick(t)
	configs := `{ "min.cleanable.dirty.ratio" = "0.50", preallocate = "False", "flush.ms" = "060000" }`
	w.with(lone("extra_configs = " + configs)).Apply()
	w.PlanIsEmpty().Omits("Warning")
	w.alter("@", "min.cleanable.dirty.ratio", "preallocate", "cleanup.policy", "max.message.bytes")
	w.PlanIsEmpty().Omits("Warning")
}

// Mongey/terraform-provider-kafka#98: a misread replication factor planned a replacement.
func TestReplicasNeverPlanAReplacement(t *testing.T) {
	testtier.Full(t)
	t.Parallel()
	w := newWorkspace(t, kafkatest.New(t, kafkatest.Options{Nodes: 3}))
	w.with(lone("partitions = 2", "replication_factor = 2"), dlq()).Apply()
	w.PlanIsEmpty().Omits("Warning")
	reassign := func(partition int32) {
		var assignment kadm.AlterPartitionAssignmentsReq
		assignment.Assign(w.prefix, partition, []int32{1, 2, 3})
		_, err := w.adm.AlterPartitionAssignments(t.Context(), assignment)
		w.Must(err)
		w.cluster.Sync(t)
	}
	reassign(0)
	w.PlanIsEmpty().Omits("Warning")
	reassign(1)
	w.PlanIsEmpty().Says("replication_factor: want 2, live 3")
	w.with(lone("partitions = 2", "replication_factor = 3"), dlq()).Apply().Says("0 added, 1 changed, 0 destroyed")
	w.cluster.Stop(3)
	w.PlanIsEmpty().Omits("Warning")
}
