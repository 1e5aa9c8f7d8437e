package kafkatransfer

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

var replay = transfer.Target{Replay: true}

// fixture is a topic whose dead-letter queue has two partitions. Runs have exactly the operator's ACLs.
type fixture struct {
	*testing.T
	cluster        *kafkatest.Cluster
	m              topology.Manifest
	dlq            topology.KafkaQueue
	target, user   string
	root, operator *kgo.Client
	adm            *kadm.Client
}

func newFixture(t *testing.T, c *kafkatest.Cluster, edits ...func(*kafkatopology.Spec)) *fixture {
	t.Helper()
	name := c.Name(t)
	spec := kafkatopology.Spec{
		Identity: kafkatopology.Identity{Names: topology.Names{Topic: name}}, DeadLetterQueue: name + "-dlq",
		TopicOptions: kafkatopology.TopicOptions{Partitions: 1},
	}
	for _, edit := range edits {
		edit(&spec)
	}
	c.CreateTopic(t, spec.DeadLetterQueue, 2, map[string]string{"retention.ms": "-1", "max.message.bytes": "9000000"})
	f := &fixture{T: t, cluster: c, m: c.Provision(t, spec)}
	f.dlq, f.target = *f.m.DeadLetter.Kafka, kafkatopology.ReplayTarget(f.m)
	f.root, f.adm = c.Admin(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchMaxBytes(8<<20))
	f.login(c.UserFor(t, f.m, topology.AccessOperator))
	return f
}

func withoutReplayTopic(s *kafkatopology.Spec) { s.ReplayTopic = new(false) }

func (f *fixture) login(cfg kafkaapi.Config) {
	client, err := kafkaapi.Dial(f.Context(), cfg)
	f.must(err)
	f.Cleanup(client.Close)
	f.operator, f.user = client, cfg.Username
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// letters are dead letters whose values are the numbers from from to to, without to.
func (f *fixture) letters(partition int32, from, to int) (records []*kgo.Record) {
	for _, n := range span(from, to) {
		records = append(records, &kgo.Record{Topic: f.dlq.Topic, Partition: partition, Value: []byte(strconv.Itoa(n))})
	}
	return records
}

func (f *fixture) store(records ...*kgo.Record) {
	f.Helper()
	f.must(f.root.ProduceSync(f.Context(), records...).FirstErr())
}

func span(from, to int) (numbers []int) {
	for n := from; n < to; n++ {
		numbers = append(numbers, n)
	}
	return numbers
}

func number(r *kgo.Record) int {
	n, _ := strconv.Atoi(string(r.Value))
	return n
}

func even(r *kgo.Record) bool { return number(r)%2 == 0 }
func odd(r *kgo.Record) bool  { return !even(r) }

func (f *fixture) run(to transfer.Target, s Selection) (transfer.Report, error) {
	return Open(f.operator, f.m, f.m.DeadLetter.ManifestQueue).Run(f.Context(), to, s)
}

// expect runs without an error, and compares the report's summary.
func (f *fixture) expect(to transfer.Target, s Selection, want string, warnings ...string) transfer.Report {
	f.Helper()
	r, err := f.run(to, s)
	if err != nil || r.String() != want {
		f.Fatalf("got %v, %v, error %v; want %s", r, r.Failures, err, want)
	}
	f.contains(fmt.Sprint(r.Warnings), warnings...)
	return r
}

// refused expects an error with these texts before anything has changed.
func (f *fixture) refused(to transfer.Target, s Selection, texts ...string) {
	f.Helper()
	before := f.waiting()
	r, err := f.run(to, s)
	if err == nil || r.Moved+r.Doubtful > 0 || !slices.Equal(f.waiting(), before) {
		f.Fatalf("got %v, error %v", r, err)
	}
	f.contains(err.Error(), texts...)
}

func (f *fixture) contains(got string, texts ...string) {
	f.Helper()
	for _, text := range texts {
		if !strings.Contains(got, text) {
			f.Errorf("%q is not in: %s", text, got)
		}
	}
}

// waiting scans the queue.
func (f *fixture) waiting() (numbers []int) {
	f.Helper()
	_, err := Open(f.root, f.m, f.m.DeadLetter.ManifestQueue).Run(f.Context(), transfer.Target{}, Selection{
		DryRun: true, Filter: func(r *kgo.Record) bool { numbers = append(numbers, number(r)); return true },
	})
	f.must(err)
	return numbers
}

func (f *fixture) counted() (n int64) {
	f.Helper()
	partitions, err := cursor.Read(f.Context(), f.operator, f.dlq)
	f.must(err)
	for _, p := range partitions {
		n += p.Count(p.Start, p.End)
	}
	return n
}

// copies reads the target with a plain consumer.
func (f *fixture) copies() (records []*kgo.Record) {
	f.Helper()
	ends, err := f.adm.ListEndOffsets(f.Context(), f.target)
	f.must(err)
	client, _ := f.cluster.Admin(f.T, kgo.ConsumeTopics(f.target), kgo.FetchMaxWait(50*time.Millisecond))
	ctx, cancel := context.WithTimeout(f.Context(), time.Minute)
	defer cancel()
	for int64(len(records)) < ends[f.target][0].Offset {
		fetches := client.PollFetches(ctx)
		f.must(fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

func (f *fixture) copied() (numbers []int) {
	f.Helper()
	for _, r := range f.copies() {
		numbers = append(numbers, number(r))
	}
	return numbers
}

func (f *fixture) equal(what string, got, want []int) {
	f.Helper()
	if !slices.Equal(got, want) {
		f.Fatalf("%s: got %d: %.300s\nwant %d: %.300s", what, len(got), fmt.Sprint(got), len(want), fmt.Sprint(want))
	}
}

func (f *fixture) configure(topic string, pairs ...string) {
	f.Helper()
	var configs []kadm.AlterConfig
	for pair := range slices.Chunk(pairs, 2) {
		configs = append(configs, kadm.AlterConfig{Name: pair[0], Value: &pair[1]})
	}
	altered, err := f.adm.AlterTopicConfigs(f.Context(), configs, topic)
	f.must(err)
	f.must(altered[0].Err)
	f.cluster.Sync(f.T)
}

// join starts a member of a group, and waits for its partitions.
func (f *fixture) join(group string, topics []string, opts ...kgo.Opt) *kgo.Client {
	f.Helper()
	assigned := make(chan struct{}, 10)
	client, _ := f.cluster.Admin(f.T, append(opts,
		kgo.ConsumerGroup(group), kgo.ConsumeTopics(topics...), kgo.DisableAutoCommit(),
		kgo.FetchMaxWait(50*time.Millisecond),
		kgo.OnPartitionsAssigned(func(_ context.Context, _ *kgo.Client, added map[string][]int32) {
			if len(added) > 0 {
				assigned <- struct{}{}
			}
		}))...)
	select {
	case <-assigned:
	case <-time.After(time.Minute):
		f.Fatal("no partition was assigned")
	}
	return client
}

func (f *fixture) await(what string, done func() bool) {
	f.Helper()
	for deadline := time.Now().Add(3 * time.Minute); !done(); f.must(sleep.For(f.Context(), 100*time.Millisecond)) {
		if time.Now().After(deadline) {
			f.Fatal("waiting for ", what)
		}
	}
}

// protocols runs a test under both group protocols.
func protocols(t *testing.T, test func(*fixture, ...kgo.Opt)) {
	t.Helper()
	for name, opts := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(newFixture(t, kafkatest.Shared(t)), opts...)
		})
	}
}
