package commandsearch

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

// kafkaWorld has three variants: replay topics; no replay topics, with the dead letters of other frameworks; and
// replay topics, with dead letters that are written in transactions. The user has exactly the operator's ACLs.
type kafkaWorld struct {
	directory
	t       *testing.T
	variant int
	cluster *kafkatest.Cluster
	client  *kgo.Client
	adm     *kadm.Client
	prefix  string
	topics  map[string]topology.Manifest
	acls    []kafkatest.ACL
	user    kafkaapi.Config
}

func newKafka(t *testing.T, s scenario) world {
	t.Helper()
	w := &kafkaWorld{t: t, variant: s.Variant, cluster: kafkatest.Shared(t), topics: map[string]topology.Manifest{}}
	w.prefix = w.cluster.Name(t) + "."
	w.client, w.adm = w.cluster.Admin(t)
	w.cluster.CreateTopic(t, w.queue(deadLetters), int32(1+s.Variant), nil)
	for _, topic := range []string{review, mails, orders} {
		m := w.cluster.Provision(t, kafkatopology.Spec{
			Identity:        kafkatopology.Identity{Names: topology.Names{Topic: w.queue(topic)}},
			TopicOptions:    kafkatopology.TopicOptions{Partitions: 2},
			DeadLetterQueue: w.queue(deadLetters), ReplayTopic: new(s.Variant != 1 && topic != review),
			Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Minute}},
		})
		work := m.WorkQueue.Kafka
		w.directory = append(w.directory, m)
		testkit.Must(t, w.adm.CommitAllOffsets(t.Context(), work.Group, kadm.Offsets{work.Topic: {0: {LeaderEpoch: -1}}}))
		w.topics[topic], w.acls = m, append(w.acls, kafkatest.ACLsFor(t, m, topology.AccessOperator)...)
	}
	w.user = w.cluster.User(t, w.acls...)
	return w
}

func (w *kafkaWorld) manifest() topology.Manifest { return w.topics[orders] }
func (w *kafkaWorld) byName() []string            { return []string{w.queue(deadLetters), "--kafka"} }

func (w *kafkaWorld) env() []string {
	return []string{
		kafkaadmin.EnvName("brokers") + "=" + w.user.Address(), kafkaadmin.EnvName("sasl_mechanism") + "=" + w.user.Mechanism,
		kafkaadmin.EnvName("username") + "=" + w.user.Username, kafkaadmin.EnvName("password") + "=" + w.user.Password,
	}
}

func (w *kafkaWorld) queue(topic string) string {
	if topic == deadLetters {
		return w.prefix + "orders-dlq"
	}
	return w.prefix + topic
}

// arrivals is the Kafka topic in which a topic's messages arrive.
func (w *kafkaWorld) arrivals(topic string) string {
	if topic == deadLetters {
		return w.queue(topic)
	}
	return kafkatopology.ReplayTarget(w.topics[topic])
}

func kafkaHeaders(pairs ...string) (headers []kgo.RecordHeader) {
	for pair := range slices.Chunk(pairs, 2) {
		headers = append(headers, kgo.RecordHeader{Key: pair[0], Value: []byte(pair[1])})
	}
	return headers
}

// foreignHeaders are those of Spring Kafka's retry topics, its plain dead letters, Kafka Connect and Kafka Streams.
func foreignHeaders(topic, group string) [][]kgo.RecordHeader {
	return [][]kgo.RecordHeader{
		kafkaHeaders("kafka_original-topic", topic, "kafka_original-partition", "\x00\x00\x00\x81",
			"retry_topic-attempts", "\x00\x00\x00\x02", "kafka_original-topic", topic+"-retry-1000",
			"kafka_dlt-original-consumer-group", group+"-retry-1000", "retry_topic-attempts", "\x00\x00\x00\x04",
			"kafka_exception-fqcn", "ListenerExecutionFailedException", "kafka_exception-cause-fqcn", "NoStock",
			"kafka_exception-message", "none left"),
		kafkaHeaders("kafka_dlt-original-topic", topic, "kafka_dlt-original-offset", "\x00\x00\x00\x00\x00\x00\x01\xff",
			"kafka_dlt-original-consumer-group", group, "kafka_dlt-exception-fqcn", "NoStock",
			"kafka_dlt-exception-message", "none left"),
		kafkaHeaders("__connect.errors.topic", topic, "__connect.errors.stage", "TASK_PUT",
			"__connect.errors.exception.class.name", "NoStock", "__connect.errors.exception.message", "none left"),
		kafkaHeaders("__streams.errors.topic", topic, "__streams.errors.exception", "NoStock",
			"__streams.errors.message", "none left"),
	}
}

func (w *kafkaWorld) store(letters []letter) {
	ctx, records := w.t.Context(), make([]*kgo.Record, len(letters))
	for i, l := range letters {
		work := w.topics[l.topic].WorkQueue
		records[i] = &kgo.Record{
			Topic: w.queue(deadLetters), Key: []byte(l.ID), Value: []byte(l.body()),
			Headers: kafkaHeaders(topology.HeaderMessageID, l.ID, topology.HeaderFailedIn, work.Name),
		}
		if styles := foreignHeaders(work.Kafka.Topic, work.Kafka.Group); w.variant == 1 {
			records[i].Headers = slices.Concat(styles[l.style%len(styles)], kafkaHeaders(topology.HeaderMessageID, l.ID))
		}
	}
	if w.variant != 2 || strings.HasPrefix(letters[0].ID, "late") {
		testkit.Must(w.t, w.client.ProduceSync(ctx, records...).FirstErr())
		return
	}
	producer, _ := w.cluster.Admin(w.t, kgo.TransactionalID(w.prefix))
	for some := range slices.Chunk(records, 20) {
		for _, how := range []kgo.TransactionEndTry{kgo.TryCommit, kgo.TryAbort} {
			testkit.Must(w.t, producer.BeginTransaction())
			testkit.Must(w.t, producer.ProduceSync(ctx, some...).FirstErr())
			testkit.Must(w.t, producer.EndTransaction(ctx, how))
		}
	}
	for !slices.Equal(w.offsets(w.adm.ListCommittedOffsets, deadLetters), w.offsets(w.adm.ListEndOffsets, deadLetters)) {
		isClosed(nil) // the markers follow the answer
	}
}

func (w *kafkaWorld) offsets(list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string) []int64 {
	listed, err := list(w.t.Context(), w.arrivals(topic))
	testkit.Must(w.t, err)
	testkit.Must(w.t, listed.Error())
	offsets := make([]int64, len(listed[w.arrivals(topic)]))
	listed.Each(func(o kadm.ListedOffset) { offsets[o.Partition] = o.Offset })
	return offsets
}

func (w *kafkaWorld) depth(topic string) (n int) {
	for _, end := range w.offsets(w.adm.ListEndOffsets, topic) {
		n += int(end)
	}
	return n
}

// records returns those that the topic's cursor has not passed.
func (w *kafkaWorld) records(topic string) (records []*kgo.Record) {
	name, ends := w.arrivals(topic), w.offsets(w.adm.ListEndOffsets, topic)
	commits, err := w.adm.FetchOffsets(w.t.Context(), kafkatopology.CursorGroup(name))
	testkit.Must(w.t, err)
	reader, _ := w.cluster.Admin(w.t, kgo.ConsumeTopics(name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.KeepControlRecords(), kgo.FetchMaxWait(50*time.Millisecond))
	defer reader.Close()
	ctx, cancel := context.WithTimeout(w.t.Context(), time.Minute)
	defer cancel()
	for read := make([]int64, len(ends)); !slices.Equal(read, ends); {
		fetches := reader.PollFetches(ctx)
		testkit.Must(w.t, fetches.Err())
		for r := range fetches.RecordsAll() {
			commit := commits[name][r.Partition]
			state, _ := progress.Decode(commit.At, commit.Metadata)
			if read[r.Partition] = r.Offset + 1; !r.Attrs.IsControl() && !state.Settled(r.Offset) {
				records = append(records, r)
			}
		}
	}
	return records
}

func (w *kafkaWorld) bodies(topic string) (bodies []string) {
	for _, r := range w.records(topic) {
		bodies = append(bodies, string(r.Value))
	}
	return bodies
}

func (w *kafkaWorld) cause(f fault) func() {
	limit := func(bytes string) {
		_, err := w.adm.AlterTopicConfigs(w.t.Context(), []kadm.AlterConfig{{Name: "retention.bytes", Value: &bytes}},
			w.arrivals(orders), w.arrivals(mails), w.arrivals(review))
		testkit.Must(w.t, err)
		w.cluster.Sync(w.t)
	}
	switch f {
	case deniedWrite:
		operator, writes := w.user, func(acl kafkatest.ACL) bool { return slices.Contains(acl.Operations, kadm.OpWrite) }
		w.user = w.cluster.User(w.t, slices.DeleteFunc(slices.Clone(w.acls), writes)...)
		return func() { w.user = operator }
	case fullTarget:
		limit("1000000")
		return func() { limit("-1") }
	default:
		return nil
	}
}
