// Package redisadmin creates and deletes streams and consumer groups on Redis. It knows nothing of Terraform.
package redisadmin

import (
	"context"
	"fmt"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// These ids are the positions at which a new group can start.
const (
	StartAtFirst = "0"
	StartAtEnd   = "$"
)

// Apply creates a queue's consumer group if it is missing. It also creates the stream and removes its expiry. If
// q.Existing is set, the stream is managed elsewhere, and Apply creates only the group.
func Apply(ctx context.Context, c *redisapi.Conn, q topology.RedisQueue, start string) error {
	create := c.XGroupCreateMkStream
	if q.Existing {
		create = c.XGroupCreate
	}
	err := create(ctx, q.Stream, q.Group, start).Err()
	if redis.HasErrorPrefix(err, "BUSYGROUP") {
		err = nil
	}
	if err == nil && !q.Existing {
		err = c.Persist(ctx, q.Stream).Err()
	}
	if err != nil {
		return fmt.Errorf("creating group %q of stream %q: %w", q.Group, q.Stream, err)
	}
	return nil
}

// CreateMissing creates a queue's stream and group if they are missing, even if the stream is managed elsewhere.
func CreateMissing(ctx context.Context, c *redisapi.Conn, q topology.RedisQueue) (created bool, err error) {
	err = c.XGroupCreateMkStream(ctx, q.Stream, q.Group, StartAtFirst).Err()
	if err != nil && !redis.HasErrorPrefix(err, "BUSYGROUP") {
		return false, fmt.Errorf("creating group %q of stream %q: %w", q.Group, q.Stream, err)
	}
	return err == nil, nil
}
