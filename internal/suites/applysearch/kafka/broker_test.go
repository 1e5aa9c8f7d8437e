package kafka

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	search "github.com/redeliver/terraform-provider-redeliver/internal/suites/applysearch"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
	library "github.com/redeliver/terraform-provider-redeliver/redeliver/kafka"
)

// broker is the part of the shared cluster whose names start with a prefix.
type broker struct {
	cluster *kafkatest.Cluster
	// addresses are the provider's brokers.
	addresses []string
	// options are for the test's own clients.
	options []kgo.Opt
	client  *kgo.Client
	adm     *kadm.Client
	prefix  string
	// theirs are the Kafka topics that another team owns, or that a resource has handed over.
	theirs []string
}

func open(t *testing.T, _ search.Estate) search.Broker {
	cluster := kafkatest.Shared(t)
	p := newProxy(t, cluster.Address())
	return struct {
		*broker
		*proxy
	}{openCluster(t, cluster, p.addresses), p}
}

func openCluster(t *testing.T, cluster *kafkatest.Cluster, addresses []string) *broker {
	b := &broker{cluster: cluster, addresses: addresses, prefix: cluster.Name(t)}
	b.client, b.adm = cluster.Admin(t, kgo.ProducerLinger(0))
	b.theirs = []string{b.prefix + "-log", b.prefix + "-events"}
	for _, name := range b.theirs {
		cluster.CreateTopic(t, name, 2, nil)
	}
	return b
}

func (b *broker) Config() string {
	return fmt.Sprintf("provider \"redeliver\" {}\nlocals { p = %q }", b.prefix)
}

func (b *broker) Env() []string {
	return []string{"REDELIVER_KAFKA_BROKERS=" + strings.Join(b.addresses, ",")}
}

func (b *broker) Deployed(_ context.Context, d search.Deployment) error {
	for _, address := range d.Addresses(topic) {
		if search.Value[bool](d, address, "existing") {
			b.theirs = append(b.theirs, d.Text(address, "name"))
		}
	}
	return nil
}

// queue is a Kafka topic as one resource's group reads it.
type queue struct{ topic, group, address string }

// queuesOf lists what the consumers and operators of the deployments read. If several have a resource's Kafka topic,
// the first one names the group. So a position that an apply failed to hand over shows as a loss or as duplicates.
func queuesOf(deployments ...search.Deployment) (queues []queue) {
	add := func(topic, group, address string) {
		known := func(q queue) bool { return q.topic == topic && q.address == address }
		if topic != "" && !slices.ContainsFunc(queues, known) {
			queues = append(queues, queue{topic, group, address})
		}
	}
	for _, d := range deployments {
		for address, m := range d.Manifests() {
			work := m.WorkQueue.Kafka
			add(work.Topic, work.Group, address)
			add(work.ReplayTopic, work.Group, address)
			for _, q := range m.HoldQueues {
				add(q.Kafka.Topic, q.Kafka.Group, address)
			}
			for _, q := range work.Draining {
				add(q.Topic, q.Group, address)
			}
		}
		for _, address := range d.Addresses(deadLetterQueue, parkedQueue) {
			add(d.Text(address, "name"), d.Text(address, "name")+"-redeliver", address)
		}
	}
	return queues
}

// to is a route into a Kafka topic. Every group receives the record, so its key names the one that reports it.
func (b *broker) to(name, topic, address string) search.Route {
	return search.Route{Name: name, To: address, Send: func(ctx context.Context, id string) error {
		return b.client.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte(address + " " + id)}).FirstErr()
	}}
}

func (b *broker) Routes(d search.Deployment) (routes []search.Route) {
	manifests := d.Manifests()
	for _, address := range d.Addresses(topic) {
		m := manifests[address]
		names := []string{m.WorkQueue.Kafka.Topic, m.WorkQueue.Kafka.ReplayTopic}
		for _, q := range m.HoldQueues {
			names = append(names, q.Kafka.Topic)
		}
		for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == "" }) {
			route := b.to(name+" for "+address, name, address)
			if name == m.WorkQueue.Kafka.Topic {
				route.Consumer = name + "/" + m.WorkQueue.Kafka.Group
			}
			routes = append(routes, route)
		}
		// The name has no topic: a running consumer cannot change it, so the old one must work throughout.
		for _, attribute := range []string{"dead_letter_queue", "parked_queue"} {
			for _, target := range d.Addresses(deadLetterQueue, parkedQueue) {
				if name := d.Text(target, "name"); name == d.Text(address, attribute) {
					routes = append(routes, b.to(attribute+" of "+address, name, target))
				}
			}
		}
	}
	return routes
}

// Consume reads the topics with the library. Dead letters pile up meanwhile.
func (b *broker) Consume(ctx context.Context, d search.Deployment, found search.FoundFunc) error {
	return search.RunApplications(ctx, d, d.Addresses(topic), found, func(a search.Application) (redeliver.Runner, error) {
		return library.Open(ctx, library.Config{
			Brokers: strings.Split(b.cluster.Address(), ","), Manifest: a.Manifest, Consumer: a.Config, Options: b.options,
			Handler: redeliver.HandlerFunc(func(_ context.Context, m *redeliver.Message) redeliver.Outcome {
				if id, own := strings.CutPrefix(m.RoutingKey, a.Address+" "); own {
					return a.Handle(id, m)
				}
				return redeliver.Ack()
			}),
		})
	})
}

// report skips the records that the group's commit lists as settled.
func report(r *kgo.Record, commit kadm.OffsetResponse, address string, found search.FoundFunc) {
	if state, ours := progress.Decode(commit.At, commit.Metadata); ours && state.Count(r.Offset, r.Offset+1) == 0 {
		return
	}
	if id, own := strings.CutPrefix(string(r.Key), address+" "); own {
		found(id, address)
	}
}

// ends lists the end offsets of the scenario's Kafka topics.
func (b *broker) ends(ctx context.Context) (ends kadm.ListedOffsets, err error) {
	err = testkit.Await(ctx, func(ctx context.Context) error { // A new leader reports no offsets at first.
		topics, err := b.topics(ctx)
		if err == nil {
			ends, err = b.adm.ListEndOffsets(ctx, topics...)
		}
		return cmp.Or(err, ends.Error())
	})
	return ends, err
}

func (b *broker) topics(ctx context.Context) ([]string, error) {
	all, err := b.adm.ListTopics(ctx)
	return slices.DeleteFunc(all.Names(), func(name string) bool { return !strings.HasPrefix(name, b.prefix) }), err
}

func (b *broker) Drain(ctx context.Context, deployments []search.Deployment, found search.FoundFunc) (bool, error) {
	ends, err := b.ends(ctx)
	for _, q := range queuesOf(deployments...) {
		err = cmp.Or(err, b.take(ctx, q, ends[q.topic], found))
	}
	return false, err
}

// take reads a queue from its group's offsets to the end, and commits that.
func (b *broker) take(ctx context.Context, q queue, ends map[int32]kadm.ListedOffset, found search.FoundFunc) error {
	committed, err := b.adm.FetchOffsets(ctx, q.group)
	if err != nil {
		return err
	}
	from, left := map[int32]kgo.Offset{}, int64(0)
	var done kadm.Offsets
	for partition, end := range ends {
		if at := max(0, committed[q.topic][partition].At); at < end.Offset {
			from[partition], left = kgo.NewOffset().At(at), left+end.Offset-at
			done.AddOffset(q.topic, partition, end.Offset, -1)
		}
	}
	if left == 0 {
		return nil
	}
	client, err := b.cluster.Dial(ctx, append(slices.Clone(b.options),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{q.topic: from}), kgo.FetchMaxWait(100*time.Millisecond))...)
	if err != nil {
		return err
	}
	defer client.Close()
	for left > 0 {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		fetches.EachRecord(func(r *kgo.Record) { left--; report(r, committed[q.topic][r.Partition], q.address, found) })
	}
	return b.adm.CommitAllOffsets(ctx, q.group, done)
}

func (b *broker) Snapshot(ctx context.Context) (string, error) {
	ends, err := b.ends(ctx)
	if err != nil {
		return "", err
	}
	var lines []string
	for name, partitions := range ends {
		lines = append(lines, fmt.Sprint(name, " has ", len(partitions), " partitions"))
	}
	described, err := b.adm.DescribeTopicConfigs(ctx, ends.Offsets().TopicsSet().Topics()...)
	for _, t := range described {
		for _, c := range t.Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig {
				lines = append(lines, t.Name+" has "+c.Key+"="+c.MaybeValue())
			}
		}
	}
	slices.Sort(lines)
	return strings.Join(lines, "\n"), err
}

// Leftovers are the Kafka topics that no resource knows. The exception is the unused topic of an update that was killed
// and then reverted: Kafka has no place for an owner's mark.
func (b *broker) Leftovers(ctx context.Context, d search.Deployment) (left []string, err error) {
	known := slices.Clone(b.theirs)
	for _, address := range d.Addresses() {
		known = append(known, search.Value[[]string](d, address, "retired")...)
		for name := range search.Value[map[string]map[string]string](d, address, "topic_settings") {
			known = append(known, name)
		}
	}
	ends, err := b.ends(ctx)
	ends.Each(func(end kadm.ListedOffset) {
		if end.Offset > 0 && !slices.Contains(known, end.Topic) && !slices.Contains(left, end.Topic) {
			left = append(left, end.Topic)
		}
	})
	return left, err
}
