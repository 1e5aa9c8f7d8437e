package kafkaops

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/kafka/kafkatransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (t *topic) failed() ops.Failed[*kgo.Record] {
	return ops.Failed[*kgo.Record]{
		Manifest: t.m,
		Message:  func(_ topology.ManifestQueue, r *kgo.Record) ops.Message { return messageOf(t.m, r) },
		Shown: func(msg ops.Message) ops.Message {
			msg.OriginalRoutingKey = "" // it repeats the group
			return msg
		},
		Edited: edited,
		Open: func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*kgo.Record], error) {
			return kafkatransfer.Open(t.client, t.m, q), nil
		},
	}
}

func (t *topic) Peek(ctx context.Context, role topology.Role, o ops.PeekOptions) (ops.Peeked, error) {
	return t.failed().Peek(ctx, role, o)
}

func (t *topic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.Moved, error) {
	return t.failed().Move(ctx, role, o)
}

func (t *topic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.Purged, error) {
	return t.failed().Purge(ctx, role, o)
}

func edited(_ topology.ManifestQueue, from *kgo.Record, body []byte, mark string) *kgo.Record {
	made := *from
	made.Value = body
	isMark := func(h kgo.RecordHeader) bool { return h.Key == topology.HeaderEdited }
	made.Headers = append(slices.DeleteFunc(slices.Clone(from.Headers), isMark),
		kgo.RecordHeader{Key: topology.HeaderEdited, Value: []byte(mark)})
	return &made
}
