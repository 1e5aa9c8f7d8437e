package kafkaprovider_test

import (
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/verify"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/tftest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	tftest.Main(m)
}

// workspace runs the real Terraform. In every name and configuration, "@" stands for the test's own prefix.
type workspace struct {
	*tftest.Workspace
	t       *testing.T
	cluster *kafkatest.Cluster
	client  *kgo.Client
	adm     *kadm.Client
	prefix  string
}

func newWorkspace(t *testing.T, cluster *kafkatest.Cluster) *workspace {
	t.Helper()
	w := &workspace{Workspace: tftest.New(t), t: t, cluster: cluster, prefix: cluster.Name(t)}
	w.client, w.adm = cluster.Admin(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	w.Provider = `kafka = { brokers = "` + cluster.Address() + `" }`
	return w
}

// setup starts a parallel test on the shared cluster.
func setup(t *testing.T) *workspace {
	t.Helper()
	t.Parallel()
	return newWorkspace(t, kafkatest.Shared(t))
}

func (w *workspace) name(text string) string { return strings.ReplaceAll(text, "@", w.prefix) }

func (w *workspace) with(resources ...string) *tftest.Workspace {
	w.t.Helper()
	return w.Configure(w.name(strings.Join(resources, "\n")))
}

const (
	accept   = "delete_non_empty = true"
	existing = "existing = true"
	toDLQ    = "dead_letter_queue = redeliver_kafka_dead_letter_queue.a.name"
	toLadder = "hold_queues = redeliver_kafka_hold_ladder.a.queues"
	inPlace  = `retry = { delays = ["5s"] }`
	viaHolds = `retry = { strategy = "republish" }`
)

// block is the resource "a" of a kind. A line replaces an earlier one that sets the same attribute.
func block(kind string, lines ...string) string {
	byName := map[string]string{}
	for _, line := range lines {
		byName[strings.Fields(line)[0]] = line
	}
	body := strings.Join(slices.Sorted(maps.Values(byName)), "\n")
	return `resource "redeliver_kafka_` + kind + "\" \"a\" {\n" + body + "\n}\n"
}

// lone is a topic without other resources.
func lone(lines ...string) string {
	return block("topic", append([]string{`name = "@"`, "allow_message_loss = true", inPlace}, lines...)...)
}

// topic refers to dlq.
func topic(lines ...string) string {
	return block("topic", append([]string{`name = "@"`, toDLQ, inPlace}, lines...)...)
}

func dlq(lines ...string) string {
	return block("dead_letter_queue", append([]string{`topic = "@"`}, lines...)...)
}

func ladder(delays string, lines ...string) string {
	return block("hold_ladder", append([]string{`topic = "@"`, "partitions = 1", "delays = " + delays}, lines...)...)
}

func importing(kind, id string) string {
	return "import {\nto = redeliver_kafka_" + kind + ".a\nid = \"" + id + "\"\n}\n"
}

const manifestOutput = `output "manifest" { value = redeliver_kafka_topic.a.manifest }`

// create creates a Kafka topic as another team would. Each config is KEY=VALUE.
func (w *workspace) create(name string, partitions int32, configs ...string) {
	w.t.Helper()
	byKey := map[string]string{}
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		byKey[key] = value
	}
	w.cluster.CreateTopic(w.t, w.name(name), partitions, byKey)
}

// alter sets each KEY=VALUE, and deletes each KEY.
func (w *workspace) alter(name string, configs ...string) {
	w.t.Helper()
	var changes []kadm.AlterConfig
	for _, config := range configs {
		if key, value, set := strings.Cut(config, "="); set {
			changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: key, Value: &value})
		} else {
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: key})
		}
	}
	responses, err := w.adm.AlterTopicConfigs(w.t.Context(), changes, w.name(name))
	w.Must(err)
	w.Must(responses[0].Err)
	w.cluster.Sync(w.t)
}

// publish adds records of an age to partition 0.
func (w *workspace) publish(name string, count int, age time.Duration) {
	w.t.Helper()
	for range count {
		record := &kgo.Record{Topic: w.name(name), Key: []byte("k"), Timestamp: time.Now().Add(-age)}
		w.Must(w.client.ProduceSync(w.t.Context(), record).FirstErr())
	}
}

// commit sets a group's offset in partition 0.
func (w *workspace) commit(group, name string, offset int64, metadata string) {
	w.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: w.name(name), At: offset, LeaderEpoch: -1, Metadata: metadata})
	w.Must(w.adm.CommitAllOffsets(w.t.Context(), w.name(group), offsets))
}

func (w *workspace) hasCommit(group, name string, offset int64, metadata string) {
	w.t.Helper()
	offsets, err := w.adm.FetchOffsets(w.t.Context(), w.name(group))
	w.Must(err)
	if o, found := offsets.Lookup(w.name(name), 0); !found || o.At != offset || metadata != "" && o.Metadata != metadata {
		w.t.Errorf("group %s has %+v in %s, want offset %d with %q", group, o, name, offset, metadata)
	}
}

// join starts a member of a group that commits nothing, and returns once it has partitions.
func (w *workspace) join(group string, topics []string, opts ...kgo.Opt) *kgo.Client {
	w.t.Helper()
	assigned := make(chan struct{})
	once := sync.OnceFunc(func() { close(assigned) })
	client, _ := w.cluster.Admin(w.t, append(opts, kgo.ConsumerGroup(w.name(group)), kgo.DisableAutoCommit(),
		kgo.ConsumeTopics(strings.Fields(w.name(strings.Join(topics, " ")))...),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { once() }))...)
	select {
	case <-assigned:
	case <-time.After(time.Minute):
		w.t.Fatal("the consumer got no partitions")
	}
	return client
}

// holds checks all of the test's Kafka topics, and the number of records in each.
func (w *workspace) holds(want map[string]int64) {
	w.t.Helper()
	topics, err := w.adm.ListTopics(kadm.WithAuthorizedOps(w.t.Context()))
	w.Must(err)
	got := map[string]int64{}
	for _, name := range topics.Names() {
		if short := strings.ReplaceAll(name, w.prefix, "@"); short != name {
			ends, err := w.adm.ListEndOffsets(w.t.Context(), name)
			w.Must(err)
			ends.Each(func(o kadm.ListedOffset) { got[short] += o.Offset })
		}
	}
	if !maps.Equal(got, want) {
		w.t.Errorf("the topics hold %v, want %v", got, want)
	}
}

// hasConfigs checks effective configs, each KEY=VALUE.
func (w *workspace) hasConfigs(name string, want ...string) {
	w.t.Helper()
	described, err := w.adm.DescribeTopicConfigs(w.t.Context(), w.name(name))
	w.Must(err)
	for _, c := range described[0].Configs {
		want = slices.DeleteFunc(want, func(config string) bool { return config == c.Key+"="+c.MaybeValue() })
	}
	if len(want) > 0 {
		w.t.Errorf("topic %s lacks %v", name, want)
	}
}

// verify compares manifestOutput with the cluster, and returns the Kafka topics that consumers read too.
func (w *workspace) verify() (report verify.Report, sources []string) {
	w.t.Helper()
	m, err := brokers.All.Decode([]byte(w.Run(true, "output", "-raw", "manifest").String()))
	w.Must(err)
	report, err = kafkaadmin.Verify(w.t.Context(), w.client, m)
	w.Must(err)
	for _, q := range kafkatopology.Sources(m) {
		sources = append(sources, strings.ReplaceAll(q.Topic, w.prefix, "@"))
	}
	return report, sources
}

func (w *workspace) converged() {
	w.t.Helper()
	w.PlanIsEmpty()
	if report, _ := w.verify(); !report.AllPresent() {
		w.t.Errorf("verify found %+v", report)
	}
}
