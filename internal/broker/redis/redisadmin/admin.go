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

// CreateMissing creates a queue's stream and group if they are missing, even if the stream is managed elsewhere.
func CreateMissing(ctx context.Context, c *redisapi.Conn, q topology.RedisQueue) (created bool, err error) {
	err = c.XGroupCreateMkStream(ctx, q.Stream, q.Group, StartAtFirst).Err()
	if err != nil && !redis.HasErrorPrefix(err, "BUSYGROUP") {
		return false, fmt.Errorf("creating group %q of stream %q: %w", q.Group, q.Stream, err)
	}
	return err == nil, nil
}
