// Package cursor reads which records of a Kafka topic still wait for a group. Kafka cannot delete one record, so the
// group of a dead-letter or parked queue commits which records were replayed, moved, purged or handled. These records
// are called settled, and the commits are the queue's cursor.
package cursor

import (
	"cmp"
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/progress"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Partition is a partition with a group's progress in it.
type Partition struct {
	ID int32
	// Start is the offset of its first record, and End the offset after its last record.
	Start, End int64
	// State counts the offsets below Start as settled.
	progress.State
}

// Read returns the partitions of a queue in order. Its error matches [kafkaapi.IsMissing] if the topic does not exist.
func Read(ctx context.Context, client *kgo.Client, q topology.KafkaQueue) ([]Partition, error) {
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	adm := kadm.NewClient(client)
	// The commits are read before the end offsets, so that no commit is beyond an end offset.
	commits, err := fetchCommits(ctx, client, q.Group)
	if err != nil && !kafkaapi.IsMissing(err) {
		kafkaapi.ForgetCoordinator(ctx, client, q.Group, err)
		return nil, fmt.Errorf("reading the offsets of group %q: %w", q.Group, err)
	}
	starts, err := Offsets(ctx, adm.ListStartOffsets, q.Topic)
	if err != nil {
		return nil, err
	}
	ends, err := Offsets(ctx, adm.ListEndOffsets, q.Topic)
	if err != nil {
		return nil, err
	}
	partitions := make([]Partition, len(ends))
	for id := range int32(len(ends)) { //nolint:gosec // Kafka counts partitions in 32 bits
		p := Partition{ID: id, Start: starts[id].Offset, End: ends[id].Offset}
		if commit, found := commits.Lookup(q.Topic, id); found {
			p.State, _ = progress.Decode(commit.At, commit.Metadata)
		}
		if p.Mark > p.End { // the log was truncated, so the commit is about other records
			p.State = progress.State{}
		}
		p.Settle(0, p.Start)
		partitions[id] = p
	}
	return partitions, nil
}

func fetchCommits(ctx context.Context, client *kgo.Client, group string) (kadm.OffsetResponses, error) {
	return kafkaapi.RetryValue(ctx, func() (kadm.OffsetResponses, error) {
		commits, err := kadm.NewClient(client).FetchOffsets(ctx, group)
		return commits, cmp.Or(err, commits.Error())
	})
}

// Offsets calls one of kadm's listings for a topic, and fails unless every partition answers.
func Offsets(
	ctx context.Context, list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string,
) (map[int32]kadm.ListedOffset, error) {
	offsets, err := kafkaapi.RetryValue(ctx, func() (kadm.ListedOffsets, error) {
		offsets, err := list(ctx, topic)
		return offsets, cmp.Or(err, offsets.Error())
	})
	if err != nil {
		return nil, fmt.Errorf("reading the offsets of Kafka topic %q: %w", topic, err)
	}
	return offsets[topic], nil
}
