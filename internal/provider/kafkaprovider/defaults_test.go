package kafkaprovider_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const (
	ageLimit   = "message.timestamp.before.max.ms"
	noAgeLimit = ageLimit + "=9223372036854775807"
)

func (w *workspace) hasReplicas(replicas int16, inSync string, names ...string) {
	w.t.Helper()
	for _, name := range names {
		live, err := kafkaadmin.ReadSettings(w.t.Context(), w.client, w.name(name))
		w.Must(err)

		t := live[w.name(name)]
		if got := t.Configs["min.insync.replicas"]; t.ReplicationFactor != replicas || got != inSync {
			w.t.Errorf("%s has %d replicas and needs %s, want %d and %s", name, t.ReplicationFactor, got, replicas, inSync)
		}
	}
}

// confirmed publishes records of an age to six partitions in turn, and counts those that Kafka confirms.
func (w *workspace) confirmed(count int32, age time.Duration) (n int) {
	w.t.Helper()
	for i := range count {
		record := &kgo.Record{Topic: w.prefix, Partition: i % 6, Timestamp: time.Now().Add(-age)}
		err := w.client.ProduceSync(w.t.Context(), record).FirstErr()
		if !errors.Is(err, kerr.InvalidTimestamp) {
			w.Must(err)
			n++
		}
	}
	return n
}

// readable counts the records of the work topic that a new client receives, up to limit.
func (w *workspace) readable(limit int) (n int) {
	ctx, cancel := context.WithTimeout(w.t.Context(), 30*time.Second)
	defer cancel()

	reader, _ := w.cluster.Admin(w.t, kgo.ConsumeTopics(w.prefix))
	for n < limit && ctx.Err() == nil {
		n += reader.PollFetches(ctx).NumRecords()
	}
	return n
}

func TestNewTopicsSurviveTheLossOfABroker(t *testing.T) {
	t.Parallel()
	kafkasDefaults := map[string]string{"default.replication.factor": "1", "min.insync.replicas": "1"}
	cluster := kafkatest.New(t, kafkatest.Options{Nodes: 3, Properties: kafkasDefaults})

	w := newWorkspace(t, cluster)
	parked := block("parked_queue", `topic = "@"`)
	w.with(dlq(), parked, ladder(`["5s"]`), topic(toLadder, viaHolds), manifestOutput).Apply().Omits("Warning")
	w.hasReplicas(3, "2", "@", "@-replay", "@-dlq", "@-parked", "@-hold-5s")
	w.converged()
	if report, _ := w.verify(); len(report.Findings()) > 0 {
		t.Errorf("verify reports the defaults: %+v", report.Findings())
	}

	explicit := newWorkspace(t, cluster)
	explicit.with(dlq("replication_factor = 1"), ladder(`["5s"]`, "replication_factor = 3"),
		lone(`extra_configs = { "min.insync.replicas" = 1 }`)).Apply()
	explicit.hasReplicas(1, "1", "@-dlq")
	explicit.hasReplicas(3, "2", "@-hold-5s")
	explicit.hasReplicas(3, "1", "@")

	explicit.with(dlq(), ladder(`["5s"]`), lone()).Apply()
	explicit.hasReplicas(1, "1", "@-dlq")
	explicit.hasReplicas(3, "2", "@")
	explicit.Apply("-replace=redeliver_kafka_dead_letter_queue.a")
	explicit.hasReplicas(3, "2", "@-dlq")

	// Each Kafka topic that an imported resource creates gets the defaults.
	imported := newWorkspace(t, cluster)
	imported.create("@", 6)
	imported.with(lone(), importing("topic", "@")).Apply()
	imported.with(dlq(), topic()).Apply()
	imported.hasReplicas(1, "1", "@")
	imported.hasReplicas(3, "2", "@-replay")

	// An imported topic keeps the safe value of a key that the configuration no longer has.
	older := newWorkspace(t, cluster)
	_, err := older.adm.CreateTopic(t.Context(), 6, 3, nil, older.prefix)
	older.Must(err)
	cluster.Sync(t)
	byHand := lone("replication_factor = 3", `extra_configs = { "min.insync.replicas" = 2 }`)
	older.with(byHand, importing("topic", "@")).Apply()
	older.with(lone()).Apply()
	older.hasReplicas(3, "2", "@")

	sent := w.confirmed(60, 0)
	w.Must(cluster.Kill(3))
	if got := w.readable(sent); got != 60 {
		t.Errorf("%d of %d confirmed records have survived", got, sent)
	}

	late := newWorkspace(t, cluster)
	late.with(dlq(), topic()).Apply().Omits("Warning")
	late.hasReplicas(3, "2", "@", "@-replay", "@-dlq")
	if n := late.confirmed(6, 0); n != 6 {
		t.Errorf("a topic that was created while a broker was away confirms %d of 6 records", n)
	}
}

func TestTopicAcceptsOldTimestamps(t *testing.T) {
	w := setup(t)
	w.with(dlq(), topic()).Apply().Omits("Warning")
	w.hasReplicas(1, "1", "@", "@-dlq")
	w.hasConfigs("@", noAgeLimit)
	if n := w.confirmed(6, 30*topology.Day); n != 6 {
		t.Errorf("Kafka confirms %d of 6 old records", n)
	}
}

func TestWithdrawnAgeLimitIsRemoved(t *testing.T) {
	const sixDays = ageLimit + "=518400000"
	w := setup(t)
	w.with(dlq(), topic()).Apply()

	w.alter("@", sixDays)
	w.Apply().Says(ageLimit, `"518400000" -> null`, "0 added, 1 changed").Omits("Warning")
	w.hasConfigs("@", noAgeLimit)
	w.PlanIsEmpty()

	// The same apply may change the retention from which the limit was computed.
	w.alter("@", sixDays)
	w.with(dlq(), topic(`retention = "8d"`)).Apply().Omits("Warning")
	w.hasConfigs("@", noAgeLimit)

	// Other values stay, and so does the value on another Kafka topic.
	w.alter("@", sixDays)
	w.with(dlq(`retention = "7d"`, "allow_message_loss = true"), lone(`retention = "8d"`, accept)).Apply()
	w.alter("@-dlq", sixDays)
	w.PlanIsEmpty()
	w.hasConfigs("@", sixDays)
}

func TestConfiguredAgeLimitStays(t *testing.T) {
	const sixDays = ageLimit + "=518400000"
	w := setup(t)
	w.with(lone()).Apply()
	w.alter("@", sixDays)

	w.with(lone(`extra_configs = { "` + ageLimit + `" = "518400000" }`)).Apply().Omits("Warning")
	w.PlanIsEmpty()
	w.hasConfigs("@", sixDays)

	_, err := w.Try("state", "rm", "redeliver_kafka_topic.a")
	w.Must(err)
	w.with(lone(), importing("topic", "@")).Apply().Omits("Warning")
	w.hasConfigs("@", noAgeLimit)
}

// The name is the one that users have acknowledged.
func TestRefusedRepairHasAStableName(t *testing.T) {
	w := setup(t)
	w.with(lone(`retention = "1d"`)).Apply()
	w.alter("@", "retention.ms=-1")
	w.publish("@", 1, 2*topology.Day)

	name := "kafka-unrepaired:messages-of-topic-" + strings.ToLower(w.prefix) + "-are-at-risk"
	w.PlanIsEmpty().Says(name)

	w.create("@-Other", 1)
	other := lone(`name = "@-Other"`, existing)
	w.with(lone(`retention = "1d"`), strings.Replace(other, `"a"`, `"b"`, 1)).Apply()
	_, err := w.adm.DeleteTopic(t.Context(), w.name("@-Other"))
	w.Must(err)
	w.cluster.Sync(t)
	w.PlanIsEmpty().Says("kafka-unrepaired:topic-" + strings.ToLower(w.prefix) + "-other-does-not-exist")
}

func TestStartPositionOutlivesTheBrokersRetention(t *testing.T) {
	t.Parallel()
	properties := map[string]string{"offsets.retention.minutes": "1", "offsets.retention.check.interval.ms": "1000"}
	w := newWorkspace(t, kafkatest.New(t, kafkatest.Options{Properties: properties}))
	w.create("@", 1)
	w.publish("@", 50, 0)
	own := `resource "redeliver_kafka_topic" "b" {
	  name = "@-b"
	  allow_message_loss = true
	  retry = { delays = ["5s"] }
	}`
	w.with(lone(existing, `start_at = "end"`), own).Apply()

	w.commit("@-ordinary", "@", 1, "")
	testkit.WaitFor(t, func() (bool, string) {
		offsets, err := w.adm.FetchOffsets(t.Context(), w.name("@-ordinary"))
		return err == nil && len(offsets) == 0, "an ordinary commit has not expired"
	})
	w.hasCommit("@-consumer", "@", 50, "")
	w.hasCommit("@-b-consumer", "@-b", 0, "")
}
