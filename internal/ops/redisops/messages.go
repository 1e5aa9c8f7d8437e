package redisops

import (
	"context"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

type topic struct {
	ops.FailedMessages[*redistransfer.Entry]
	conn *redisapi.Conn
	m    topology.Manifest
}

func newTopic(conn *redisapi.Conn, m topology.Manifest) *topic {
	return &topic{conn: conn, m: m, FailedMessages: ops.FailedMessages[*redistransfer.Entry]{
		Manifest: m,
		Retries:  retriesOf(conn, m),
		Message:  func(q topology.ManifestQueue, e *redistransfer.Entry) ops.Message { return messageOf(m, *q.Redis, e) },
		WithBody: func(q topology.ManifestQueue, e *redistransfer.Entry, body []byte,
			patchDigest string,
		) *redistransfer.Entry {
			return e.With(bodyFieldOf(m, *q.Redis, e), string(body)).With(topology.HeaderEdited, patchDigest)
		},
		Open: func(_ context.Context, q topology.ManifestQueue) (transfer.Queue[*redistransfer.Entry], error) {
			return redistransfer.Open(conn, m, q), nil
		},
	}}
}
