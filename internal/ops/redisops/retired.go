package redisops

import (
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisadmin"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// FormerQueues implements [ops.Renamed].
func (t *topic) FormerQueues(ctx context.Context, q topology.ManifestQueue) ([]ops.FormerQueue, error) {
	streams, err := redisadmin.RetiredStreams(ctx, t.conn, *q.Redis)
	if redisapi.IsDenied(err) {
		return nil, nil
	}

	var queues []ops.FormerQueue
	for _, stream := range streams {
		key, err := t.conn.Inspect(ctx, stream)
		forget := fmt.Sprintf("XGROUP DELCONSUMER %s %s %s", q.Redis.Stream, q.Redis.Group,
			redistopology.RetiredRecord(stream))
		queues = append(queues, ops.FormerQueue{Name: stream, Messages: key.Length, Err: err, Forget: forget})
	}
	return queues, err
}
