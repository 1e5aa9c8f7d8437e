// Package kafka_test tests the command on Kafka. It needs no other broker.
package kafka_test

import (
	"bytes"
	"context"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/commandtest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

func TestMain(m *testing.M) {
	testtier.OnServers()
	testkit.SetDefaultParallelism(4) // the tests mostly wait for the broker
	commandtest.Main(m)
}

// fixture is a topic with the manifest orders.json, whose operator runs the command. In the texts that its methods
// take, @ stands for the topic's name.
type fixture struct {
	*commandtest.Shell
	cluster *kafkatest.Cluster
	client  *kgo.Client
	adm     *kadm.Client
	name    string
	spec    kafkatopology.Spec
	m       topology.Manifest
}

func setup(t *testing.T, changes ...func(*kafkatopology.Spec)) *fixture {
	t.Helper()
	t.Parallel()
	return setupOn(t, kafkatest.Shared(t), changes...)
}

func setupOn(t *testing.T, cluster *kafkatest.Cluster, changes ...func(*kafkatopology.Spec)) *fixture {
	t.Helper()
	f := &fixture{Shell: commandtest.New(t, kafkatest.Password), cluster: cluster, name: cluster.Name(t)}
	f.client, f.adm = cluster.Admin(t, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	s := kafkatopology.Spec{
		DeadLetterQueue: f.name + "-dlq", ParkedQueue: f.name + "-parked",
		Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{time.Hour}},
	}
	s.Topic, s.Partitions = f.name, 2
	for _, change := range changes {
		change(&s)
	}
	f.spec, f.m = s, cluster.Provision(t, s)
	f.Write("orders.json", f.m.Encode())
	f.as(kafkatest.ACLsFor(t, f.m, topology.AccessOperator)...)
	return f
}

func republish(s *kafkatopology.Spec) { s.Retry.Strategy = topology.Republish }

func (f *fixture) text(text string) string { return strings.ReplaceAll(text, "@", f.name) }

func (f *fixture) run(line string, code int, texts ...string) string {
	f.T.Helper()
	for i := range texts {
		texts[i] = f.text(texts[i])
	}
	return f.Run(f.text(line), code, texts...)
}

// as makes a new user with exactly these ACLs run the command.
func (f *fixture) as(acls ...kafkatest.ACL) {
	f.T.Helper()
	cfg := f.cluster.User(f.T, acls...)
	f.SetEnv(kafkaadmin.EnvName("brokers")+"="+cfg.Address(), kafkaadmin.EnvName("sasl_mechanism")+"="+cfg.Mechanism,
		kafkaadmin.EnvName("username")+"="+cfg.Username, kafkaadmin.EnvName("password")+"="+cfg.Password)
}

// allow makes the user one who may do this to all topics of the test, and to its groups as far as that exists.
func (f *fixture) allow(operations ...kadm.ACLOperation) {
	f.T.Helper()
	topics, groups := kafkatest.TopicACL(f.name, operations...), kafkatest.GroupACL(f.name, kadm.OpDescribe)
	if topics.Prefixed, groups.Prefixed = true, true; slices.Contains(operations, kadm.OpRead) {
		groups.Operations = append(groups.Operations, kadm.OpRead)
	}
	f.as(topics, groups)
}

func (f *fixture) create(topics ...string) {
	f.T.Helper()
	for _, topic := range topics {
		f.cluster.CreateTopic(f.T, f.text(topic), 1, nil)
	}
}

// record has a body, and headers as names and values.
func (f *fixture) record(topic, body string, headers ...string) *kgo.Record {
	r := &kgo.Record{Topic: f.text(topic), Value: []byte(body)}
	for h := range slices.Chunk(headers, 2) {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h[0], Value: []byte(f.text(h[1]))})
	}
	return r
}

func (f *fixture) produce(records ...*kgo.Record) {
	f.T.Helper()
	f.Must(f.client.ProduceSync(f.T.Context(), records...).FirstErr())
}

// fill writes n records of an age to a partition.
func (f *fixture) fill(topic string, partition int32, n int, body string, age time.Duration) {
	f.T.Helper()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = f.record(topic, body)
		records[i].Partition, records[i].Timestamp = partition, time.Now().Add(-age)
	}
	f.produce(records...)
}

// commit commits as another library would.
func (f *fixture) commit(group, topic string, offset int64) {
	f.T.Helper()
	var offsets kadm.Offsets
	offsets.AddOffset(f.text(topic), 0, offset, -1)
	f.Must(f.adm.CommitAllOffsets(f.T.Context(), f.text(group), offsets))
}

func (f *fixture) configure(topic, key, value string) {
	f.T.Helper()
	altered, err := f.adm.AlterTopicConfigs(f.T.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, f.text(topic))
	f.Must(err)
	f.Must(altered[0].Err)
	f.cluster.Sync(f.T)
}

func (f *fixture) end(topic string) (n int64) {
	f.T.Helper()
	ends, err := f.adm.ListEndOffsets(f.T.Context(), f.text(topic))
	f.Must(err)
	ends.Each(func(o kadm.ListedOffset) { n += o.Offset })
	return n
}

// consume runs the library's consumer, which fails on the body "bad", until stop is called.
func (f *fixture) consume() (stop func()) {
	f.T.Helper()
	m, err := redeliver.ParseManifest(f.m.Encode())
	f.Must(err)
	ctx, cancel := context.WithCancel(f.T.Context())
	c, err := kafka.Open(ctx, kafka.Config{
		Brokers: f.cluster.Config().Brokers, Manifest: m, Consumer: redeliver.Config{Logger: slog.New(slog.DiscardHandler)},
		Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
			if string(m.Body) == "bad" {
				return redeliver.Retry(context.DeadlineExceeded)
			}
			return redeliver.Ack()
		}),
	})
	f.Must(err)
	done := make(chan struct{})
	go func() { defer close(done); _ = c.Run(ctx) }()
	stop = func() { cancel(); <-done }
	f.T.Cleanup(stop)
	return stop
}

// join adds another library's member to the topic's group, and waits until it has partitions. It commits nothing.
func (f *fixture) join(opts ...kgo.Opt) *kgo.Client {
	f.T.Helper()
	assigned := make(chan struct{}, 100)
	client, _ := f.cluster.Admin(f.T, append([]kgo.Opt{
		kgo.ConsumerGroup(f.m.WorkQueue.Kafka.Group), kgo.ConsumeTopics(f.name), kgo.DisableAutoCommit(),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, got map[string][]int32) {
			if len(got) > 0 {
				assigned <- struct{}{}
			}
		}),
	}, opts...)...)
	select {
	case <-assigned:
	case <-time.After(time.Minute):
		f.T.Fatal("the member got no partitions")
	}
	return client
}

// counts waits until status has these messages, ready, unacked, delayed and consumers for a queue.
func (f *fixture) counts(queue, want string) {
	f.T.Helper()
	for deadline := time.Now().Add(time.Minute); ; f.Must(sleep.For(f.T.Context(), 300*time.Millisecond)) {
		raw, _ := f.Command("status orders.json --output json").Output()
		var statuses []struct{ Queues []map[string]json.RawMessage }
		f.Must(json.Unmarshal(raw, &statuses))
		for _, q := range statuses[0].Queues {
			counts := [][]byte{q["messages"], q["ready"], q["unacknowledged"], q["delayed"], q["consumers"]}
			got := string(bytes.Join(counts, []byte(" ")))
			if string(q["name"]) == `"`+f.text(queue)+`"` && strings.Join(strings.Fields(got), " ") == want {
				return
			}
		}
		if time.Now().After(deadline) {
			f.T.Fatalf("queue %s does not have the counts %s:\n%s", queue, want, raw)
		}
	}
}
