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

func newTopic(c *conn, m topology.Manifest) *topic {
	t := &topic{conn: c, m: m}
	t.FailedMessages = ops.FailedMessages[*kgo.Record]{
		Manifest: t.m,
		Message:  func(_ topology.ManifestQueue, r *kgo.Record) ops.Message { return messageOf(t.m, r) },
		ForDisplay: func(msg ops.Message) ops.Message {
			msg.OriginalRoutingKey = "" // msg.Group already shows the record's key
			return msg
		},
		WithBody:   withBody,
		KeyIsGroup: true,
		Retries:    t.retries(),
		Open: func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*kgo.Record], error) {
			return kafkatransfer.Open(t.client, t.m, q), nil
		},
	}
	return t
}

func withBody(_ topology.ManifestQueue, original *kgo.Record, body []byte, patchDigest string) *kgo.Record {
	clone := *original
	clone.Value = body
	isEditedHeader := func(h kgo.RecordHeader) bool { return h.Key == topology.HeaderEdited }
	clone.Headers = append(slices.DeleteFunc(slices.Clone(original.Headers), isEditedHeader),
		kgo.RecordHeader{Key: topology.HeaderEdited, Value: []byte(patchDigest)})
	return &clone
}
