package kafkaops

import (
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkatransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	route, err := kafkatransfer.OpenRoute(ctx, t.client, kafkatransfer.TargetOf(t.m, to.Target(queue.Kafka.Topic)))
	if err != nil {
		return nil, err
	}
	// There is no overflow to guard against, because OpenRoute already refuses a target with a size limit.
	return ops.Destination[*kgo.Record]{
		Name: route.Topic, ID: t.exportedID, Publish: route.Add,
		Convert: func(r *jsonl.Record) (*kgo.Record, string, error) {
			stored, err := importRecord(r)
			if err == nil {
				err = to.CheckOrigin(t.m, messageOf(t.m, stored).OriginalQueue)
			}
			return stored, strings.Join(route.Warnings, " "), err
		},
		Disconnect: func(context.Context) { route.Close() },
	}, nil
}

func (t *topic) exportedID(r *jsonl.Record) string {
	stored, _ := importRecord(r)                                              // Convert has validated r
	partition, _ := strconv.ParseInt(r.Properties[propertyPartition], 10, 32) // the position is optional
	stored.Offset, _ = strconv.ParseInt(r.Properties[propertyOffset], 10, 64)
	stored.Topic, stored.Partition = r.Properties[propertyTopic], int32(partition)
	return messageOf(t.m, stored).ID
}
