package dev

import (
	"strings"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/natstest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/redistest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/natstopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

func onNATS(t *testing.T, jetStream string) (*fixture, natstopology.Spec) {
	t.Helper()
	server := natstest.New(t, natstest.Options{JetStream: jetStream})
	s := natstopology.Spec{DeadLetterQueue: "orders-dlq", ParkedQueue: "orders-parked", Retry: retryOnce()}
	s.Topic, s.Replicas = "orders", 3
	address := strings.TrimPrefix(server.Address(), "nats://")
	return newFixture(t, address, server.Password(), "REDELIVER_NATS_URL="+server.URL()), s
}

func TestNATS(t *testing.T) {
	t.Parallel()
	f, s := onNATS(t, "domain: hub")
	s.Domain = "other"
	f.save("a", s)
	f.Run("dev up a", 2, `jetstream { domain: "other" }`)
	s.Domain = "hub"
	f.save("a", s)
	f.up("a")
	if out := f.Run("verify a", 0); strings.Contains(out, "num_replicas") {
		t.Errorf("the default replicas are worth no warning on one server:\n%s", out)
	}
	s.Replicas = 5
	f.save("five", s)
	f.Run("verify five", 0, "num_replicas=1 instead of 5")
	s.MaxMessages = 1
	f.save("changed", s)
	f.Run("dev up changed", 1, "max_msgs")
	f.works("a", "")
}

func TestNATSExistingStream(t *testing.T) {
	t.Parallel()
	f, s := onNATS(t, "")
	s.Replicas, s.ExistingStream = 0, "EVENTS"
	for topic, filter := range map[string]string{"a": "shop.*.paid", "b": "shop.eu.*", "late": "mail"} {
		s.Topic, s.Subjects = topic, []string{filter}
		f.save(topic, s)
	}
	s.Topic, s.Subjects, s.ExistingStream, s.Convention, s.ParkedQueue = "all", nil, "LOG", topology.Shove, ""
	f.save("all", s)
	f.up("a b all", "shop.")
	f.up("late", "lacks subject mail")
	f.works("a", "--routing-key shop.us.paid")
	f.works("b", "--routing-key shop.eu.sent")
	f.works("all", "--routing-key LOG.x")
}

func onRedis(t *testing.T) (*fixture, redistopology.Spec) {
	t.Helper()
	server := redistest.New(t, redistest.Options{})
	s := redistopology.Spec{DeadLetterQueue: "{orders}-dlq", ParkedQueue: "{orders}-parked", Retry: retryOnce()}
	s.Topic = "orders"
	return newFixture(t, server.Address(), server.Password(), "REDELIVER_REDIS_URL="+server.URL()), s
}

func TestRedis(t *testing.T) {
	t.Parallel()
	f, s := onRedis(t)
	f.save("a", s)
	s.Topic, s.ExistingStream, s.Convention, s.DeadLetterQueue, s.ParkedQueue = "b", "events", topology.Shove, "b-dlq", ""
	f.save("b", s)
	f.up("a b")
	f.works("a", "")
	f.works("b", "")
	conn, err := redisapi.Dial(t.Context(), redisapi.Config{URL: strings.TrimPrefix(f.env[0], "REDELIVER_REDIS_URL=")})
	f.Must(err)
	defer conn.Close()
	f.Must(conn.Expire(t.Context(), "orders", time.Hour).Err())
	f.Run("dev up a", 1, "expiry")
}

func onKafka(t *testing.T) (*fixture, kafkatopology.Spec) {
	t.Helper()
	cluster := kafkatest.Shared(t)
	s := kafkatopology.Spec{Retry: retryOnce()}
	s.Topic, s.Partitions, s.ReplicationFactor, s.MaxMessageBytes = cluster.Name(t), 2, 3, 4<<20
	s.DeadLetterQueue = s.FailureTopic(topology.RoleDeadLetter)
	s.ExtraConfigs = map[string]string{kafkatopology.MinInSync: "2", "confluent.value.schema.validation": "false"}
	address := cluster.Config().Brokers[0]
	return newFixture(t, address, "hunter2", "REDELIVER_KAFKA_BROKERS="+address), s
}

func TestKafka(t *testing.T) {
	t.Parallel()
	f, s := onKafka(t)
	s.Retry.Strategy, s.Ladder = topology.Republish, []time.Duration{time.Second, 20 * topology.Day}
	f.save("a", s)
	reader := kafkatopology.Spec{Identity: s.Identity, Existing: true, Retry: retryOnce()}
	reader.ConsumerGroup = "billing"
	reader.DeadLetterQueue = reader.FailureTopic(topology.RoleDeadLetter)
	f.save("reader", reader)
	f.up("reader a", "replication_factor=1 instead of 3", "min.insync.replicas=1 instead of 2", "not know: confluent.")
	s.Partitions = 3
	f.save("changed", s)
	f.Run("dev up changed", 1, "partitions")
	f.works("a", "")
}

func TestKafkaExistingTopic(t *testing.T) {
	t.Parallel()
	for _, convention := range kafkatopology.Conventions() {
		t.Run(string(convention), func(t *testing.T) {
			t.Parallel()
			f, s := onKafka(t)
			s.TopicOptions, s.Existing, s.Sequenced = kafkatopology.TopicOptions{}, true, true
			s.Convention, s.ConsumerGroup = convention, s.Topic
			f.save("a", s)
			f.up("a")
			f.works("a", "--ordering-key k")
		})
	}
}
