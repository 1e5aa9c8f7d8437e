package kafkaprovider_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

// These tests repeat faults that users have reported of other Terraform providers.

// confluentinc/terraform-provider-confluentcloud#11: a change of the retention replaced the topic.
func TestRetentionChangesInPlace(t *testing.T) {
	w := setup(t)
	w.with(lone()).Apply()
	w.publish("@", 1, 0)
	w.with(lone(`retention = "30d"`)).Apply().Says("0 added, 1 changed, 0 destroyed")
	w.holds(map[string]int64{"@": 1})
	w.hasConfigs("@", "retention.ms=2592000000")
}

// confluentinc/terraform-provider-confluent#99: permanent drift. Kafka spells values in its own way, and a config that
// equals the broker's default can lose its override.
func TestNoPermanentDrift(t *testing.T) {
	w := setup(t)
	configs := `{ "min.cleanable.dirty.ratio" = "0.50", preallocate = "False", "flush.ms" = "060000" }`
	w.with(lone("extra_configs = " + configs)).Apply()
	w.PlanIsEmpty().Omits("Warning")
	w.alter("@", "min.cleanable.dirty.ratio", "preallocate", "cleanup.policy", "max.message.bytes")
	w.PlanIsEmpty().Omits("Warning")
}

// Mongey/terraform-provider-kafka#98: a misread replication factor planned a replacement.
func TestReplicasNeverPlanAReplacement(t *testing.T) {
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
	w.PlanIsEmpty().Says("replication_factor=3, and the configuration has 2")
	w.with(lone("partitions = 2", "replication_factor = 3"), dlq()).Apply().Says("0 added, 1 changed, 0 destroyed")
	w.Must(w.cluster.Stop(3))
	w.PlanIsEmpty().Omits("Warning")
}
