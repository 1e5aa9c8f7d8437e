package redisadmin

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// RecordRetired records in a queue's group that a rename has retired a stream.
func RecordRetired(ctx context.Context, conn *redisapi.Conn, q topology.RedisQueue, stream string) error {
	return conn.XGroupCreateConsumer(ctx, q.Stream, q.Group, redistopology.RetiredRecord(stream)).Err()
}

// RetiredStreams lists the streams that [RecordRetired] has recorded. They may be deleted already.
func RetiredStreams(ctx context.Context, conn *redisapi.Conn, q topology.RedisQueue) ([]string, error) {
	consumers, err := conn.XInfoConsumers(ctx, q.Stream, q.Group).Result()
	if redis.HasErrorPrefix(err, "NOGROUP") || redisapi.IsGone(err) {
		return nil, nil
	} else if err != nil {
		return nil, fmt.Errorf("reading group %q of stream %q: %w", q.Group, q.Stream, err)
	}

	var streams []string
	for _, c := range consumers {
		if stream, isRecord := redistopology.ParseRetiredRecord(c.Name); isRecord {
			streams = append(streams, stream)
		}
	}
	return streams, nil
}
