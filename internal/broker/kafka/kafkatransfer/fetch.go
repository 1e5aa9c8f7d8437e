package kafkatransfer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/cursor"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

const (
	// decompressedBytes bounds the part of a fetch that is read. The next fetch gets the rest again.
	decompressedBytes = 4 << 20
	// fetchTimeout allows for the election of a leader.
	fetchTimeout = 2 * kafkaapi.RequestTimeout
	fetchPause   = 250 * time.Millisecond
)

var (
	decompressor = kgo.DefaultDecompressor()
	// errEmptyFetch does not mean that there is no record: a throttled fetch and a slow fetch from remote storage are
	// empty too.
	errEmptyFetch = errors.New("the broker returned no records")
)

// fetch returns the committed records from an offset on, and the offset for the next fetch, which is always higher. The
// client's own consumer does not tell that offset, so a scan with it could not end after aborted or compacted records.
func (s *source) fetch(ctx context.Context, id int32, offset int64) ([]*kgo.Record, int64, error) {
	timeoutCtx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	for {
		records, next, err := s.fetchOnce(timeoutCtx, id, offset)
		if errors.Is(err, kerr.OffsetOutOfRange) { // retention may have deleted the records
			starts, _ := cursor.Offsets(timeoutCtx, kadm.NewClient(s.client).ListStartOffsets, s.Topic)
			next = starts[id].Offset
		}
		if next > offset {
			return records, next, nil
		}
		err = cmp.Or(err, errEmptyFetch)
		if kafkaErr, ok := errors.AsType[*kerr.Error](err); !ok || kafkaErr.Retriable {
			if sleep.For(timeoutCtx, fetchPause) == nil {
				if refreshErr := s.refresh(timeoutCtx); refreshErr == nil {
					continue
				} else if timeoutCtx.Err() == nil {
					err = refreshErr
				}
			}
		}
		err = fmt.Errorf("reading partition %d of Kafka topic %q at offset %d: %w", id, s.Topic, offset, err)
		return nil, 0, cmp.Or(context.Cause(ctx), err)
	}
}

func (s *source) fetchOnce(ctx context.Context, id int32, offset int64) ([]*kgo.Record, int64, error) {
	partitionRequest := kmsg.NewFetchRequestTopicPartition()
	partitionRequest.Partition = id
	partitionRequest.FetchOffset = offset
	// The client lowers this option to FetchMaxBytes. Kafka returns a larger batch all the same.
	partitionRequest.PartitionMaxBytes, _ = s.client.OptValue(kgo.FetchMaxPartitionBytes).(int32)

	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.IsolationLevel, request.MinBytes, request.MaxWaitMillis = -1, 1, 1, 500
	request.Topics = []kmsg.FetchRequestTopic{
		{Topic: s.Topic, TopicID: s.detail.ID, Partitions: []kmsg.FetchRequestTopicPartition{partitionRequest}},
	}
	response, err := request.RequestWith(ctx, s.client.Broker(int(s.detail.Partitions[id].Leader)))
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	if err != nil || len(response.Topics) == 0 || len(response.Topics[0].Partitions) == 0 {
		return nil, 0, err
	}
	bounded := kafkaapi.BoundedDecompressor{Decompressor: decompressor, BytesLeft: decompressedBytes}
	result, next := kgo.ProcessFetchPartition(
		kgo.ProcessFetchPartitionOpts{Topic: s.Topic, Partition: id, Offset: offset, IsolationLevel: kgo.ReadCommitted()},
		&response.Topics[0].Partitions[0], &bounded, nil)
	return result.Records, next, result.Err
}
