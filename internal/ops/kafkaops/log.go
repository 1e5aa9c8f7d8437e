package kafkaops

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
)

// log is a Kafka topic's partitions. Unlike kadm, its requests go on after a topic that is denied or offline.
type log struct {
	id  [16]byte
	err error
	// readable says that the user may read its records.
	readable bool
	// partitions are in order.
	partitions []kmsg.MetadataResponseTopicPartition
}

// logs are Kafka topics by name.
type logs map[string]*log

// readLogs also returns the number of running brokers.
func readLogs(ctx context.Context, client *kgo.Client, names []string) (logs, int, error) {
	request := kmsg.MetadataRequest{IncludeTopicAuthorizedOperations: true, Topics: []kmsg.MetadataRequestTopic{}}
	all := logs{}
	for _, name := range names {
		if all[name] == nil {
			all[name] = &log{err: kerr.UnknownTopicOrPartition}
			request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
	}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, 0, fmt.Errorf("describing Kafka topics: %w", err)
	}
	for _, t := range response.Topics {
		slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int {
			return cmp.Compare(a.Partition, b.Partition)
		})
		all[*cmp.Or(t.Topic, new(string))] = &log{
			id: t.TopicID, err: kerr.ErrorForCode(t.ErrorCode), partitions: t.Partitions,
			readable: slices.Contains(kadm.DecodeACLOperations(t.AuthorizedOperations), kadm.OpRead),
		}
	}
	return all, len(response.Brokers), nil
}

// offline lists the partitions that have no leader.
func (l *log) offline() (ids []int32) {
	for _, p := range l.partitions {
		if p.Leader < 0 {
			ids = append(ids, p.Partition)
		}
	}
	return ids
}

// The special times of [logs.offsets].
const (
	atStart = -2
	atEnd   = -1
)

// offsets returns, for each partition, the offset of the first record from a time on; -1 if there is none. The time is
// in milliseconds, and 0 skips a topic. A topic that does not answer gets an error.
func (all logs) offsets(ctx context.Context, client *kgo.Client, at func(topic string) int64) map[string][]int64 {
	request, offsets := kmsg.NewPtrListOffsetsRequest(), map[string][]int64{}
	for _, name := range slices.Sorted(maps.Keys(all)) {
		l, topic := all[name], kmsg.ListOffsetsRequestTopic{Topic: name}
		offsets[name] = slices.Repeat([]int64{-1}, len(l.partitions))
		for _, p := range l.partitions {
			if l.err == nil && p.Leader >= 0 && at(name) != 0 {
				wanted := kmsg.NewListOffsetsRequestTopicPartition()
				wanted.Partition, wanted.Timestamp = p.Partition, at(name)
				topic.Partitions = append(topic.Partitions, wanted)
			}
		}
		if len(topic.Partitions) > 0 {
			request.Topics = append(request.Topics, topic)
		}
	}
	if len(request.Topics) == 0 {
		return offsets
	}
	ctx, cancel := context.WithTimeout(ctx, kafkaapi.RequestTimeout)
	defer cancel()
	for _, shard := range listOffsets(ctx, client, request) {
		if shard.Err != nil {
			for _, t := range shard.Req.(*kmsg.ListOffsetsRequest).Topics {
				all[t.Topic].err = shard.Err
			}
			continue
		}
		for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
			for _, p := range t.Partitions {
				if l := all[t.Topic]; l != nil && p.Partition >= 0 && int(p.Partition) < len(l.partitions) {
					offsets[t.Topic][p.Partition], l.err = p.Offset, cmp.Or(l.err, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
	}
	return offsets
}

// listOffsets repeats a request while any answer is retriable. The shards keep their errors.
func listOffsets(ctx context.Context, client *kgo.Client, r *kmsg.ListOffsetsRequest) (shards []kgo.ResponseShard) {
	_ = kafkaapi.Retry(ctx, func() error {
		if next := client.RequestSharded(ctx, r); shards == nil || ctx.Err() == nil {
			shards = next
		}
		for _, shard := range shards {
			if shard.Err != nil {
				return shard.Err
			}
			for _, t := range shard.Resp.(*kmsg.ListOffsetsResponse).Topics {
				for _, p := range t.Partitions {
					if err := kerr.ErrorForCode(p.ErrorCode); kafkaapi.IsRetriable(err) {
						return err
					}
				}
			}
		}
		return nil
	})
	return shards
}

// probeBytes bounds a fetch. Kafka returns a larger batch all the same.
const probeBytes = 64 << 10

var decompressor = kgo.DefaultDecompressor()

// stamp is the offset and the time of a record.
type stamp struct {
	offset int64
	time   time.Time
}

// fetch returns some committed records from an offset on, and the offset after what it has read. If the broker does not
// answer, that is the same offset.
func (l *log) fetch(ctx context.Context, client *kgo.Client, topic string, id int32, from int64) ([]stamp, int64) {
	wanted := kmsg.NewFetchRequestTopicPartition()
	wanted.Partition, wanted.FetchOffset, wanted.PartitionMaxBytes = id, from, probeBytes
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.IsolationLevel = -1, 1
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: topic, TopicID: l.id, Partitions: []kmsg.FetchRequestTopicPartition{wanted}},
	}
	response, err := request.RequestWith(ctx, client.Broker(int(l.partitions[id].Leader)))
	if err != nil || len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return nil, from
	}
	got, next := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: kgo.ReadCommitted()},
		&response.Topics[0].Partitions[0], decompressor, nil)
	stamps := make([]stamp, len(got.Records))
	for i, r := range got.Records {
		stamps[i] = stamp{r.Offset, r.Timestamp}
	}
	return stamps, max(from, next)
}
