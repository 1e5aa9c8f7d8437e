package kafka_test

import (
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/suites/driftsearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

type (
	topic  = driftsearch.Topic
	change = driftsearch.Change[*broker]
	step   = driftsearch.Step[*broker]
)

// The suffixes of a topic's Kafka topics, and of its group.
const (
	work   = ""
	replay = "-replay"
	hold   = "-hold-60s"
	dead   = "-dlq"
	parked = "-parked"
	group  = "-consumer"
)

// filled is the number of records that each Kafka topic starts with.
const filled = 3

func namesOf(tp *topic) []string {
	return []string{tp.Name, tp.Name + replay, tp.Name + hold, tp.Name + dead, tp.Name + parked}
}

type broker struct {
	cluster *kafkatest.Cluster
	client  *kgo.Client
	adm     *kadm.Client
	// cleanup runs a function when the workspace ends.
	cleanup func(func())
}

// The workspaces that need a cluster of their own.
const (
	ownDefaults = "defaults"
	threeNodes  = "cluster"
)

func open(t *testing.T) *broker {
	b := &broker{cleanup: t.Cleanup}
	switch {
	case strings.HasSuffix(t.Name(), threeNodes):
		b.cluster = kafkatest.New(t, kafkatest.Options{Nodes: 3})
	case strings.HasSuffix(t.Name(), ownDefaults):
		b.cluster = kafkatest.New(t, kafkatest.Options{})
	default:
		b.cluster = kafkatest.Shared(t)
	}

	b.client, b.adm = b.cluster.Admin(t)
	return b
}

func (b *broker) Config() string { return `provider "redeliver" {}` }

func (b *broker) Env() []string { return []string{"REDELIVER_KAFKA_BROKERS=" + b.cluster.Address()} }

func (b *broker) Fill(t *testing.T, tp *topic) {
	b.cleanup(func() { _, _ = b.adm.DeleteTopics(context.WithoutCancel(t.Context()), namesOf(tp)...) })

	var records []*kgo.Record
	for _, name := range namesOf(tp) {
		if strings.Contains(tp.Manifest, `"`+name+`"`) {
			for i := range filled {
				records = append(records, &kgo.Record{Topic: name, Key: []byte{byte(i)}, Value: []byte("v")})
			}
		}
	}
	testkit.Must(t, b.client.ProduceSync(t.Context(), records...).FirstErr())
}

func (b *broker) Count(t *testing.T, tp *topic) int { return b.count(t, namesOf(tp)...) }

func (b *broker) count(t *testing.T, names ...string) int {
	topics, err := kafkaadmin.ReadTopics(t.Context(), b.client, names...)
	testkit.Must(t, err)

	total := 0
	for _, live := range topics {
		for p := range live.Partitions {
			total += int(live.End[p] - live.Start[p])
		}
	}
	return total
}

// produce uses a new client, because a refused record or a deleted topic affects a producer's later records.
func (b *broker) produce(t *testing.T, name string, r kgo.Record) error {
	client, _ := b.cluster.Admin(t, kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(4<<20))
	r.Topic = name
	return client.ProduceSync(t.Context(), &r).FirstErr()
}

// configNames asks the broker for the configs of a topic.
func configNames(t *testing.T) []string {
	b := open(t)
	created, err := b.adm.ValidateCreateTopics(t.Context(), 1, 1, nil, kafkatest.Name(t))
	testkit.Must(t, errors.Join(err, created.Error()))
	return slices.Sorted(maps.Keys(created.Sorted()[0].Configs))
}

func steps(all ...step) step {
	return func(t *testing.T, b *broker, tp *topic) {
		for _, s := range all {
			s(t, b, tp)
		}
	}
}

func alterations(config string) []kadm.AlterConfig {
	key, value, _ := strings.Cut(config, "=")
	return []kadm.AlterConfig{{Op: kadm.SetConfig, Name: key, Value: &value}}
}

// set sets KEY=VALUE on a Kafka topic.
func set(queue, config string) step {
	return func(t *testing.T, b *broker, tp *topic) {
		responses, err := b.adm.AlterTopicConfigs(t.Context(), alterations(config), tp.Name+queue)
		testkit.Must(t, err)
		if responses[0].Err != nil {
			t.Fatal(responses[0].Err, responses[0].ErrMessage)
		}
		b.cluster.Sync(t)
	}
}

func setDefault(config string) step {
	return func(t *testing.T, b *broker, _ *topic) {
		responses, err := b.adm.AlterBrokerConfigs(t.Context(), alterations(config))
		testkit.Must(t, err)
		testkit.Must(t, responses[0].Err)
		b.cluster.Sync(t)
	}
}

func create(queue string) step {
	return func(t *testing.T, b *broker, tp *topic) {
		b.cluster.CreateTopic(t, tp.Name+queue, 1, map[string]string{"retention.ms": "-1"})
	}
}

func remove(queue string) step {
	return func(t *testing.T, b *broker, tp *topic) {
		_, err := b.adm.DeleteTopic(t.Context(), tp.Name+queue)
		testkit.Must(t, err)
		b.cluster.Sync(t)
	}
}

func addPartition(t *testing.T, b *broker, tp *topic) {
	responses, err := b.adm.CreatePartitions(t.Context(), 1, tp.Name)
	testkit.Must(t, errors.Join(err, responses.Error()))
	b.cluster.Sync(t)
}

// drain commits the end of the work topic.
func drain(t *testing.T, b *broker, tp *topic) {
	ends, err := b.adm.ListEndOffsets(t.Context(), tp.Name)
	testkit.Must(t, err)
	testkit.Must(t, b.adm.CommitAllOffsets(t.Context(), tp.Name+group, ends.Offsets()))
}

func deleteGroup(t *testing.T, b *broker, tp *topic) {
	_, err := b.adm.DeleteGroup(t.Context(), tp.Name+group)
	testkit.Must(t, err)
}

// followAdvice sets the config that the plan has named.
func followAdvice(queue string) step {
	return func(t *testing.T, b *broker, tp *topic) {
		advice := regexp.MustCompile(`([a-z.]+) to (?:at least )?(\S+) on (?:that|the) Kafka`).FindStringSubmatch(tp.Said)
		if advice == nil {
			t.Fatalf("the plan names no value to set:\n%s", tp.Said)
		}
		set(queue, advice[1]+"="+advice[2])(t, b, tp)
	}
}
