package kafkatest_test

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func TestTheControllerIsCutOff(t *testing.T) {
	testtier.Full(t) // it waits for the timeout of a forwarded write
	t.Parallel()
	c := kafkatest.New(t, kafkatest.Options{Nodes: 3, Partitionable: true})
	client, _ := c.Admin(t)
	request := kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}}
	quorum, err := request.RequestWith(t.Context(), client)
	testkit.Must(t, err)
	controller := quorum.Topics[0].Partitions[0].LeaderID

	testkit.Must(t, c.Partition(controller))
	var spec kafkatopology.Spec
	spec.Topic, spec.DeadLetterQueue, spec.Partitions, spec.ReplicationFactor = "orders", "orders-dlq", 3, 3
	spec.Retry = topology.RetryPolicy{Delays: []time.Duration{time.Second}, MaxRetries: 1}
	c.Provision(t, spec)
	testkit.Must(t, c.Sudden(controller).Heal())
	_, admin := c.Admin(t)
	topics, err := admin.ListTopics(t.Context(), "orders")
	testkit.Must(t, err)
	if isr := topics["orders"].Partitions[0].ISR; len(isr) != 3 {
		t.Errorf("the replicas in sync are %v", isr)
	}
}
