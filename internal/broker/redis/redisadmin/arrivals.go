package redisadmin

import (
	"context"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/arrivals"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// AwaitQuiet is [arrivals.AwaitQuiet] for the messages that a queue's deletion would drop. A stream that is managed
// elsewhere keeps its messages without the group, unless it has other groups, whose consumers may trim it.
func AwaitQuiet(ctx context.Context, conn *redisapi.Conn, q topology.RedisQueue) error {
	var clockAhead time.Duration
	if now, err := conn.Time(ctx).Result(); err == nil { // a user who may not ask relies on the local clock
		clockAhead = time.Until(now)
	}

	return arrivals.AwaitQuiet(ctx, arrivals.QuietPeriod, func(ctx context.Context) (arrivals.Reading, error) {
		key, err := conn.Inspect(ctx, q.Stream)
		group, hasGroup := key.Group(q.Group)
		keepsMessages := q.Existing && len(key.Groups) == 1
		if err != nil || !hasGroup || keepsMessages {
			return arrivals.Never, err
		}

		// A later entry is in the backlog, which has its own check.
		addedAt := redistopology.AddedAt(group.LastDeliveredID)
		return arrivals.Reading{Position: group.LastDeliveredID, Age: time.Now().Add(clockAhead).Sub(addedAt)}, nil
	})
}
