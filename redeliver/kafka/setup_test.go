package kafka_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/consumer/kafkatransport"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	"github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

var errBoom = errors.New("boom")

// protocols runs a test under both group protocols.
func protocols(t *testing.T, test func(t *testing.T, protocol []kgo.Opt)) {
	t.Helper()
	for name, protocol := range map[string][]kgo.Opt{"classic": nil, "consumer": {kgo.ServerSideBalancer()}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(t, protocol)
		})
	}
}

// quickGroups shortens rebalances.
func quickGroups() []kgo.Opt { return []kgo.Opt{kgo.HeartbeatInterval(200 * time.Millisecond)} }

// shortSession is for a member that will be killed. On a busy machine it would evict others, and repeat their calls.
func shortSession() kgo.Opt { return kgo.SessionTimeout(3 * time.Second) }

// topic is a provisioned topic. Its consumers and publishers have exactly the computed ACLs.
type topic struct {
	t       *testing.T
	cluster *kafkatest.Cluster
	doc     topology.Manifest
	client  *kgo.Client
	admin   *kadm.Client
	// work, group and dlq are names in Kafka.
	work, group, dlq string
	options          []kgo.Opt
	users            map[topology.AccessRole]kafkaapi.Config
}

// orders is a topic with one partition, and a dead-letter queue.
func orders(t *testing.T, change ...func(*kafkatopology.Spec)) kafkatopology.Spec {
	t.Helper()
	s := kafkatopology.Spec{Retry: topology.RetryPolicy{MaxRetries: 3, Delays: []time.Duration{100 * time.Millisecond}}}
	s.Topic, s.Partitions = kafkatest.Name(t), 1
	for _, do := range change {
		do(&s)
	}
	s.DeadLetterQueue = s.FailureTopic(topology.RoleDeadLetter)
	return s
}

func partitions(n int32) func(*kafkatopology.Spec) {
	return func(s *kafkatopology.Spec) { s.Partitions = n }
}
func republish(s *kafkatopology.Spec) { s.Retry.Strategy = topology.Republish }
func sequenced(s *kafkatopology.Spec) { s.Sequenced = true }

// noReplayTopic makes a second consumer take a work partition. The broker may otherwise give it the replay topic alone.
func noReplayTopic(s *kafkatopology.Spec) { s.ReplayTopic = new(false) }

func newTopic(t *testing.T, change ...func(*kafkatopology.Spec)) *topic {
	t.Helper()
	return provision(t, kafkatest.Shared(t), orders(t, change...))
}

func provision(t *testing.T, cluster *kafkatest.Cluster, spec kafkatopology.Spec) *topic {
	t.Helper()
	o := &topic{t: t, cluster: cluster, doc: cluster.Provision(t, spec), users: map[topology.AccessRole]kafkaapi.Config{}}
	o.client, o.admin = cluster.Admin(t, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
		kgo.ProducerBatchMaxBytes(kafkatopology.DefaultMaxMessageBytes))
	o.work, o.group, o.dlq = spec.Topic, spec.Group(), spec.DeadLetterQueue
	t.Cleanup(func() {
		var names []string
		for _, q := range slices.Concat(kafkatopology.Sources(o.doc), kafkatopology.FailureQueues(o.doc)) {
			names = append(names, q.Topic)
		}
		ctx, cancel := context.WithTimeout(context.Background(), kafkaapi.RequestTimeout)
		defer cancel()
		_, _ = o.admin.DeleteTopics(ctx, names...)
	})
	return o
}

func (o *topic) config(role topology.AccessRole) kafka.Config {
	o.t.Helper()
	user, known := o.users[role]
	if !known {
		user = o.cluster.UserFor(o.t, o.doc, role)
		o.users[role] = user
	}
	m, err := redeliver.ParseManifest(o.doc.Encode())
	testkit.Must(o.t, err)
	return kafka.Config{
		Brokers: user.Brokers, Manifest: m, Options: append(quickGroups(), o.options...),
		SASL: kafka.SASL{Mechanism: user.Mechanism, Username: user.Username, Password: user.Password},
	}
}

// consume runs a consumer until the test ends.
func (o *topic) consume(settings redeliver.Config, handle redeliver.HandlerFunc, more ...kgo.Opt) *kafka.Consumer {
	o.t.Helper()
	cfg := o.config(topology.AccessConsumer)
	cfg.Consumer, cfg.Handler, cfg.Options = settings, handle, append(cfg.Options, more...)
	cfg.Consumer.Logger = slog.New(slog.DiscardHandler)
	c, err := kafka.Open(o.t.Context(), cfg)
	return o.run(c, err)
}

func (o *topic) run(c *kafka.Consumer, err error) *kafka.Consumer {
	o.t.Helper()
	testkit.Must(o.t, err)
	go func() { _ = c.Run(context.Background()) }()
	o.t.Cleanup(func() { _ = c.Close() })
	return c
}

func (o *topic) publisher() redeliver.Publisher {
	o.t.Helper()
	cfg := o.config(topology.AccessPublisher)
	cfg.Publisher.RetryTimeout = 3 * time.Minute
	p, err := kafka.OpenPublisher(o.t.Context(), cfg)
	testkit.Must(o.t, err)
	o.t.Cleanup(func() { _ = p.Close() })
	return p
}

// produce writes a record for each body, as another client would. Its key is the body up to a slash.
func (o *topic) produce(partition int32, bodies ...string) {
	o.t.Helper()
	records := make([]*kgo.Record, len(bodies))
	for i, body := range bodies {
		key, _, _ := strings.Cut(body, "/")
		records[i] = &kgo.Record{Topic: o.work, Partition: partition, Key: []byte(key), Value: []byte(body)}
	}
	testkit.Must(o.t, o.client.ProduceSync(o.t.Context(), records...).FirstErr())
}

func numbered(prefix string, n int) []string {
	bodies := make([]string, n)
	for i := range bodies {
		bodies[i] = fmt.Sprint(prefix, i)
	}
	return bodies
}

// size is the sum of a Kafka topic's end offsets.
func (o *topic) size(name string) (n int) {
	o.t.Helper()
	testkit.WaitFor(o.t, func() (bool, string) {
		ends, err := o.admin.ListEndOffsets(o.t.Context(), name)
		n = 0
		ends.Each(func(end kadm.ListedOffset) { n += int(end.Offset) })
		err = errors.Join(err, ends.Error())
		return err == nil, fmt.Sprint(err)
	})
	return n
}

// records reads a Kafka topic that has no gaps.
func (o *topic) records(name string) (all []*kgo.Record) {
	o.t.Helper()
	n := o.size(name)
	if n == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(o.t.Context(), time.Minute)
	defer cancel()
	client, err := o.cluster.Dial(ctx, kgo.ConsumeTopics(name), kgo.FetchMaxWait(100*time.Millisecond))
	testkit.Must(o.t, err)
	defer client.Close()
	for len(all) < n {
		fetches := client.PollFetches(ctx)
		testkit.Must(o.t, fetches.Err())
		all = append(all, fetches.Records()...)
	}
	return all
}

func (o *topic) stored(name string) (messages []redeliver.Message) {
	for _, r := range o.records(name) {
		messages = append(messages, kafkatransport.MessageOf(r))
	}
	return messages
}

// committed is the group's state in a partition of the work topic.
func (o *topic) committed(partition int32) progress.State {
	commits, _ := o.admin.FetchOffsets(o.t.Context(), o.group) // a new group has none
	commit, _ := commits.Lookup(o.work, partition)
	s, _ := progress.Decode(commit.At, commit.Metadata)
	return s
}

func (o *topic) untilCommitted(partition int32, holds func(progress.State) bool) {
	o.t.Helper()
	testkit.WaitFor(o.t, func() (bool, string) { s := o.committed(partition); return holds(s), fmt.Sprintf("%+v", s) })
}

func (o *topic) commit(offset int64, metadata string) {
	o.t.Helper()
	var offsets kadm.Offsets
	offsets.Add(kadm.Offset{Topic: o.work, At: offset, LeaderEpoch: -1, Metadata: metadata})
	testkit.Must(o.t, o.admin.CommitAllOffsets(o.t.Context(), o.group, offsets))
}

// left counts the unsettled offsets of all that the consumers read. It reads the commits first, so it misses no copy.
func (o *topic) left() (n int, err error) {
	sources := kafkatopology.Sources(o.doc)
	commits := make([]kadm.OffsetResponses, len(sources))
	for i, q := range sources {
		if commits[i], err = o.admin.FetchOffsets(o.t.Context(), q.Group); err != nil && !kafkaapi.IsMissing(err) {
			return 0, err
		}
	}
	for i, q := range sources {
		ends, err := o.admin.ListEndOffsets(o.t.Context(), q.Topic)
		if err = errors.Join(err, ends.Error()); err != nil {
			return 0, err
		}
		ends.Each(func(end kadm.ListedOffset) {
			commit, _ := commits[i].Lookup(q.Topic, end.Partition)
			s, _ := progress.Decode(commit.At, commit.Metadata)
			n += int(s.Count(0, end.Offset))
		})
	}
	return n, nil
}

func (o *topic) untilEmpty() {
	o.t.Helper()
	testkit.WaitFor(o.t, func() (bool, string) {
		n, err := o.left()
		return n == 0 && err == nil, fmt.Sprint(n, " left, ", err)
	})
}

// calls records handler calls as BODY@RETRIES.
type calls struct {
	mu   sync.Mutex
	list []string
}

// acking is a handler that acks all messages but those that decide has an outcome for.
func (c *calls) acking(decide ...redeliver.HandlerFunc) redeliver.HandlerFunc {
	return func(ctx context.Context, m *redeliver.Message) redeliver.Outcome {
		c.mu.Lock()
		c.list = append(c.list, fmt.Sprintf("%s@%d", m.Body, m.RetryCount))
		c.mu.Unlock()
		for _, one := range decide {
			if o := one(ctx, m); o.Kind() != redeliver.OutcomeNone {
				return o
			}
		}
		return redeliver.Ack()
	}
}

// first decides the first attempt of the messages whose bodies have a prefix.
func first(prefix string, o redeliver.Outcome) redeliver.HandlerFunc {
	return func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
		if m.RetryCount == 0 && strings.HasPrefix(string(m.Body), prefix) {
			return o
		}
		return redeliver.Outcome{}
	}
}

func (c *calls) all() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.list)
}

// are waits for as many calls as are wanted, and compares them in any order.
func (c *calls) are(t *testing.T, want ...string) {
	t.Helper()
	testkit.WaitFor(t, func() (bool, string) {
		got := c.all()
		return len(got) >= len(want), fmt.Sprintf("the calls are %.20q", got)
	})
	if got := slices.Sorted(slices.Values(c.all())); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Fatalf("the calls are %q, want %q", got, want)
	}
}

// cable carries a consumer's connections. Cutting it is a kill, as far as Kafka can tell.
type cable struct {
	mu    sync.Mutex
	conns []net.Conn
	down  bool
}

func (c *cable) option() kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		c.mu.Lock()
		defer c.mu.Unlock()
		if c.down {
			return nil, &net.OpError{Op: "dial", Err: errors.New("the cable is cut")}
		}
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if err == nil {
			c.conns = append(c.conns, conn)
		}
		return conn, err
	})
}

func (c *cable) cut(down bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.conns {
		_ = conn.Close()
	}
	c.conns, c.down = nil, down
}
