package command_test

import (
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// TestImportConfigKafka is here because this package builds the provider. Package kafka has the other tests on Kafka.
func TestImportConfigKafka(t *testing.T) {
	b := offline(t)
	cluster := kafkatest.Shared(t)
	prefix := cluster.Name(t)
	client, adm := cluster.Admin(t)
	b.env = append(b.env, kafkaadmin.EnvName("brokers")+"="+cluster.Address())

	delays := []time.Duration{time.Second, time.Hour}
	orders := kafkatopology.Spec{
		DeadLetterQueue: prefix + "orders-dlq", ParkedQueue: prefix + "orders-parked",
		Retry: topology.RetryPolicy{Strategy: topology.Republish, MaxRetries: 3, Delays: delays},
	}
	orders.Topic, orders.Partitions, orders.Retention = prefix+"orders", 2, topology.Day
	orders.MaxMessageBytes = 2_000_000
	billing := kafkatopology.Spec{
		Existing: true, DeadLetterQueue: prefix + "orders-billing-dlq", Retry: topology.RetryPolicy{Delays: delays},
	}
	billing.Topic, billing.ConsumerGroup, billing.MaxMessageBytes = orders.Topic, "billing", orders.MaxMessageBytes
	billing.ReplayRetention, billing.AllowMessageLoss = 7*topology.Day, true
	cluster.Provision(t, orders)
	cluster.Provision(t, billing)
	must(adm.AlterTopicConfigs(t.Context(),
		[]kadm.AlterConfig{{Name: kafkatopology.RetentionMs, Value: new("604800000")}}, billing.DeadLetterQueue))(t)
	cluster.Sync(t)
	compacted := map[string]string{kafkatopology.CleanupPolicy: "compact"}
	for name, configs := range map[string]map[string]string{
		"jobs": {kafkatopology.AgeLimit: "518400000"}, "jobs-dlq": nil,
		"mail": nil, "mail-retry-1000": nil, "mail-retry-2000": nil, "mail-dlt": nil,
		"sms": nil, "sms-retry": nil, "sms.DLT": nil, "state": compacted, "state-dlq": nil,
		"lossy": nil, "lossy-dlq": compacted, "gone-dlt": nil, "logs": nil, "idle": nil,
	} {
		cluster.CreateTopic(t, prefix+name, 1, configs)
	}
	for topic, groups := range map[string]string{
		"jobs": "jobs-consumer jobs-fifo", "mail": "sender", "mail-retry-1000": "sender-retry-1000", "sms": "a b",
		"state": "app", "lossy": "app", "logs": "archive", "jobs-dlq": "alerts",
	} {
		var offsets kadm.Offsets
		offsets.AddOffset(prefix+topic, 0, 0, -1)
		for group := range strings.FieldsSeq(groups) {
			must(0, adm.CommitAllOffsets(t.Context(), prefix+group, offsets))(t)
		}
	}
	read := func() kafkatopology.Cluster {
		c := must(kafkaadmin.ReadCluster(t.Context(), client))(t)
		maps.DeleteFunc(c.Topics, func(name string, _ kafkatopology.Topic) bool { return !strings.HasPrefix(name, prefix) })
		maps.DeleteFunc(c.Groups, func(name string, _ kafkatopology.Group) bool { return !strings.HasPrefix(name, prefix) })
		return c
	}
	before := read()

	b.run("import-config", "--kafka", "--name-prefix", prefix, "--convention", "spring").exits(0).says("3 topics in")
	r := b.run("import-config", "--kafka", "--name-prefix", prefix).exits(0).says("8 topics in",
		"it has no dead-letter queue", "no consumer group reads it", "cleanup.policy from compact to delete",
		"stops MirrorMaker 2")
	skipped := func(object string) string { return `"` + prefix + object + `" is skipped` }
	r.says(skipped("jobs-dlq/"+prefix+"alerts"), skipped("logs"), skipped("state")).
		lacks(skipped("orders"), skipped("mail-retry-1000/"+prefix+"sender-retry-1000"))
	out := b.terraform("{}", r.out, "apply", "-auto-approve", "-no-color", "-input=false")
	if !strings.Contains(out, "18 imported, 0 added") || !strings.Contains(out, "0 destroyed") {
		t.Errorf("the apply does more than import:\n%s\n%s", out, r.out)
	}
	if after := read(); !reflect.DeepEqual(before, after) {
		t.Errorf("the apply changed the cluster:\n%s\n%s", out, r.out)
	}
	if out := b.planAt("{}", r.out); !strings.Contains(out, "No changes") {
		t.Errorf("the second plan is not empty:\n%s", out)
	}
}
