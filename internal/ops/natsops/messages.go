package natsops

import (
	"context"
	"maps"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natsapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/nats/natstransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

type topic struct {
	ops.FailedMessages[*natstransfer.Message]
	conn     *natsapi.Conn
	m        topology.Manifest
	refusals *natsadmin.Refusals
}

func newTopic(conn *natsapi.Conn, m topology.Manifest, refusals *natsadmin.Refusals) *topic {
	return &topic{conn: conn, m: m, refusals: refusals, FailedMessages: ops.FailedMessages[*natstransfer.Message]{
		Manifest: m,
		Message:  func(_ topology.ManifestQueue, stored *natstransfer.Message) ops.Message { return messageOf(m, stored) },
		WithBody: withBody,
		Retries: ops.StoredRetries[*natstransfer.Message]{
			CountHidden: func(ctx context.Context) (ops.HiddenCount, error) {
				c, err := conn.Consumer(ctx, m.WorkQueue.JetStream.Stream, m.WorkQueue.JetStream.Consumer)
				if err != nil && !natsapi.IsDenied(err) {
					err = connerr.Transient(err)
				}
				return ops.HiddenCount{Messages: c.NumAckPending}, err
			},
		},
		Open: func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*natstransfer.Message], error) {
			return natstransfer.Open(conn, m, q), nil
		},
	}}
}

func withBody(
	_ topology.ManifestQueue, stored *natstransfer.Message, body []byte, patchDigest string,
) *natstransfer.Message {
	clone := *stored
	clone.Data, clone.Header = body, map[string][]string{}
	maps.Copy(clone.Header, stored.Header)
	clone.Header.Set(topology.HeaderEdited, patchDigest)
	return &clone
}

// FormerQueues implements [ops.Renamed]. They have no messages, because a rename moves them.
func (t *topic) FormerQueues(ctx context.Context, q topology.ManifestQueue) ([]ops.FormerQueue, error) {
	if q.JetStream.Existing {
		return nil, nil
	}
	stream, err := t.conn.Stream(ctx, q.JetStream.Stream)
	if natsapi.IsDenied(err) || natsapi.IsMissing(err) {
		return nil, nil
	}

	var queues []ops.FormerQueue
	for _, name := range stream.Config.FormerNames() {
		queues = append(queues, ops.FormerQueue{Name: name})
	}
	return queues, err
}
