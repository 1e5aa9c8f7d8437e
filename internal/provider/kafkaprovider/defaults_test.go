package kafkaprovider_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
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
	replaceTopic = "-replace=redeliver_kafka_topic.a"
	ageLimit     = "message.timestamp.before.max.ms"
	noAgeLimit   = ageLimit + "=9223372036854775807"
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

	explicit.with(dlq(), ladder(`["5s"]`), lone()).Apply("-replace=redeliver_kafka_dead_letter_queue.a")
	explicit.hasReplicas(1, "1", "@-dlq")
	explicit.hasReplicas(3, "2", "@")

	imported := newWorkspace(t, cluster)
	imported.create("@-dlq", 1)
	imported.with(dlq(), importing("dead_letter_queue", "@-dlq")).Apply()
	imported.Apply("-replace=redeliver_kafka_dead_letter_queue.a")
	imported.hasReplicas(1, "1", "@-dlq")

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

func TestNewTopicRefusesRecordsThatItWouldDelete(t *testing.T) {
	w := setup(t)
	const old = 30 * topology.Day
	w.with(dlq(), topic(), manifestOutput).Apply().Omits("Warning")
	w.hasReplicas(1, "1", "@", "@-dlq")
	w.hasConfigs("@-replay", noAgeLimit)
	w.hasConfigs("@-dlq", noAgeLimit)
	if backfill, recent := w.confirmed(60, old), w.confirmed(6, 5*topology.Day); backfill != 0 || recent != 6 {
		t.Fatalf("Kafka confirms %d of 60 expired records, and %d of 6 recent ones", backfill, recent)
	}

	w.with(dlq(), topic(`retention = "40d"`), manifestOutput).Apply().Omits("Warning")
	w.hasConfigs("@", ageLimit+"=3369600000")
	w.converged()

	w.with(dlq(), topic(`retention = "forever"`)).Apply()
	w.hasConfigs("@", noAgeLimit)

	w.with(dlq(), topic()).Apply()
	w.hasConfigs("@", ageLimit+"=518400000")

	w.with(dlq(), topic(`extra_configs = { "`+ageLimit+`" = "9223372036854775807" }`)).Apply()
	if n := w.confirmed(6, old); n != 6 {
		t.Errorf("without the limit, Kafka confirms %d of 6 old records", n)
	}

	w.with(dlq(), topic()).Apply()
	w.hasConfigs("@", ageLimit+"=518400000")

	// Another client's limit stays.
	w.alter("@", ageLimit+"=3600000")
	w.with(dlq(), topic(`retention = "8d"`)).Apply()
	w.hasConfigs("@", ageLimit+"=3600000")
}

func TestOnlyANewResourceGetsTheAgeLimit(t *testing.T) {
	w := setup(t)
	w.create("@", 6)
	w.with(lone(), importing("topic", "@")).Apply()
	w.with(lone(`retention = "1d"`)).Apply()
	w.hasConfigs("@", noAgeLimit)

	w.Run(true, "plan", replaceTopic, "-out=saved")
	w.Run(true, "apply", "saved")
	w.hasConfigs("@", noAgeLimit)

	w.Run(true, "taint", "redeliver_kafka_topic.a")
	w.Apply()
	w.Run(true, "plan", replaceTopic, "-out=saved")
	w.Run(true, "apply", "saved")
	w.hasConfigs("@", ageLimit+"=43200000")

	// The limit of an imported topic still follows its retention.
	w.Must(os.Remove(filepath.Join(w.Dir, "terraform.tfstate")))
	w.with(lone(`retention = "2d"`), importing("topic", "@")).Apply()
	w.hasConfigs("@", ageLimit+"=86400000")
}

func TestVanishedTopicIsNew(t *testing.T) {
	w := setup(t)
	w.create("@", 6)
	w.with(lone(), importing("topic", "@")).Apply()

	_, err := w.adm.DeleteTopic(t.Context(), w.prefix)
	w.Must(err)
	w.cluster.Sync(t)
	w.with(lone()).Apply()
	w.hasConfigs("@", ageLimit+"=518400000")

	w.with(lone(`retention = "8d"`)).Apply()
	w.hasConfigs("@", ageLimit+"=604800000")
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
