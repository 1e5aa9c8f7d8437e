package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"math/rand/v2"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// backlog is a topic with records. Each record's key is its number, from 0. Its body starts with that number, and the
// rest is random, because the publisher compresses.
type backlog struct {
	cluster *kafkatest.Cluster
	admin   *kadm.Client
	topic   string
	// ends has each partition's end offset.
	ends            []int64
	records, groups int
	random          *rand.ChaCha8
}

// newBacklog creates an empty topic. The caller closes the backlog.
func newBacklog(ctx context.Context, cluster *kafkatest.Cluster, topic string, partitions int) (*backlog, error) {
	if err := cluster.AddTopic(ctx, topic, int32(partitions), nil); err != nil {
		return nil, err
	}
	client, err := cluster.Dial(ctx)
	if err != nil {
		return nil, err
	}
	return &backlog{
		cluster: cluster, admin: kadm.NewClient(client), topic: topic, ends: make([]int64, partitions),
		random: rand.NewChaCha8([32]byte{}),
	}, nil
}

func (b *backlog) close() { b.admin.Close() }

// spec configures the topic for a group. A failed record is retried three times, a second apart.
func (b *backlog) spec(group string, s topology.Strategy) kafkatopology.Spec {
	spec := kafkatopology.Spec{
		Identity: kafkatopology.Identity{Names: topology.Names{Topic: b.topic, ConsumerGroup: group}}, Existing: true,
		Retry: topology.RetryPolicy{Strategy: s, MaxRetries: 3, Delays: []time.Duration{time.Second}},
	}
	spec.DeadLetterQueue = spec.FailureTopic(topology.RoleDeadLetter)
	return spec
}

// grow publishes until every partition has its share of n records.
func (b *backlog) grow(ctx context.Context, n int) error {
	const maxBatch = 50_000
	missing := func() int { return n - len(b.ends)*int(slices.Min(b.ends)) }
	if missing() <= 0 {
		return nil
	}
	t, err := topics.Kafka(ctx, b.cluster, b.spec("publisher", topology.InPlace))
	if err != nil {
		return err
	}
	publisher, err := t.OpenPublisher(ctx)
	if err != nil {
		return err
	}
	defer publisher.Close()
	for missing() > 0 {
		if err := publisher.Publish(ctx, b.nextRecords(min(missing(), maxBatch))...); err != nil {
			return err
		}
		ends, err := b.admin.ListEndOffsets(ctx, b.topic)
		if err := cmp.Or(err, ends.Error()); err != nil {
			return err
		}
		ends.Each(func(end kadm.ListedOffset) { b.ends[end.Partition] = end.Offset })
	}
	return nil
}

func (b *backlog) nextRecords(n int) []redeliver.Outgoing {
	records := make([]redeliver.Outgoing, n)
	for i := range records {
		body := make([]byte, topics.BodySize)
		_, _ = b.random.Read(body) // it never fails
		binary.BigEndian.PutUint64(body, uint64(b.records))
		records[i] = redeliver.Outgoing{Body: body, RoutingKey: strconv.Itoa(b.records)}
		b.records++
	}
	return records
}

func numberOf(body []byte) uint64 { return binary.BigEndian.Uint64(body) }

func (b *backlog) newGroup() string {
	b.groups++
	return b.topic + strconv.Itoa(b.groups)
}

// seek leaves a group the last n records, in even shares of the partitions.
func (b *backlog) seek(ctx context.Context, group string, n int) error {
	var offsets kadm.Offsets
	for partition, end := range b.ends {
		share := (n + partition) / len(b.ends)
		offsets.AddOffset(b.topic, int32(partition), end-int64(share), -1)
	}
	return b.admin.CommitAllOffsets(ctx, group, offsets)
}

// awaitCommitted waits until a group has committed every record.
func (b *backlog) awaitCommitted(ctx context.Context, group string) error {
	return contest.AwaitSettled(ctx, func() (lag int64, _ error) {
		offsets, err := b.admin.FetchOffsets(ctx, group)
		for partition, end := range b.ends {
			lag += end - offsets[b.topic][int32(partition)].At
		}
		return lag, err
	})
}
