package kafkaops

import (
	"cmp"
	"context"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkatransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// importer writes records to a Kafka topic.
type importer struct {
	m     topology.Manifest
	to    ops.ImportTarget
	route *kafkatransfer.Route
}

func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	name := to.Queue
	if !to.Replay {
		name = cmp.Or(name, queue.Kafka.Topic)
	}
	route, err := kafkatransfer.OpenRoute(ctx, t.client, kafkatransfer.TargetOf(t.m, to.Target(name)))
	if err != nil {
		return nil, err
	}
	return &importer{m: t.m, to: to, route: route}, nil
}

func (i *importer) Target() string { return i.route.Topic }

func (i *importer) Close(context.Context) { i.route.Close() }

// Guard implements [ops.Importer]. The target cannot drop records by overflowing, because OpenRoute already refuses a
// target with a size limit.
func (i *importer) Guard(context.Context, int) error { return nil }

func (i *importer) Check(r *jsonl.Record) (note string, err error) {
	stored, err := importRecord(r)
	if err != nil {
		return "", err
	}
	return strings.Join(i.route.Warnings, " "), i.to.CheckOrigin(i.m, messageOf(i.m, stored).OriginalQueue)
}

func (i *importer) Publish(ctx context.Context, records []*jsonl.Record) []error {
	stored := make([]*kgo.Record, len(records))
	for n, r := range records {
		var err error
		if stored[n], err = importRecord(r); err != nil {
			return []error{err}
		}
	}
	return i.route.Add(ctx, stored)
}

func (i *importer) ID(r *jsonl.Record) string {
	stored, _ := importRecord(r)                                              // Check has validated r
	partition, _ := strconv.ParseInt(r.Properties[propertyPartition], 10, 32) // the position is optional
	stored.Offset, _ = strconv.ParseInt(r.Properties[propertyOffset], 10, 64)
	stored.Topic, stored.Partition = r.Properties[propertyTopic], int32(partition)
	return messageOf(i.m, stored).ID
}
