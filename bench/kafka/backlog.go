package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
)

// backlog is a topic with records. Each body starts with the record's number, from 0.
type backlog struct {
	cluster *kafkatest.Cluster
	topic   string
	records int
	// handlerTime is how long a handler sleeps.
	handlerTime time.Duration
}

func newBacklog(
	ctx context.Context, cluster *kafkatest.Cluster, topic string, partitions, records int,
) (backlog, error) {
	b := backlog{cluster: cluster, topic: topic, records: records}
	if err := cluster.AddTopic(ctx, topic, int32(partitions), nil); err != nil {
		return b, err
	}
	client, err := cluster.Dial(ctx, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return b, err
	}
	defer client.Close()
	firstErr := kgo.AbortingFirstErrPromise(client)
	for i := range records {
		body := make([]byte, topics.BodySize)
		binary.BigEndian.PutUint64(body, uint64(i))
		// One in failingEvery records may be made to fail. Assign partitions in blocks of that size, so that every
		// partition gets its share of the failing records.
		client.Produce(ctx, &kgo.Record{Value: body, Partition: int32(i / failingEvery % partitions)}, firstErr.Promise())
	}
	return b, firstErr.Err()
}

func numberOf(body []byte) uint64 { return binary.BigEndian.Uint64(body) }

func newGroup() string { return "g" + rand.Text()[:8] }

// checkCommitted fails unless a group has committed every record.
func (b backlog) checkCommitted(ctx context.Context, group string) error {
	client, err := b.cluster.Dial(ctx)
	if err != nil {
		return err
	}
	defer client.Close()
	offsets, err := kadm.NewClient(client).FetchOffsets(ctx, group)
	committed := 0
	for _, partition := range offsets[b.topic] {
		committed += int(partition.At)
	}
	if committed != b.records {
		err = errors.Join(err, fmt.Errorf("%d of %d records are committed", committed, b.records))
	}
	return err
}
