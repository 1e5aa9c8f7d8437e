package kafkatransfer

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkaapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

type holdQueue struct{ queue }

// OpenHold opens a topic's hold queue, from the offsets of its consumers' group. Every run is a scan, because those
// offsets must not move.
func OpenHold(client *kgo.Client, m topology.Manifest, source topology.ManifestQueue) transfer.Queue[*kgo.Record] {
	return holdQueue{queue{client, m, *source.Kafka}}
}

func (q holdQueue) Run(ctx context.Context, _ transfer.Target, s Selection) (transfer.Report, error) {
	s.DryRun = true
	r := &run{Selection: s}
	err := q.prepare(ctx, r, transfer.Target{})
	if err == nil {
		err = r.run(ctx)
	}
	if kafkaapi.IsDenied(err) {
		err = fmt.Errorf("%w; beside the operator role's ACLs, allow Read on Kafka topic %q", err, q.source.Topic)
	}
	return r.Report, err
}
