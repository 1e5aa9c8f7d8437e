package loss_test

import (
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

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
		"dlq-retention": kafkaDeadLettersDoNotExpire,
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
