package loss_test

import (
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
)

var kafkaGuards = brokerGuards{
	cases: guardCases{
		"retention": refusedEdit{
			safe: `{"retention":"5h"}`, lossy: `{"retention":"1h"}`,
			reason: "too old for a retention", override: deleteNonEmpty,
			fill: func(s *site) {
				old := &kgo.Record{Topic: s.name, Timestamp: time.Now().Add(-2 * time.Hour)}
				testkit.Must(s.t, s.driver.(*kafkaDriver).client.ProduceSync(s.t.Context(), old).FirstErr())
			},
		}.check,
		"retention-bytes": refusedEdit{
			safe:   `{"extra_configs":{"retention.bytes":"-1"}}`,
			lossy:  `{"extra_configs":{"retention.bytes":"9000000"}}`,
			reason: "allow_message_loss", override: allowMessageLoss,
		}.check,
		"fewer-partitions": refusedEdit{
			before: `{"partitions":2}`, safe: `{"partitions":3}`, lossy: `{"partitions":1}`,
			reason: "cannot remove",
		}.check,
		"sequenced-partitions": refusedEdit{
			before: `{"partitions":2,"sequenced":true}`, safe: `{"retention":"30d"}`, lossy: `{"partitions":3}`,
			reason: "break the order", override: deleteNonEmpty,
			fill: func(s *site) {
				keyed := &kgo.Record{Topic: s.name, Key: []byte("key")}
				testkit.Must(s.t, s.driver.(*kafkaDriver).client.ProduceSync(s.t.Context(), keyed).FirstErr())
			},
		}.check,
		"rename": refusedEdit{
			safe: `{"retention":"30d"}`, lossy: `{"name":"NAME-new"}`,
			reason: "would not read it", override: deleteNonEmpty,
		}.check,
		"tiered-storage": kafkaTieredStorageKeepsUnreadRecords,
		"dlq-retention":  kafkaDeadLettersDoNotExpire,
	},
	// The driver reads only the first partition.
	topicConfig: `{"partitions":1}`,
	deadConfig:  `{"partitions":1}`,
	addHazard: func(s *site) string {
		s.setKafkaConfig(s.name, "unclean.leader.election.enable", "true")
		return "kafka-lossy-config"
	},
	addDrift: func(s *site) { s.setKafkaConfig(s.name, "retention.ms", "60000") },
	makeLossy: func(s *site) string {
		s.setKafkaConfig(s.name, "cleanup.policy", "compact")
		s.setKafkaConfig(s.work.Kafka.ReplayTopic, "cleanup.policy", "compact")
		return "compact"
	},
}

func (s *site) setKafkaConfig(topic, key, value string) {
	s.t.Helper()
	admin := kadm.NewClient(s.driver.(*kafkaDriver).client)
	responses, err := admin.AlterTopicConfigs(s.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	testkit.Must(s.t, err)
	testkit.Must(s.t, responses[0].Err)
}

func kafkaDeadLettersDoNotExpire(s *site) {
	const limit = `{"retention":"30d"}`
	dead := s.declare("dead_letter_queue", failureQueueConfig)

	s.expectRefusal(dead.tryPlan(limit), "allow_message_loss")
	dead.mustPlan(`{"retention":"forever"}`)
	dead.mustPlan(limit, allowMessageLoss)
}

// The first two of three records are only in tiered storage.
func kafkaTieredStorageKeepsUnreadRecords(s *site) {
	const (
		on      = `{"extra_configs":{"remote.storage.enable":"true"}}`
		off     = `{"extra_configs":{"remote.storage.enable":"false","remote.log.delete.on.disable":"true"}}`
		removed = `{"extra_configs":{"remote.log.delete.on.disable":"true"}}`
		frozen  = `{"extra_configs":{"remote.storage.enable":"true","remote.log.copy.disable":"true"}}`
	)
	work, _ := s.createTopic(on)
	s.publish("ack 1", "ack 2", "ack 3")
	s.setLocalStart(2)

	s.expectRefusal(work.tryPlan(off), "holds 2 messages")
	s.expectRefusal(work.tryPlan(removed), "tiered storage")
	work.mustPlan(frozen)
	work.mustPlan(off, deleteNonEmpty)

	c := s.consume()
	c.await(3, acked)
	c.stop()
	work.mustApply(off)
}

// setLocalStart makes the work topic report that its earlier records have left the broker's disk.
func (s *site) setLocalStart(offset int64) {
	const earliestLocal = -4
	cluster := s.driver.(*kafkaDriver).cluster
	cluster.ControlKey(kmsg.ListOffsets.Int16(), func(request kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		if request.(*kmsg.ListOffsetsRequest).Topics[0].Partitions[0].Timestamp != earliestLocal {
			return nil, nil, false
		}

		response := request.ResponseKind().(*kmsg.ListOffsetsResponse)
		response.Topics = []kmsg.ListOffsetsResponseTopic{
			{Topic: s.name, Partitions: []kmsg.ListOffsetsResponseTopicPartition{{Offset: offset}}},
		}
		return response, nil, true
	})
}
