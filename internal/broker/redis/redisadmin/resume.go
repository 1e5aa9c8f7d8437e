package redisadmin

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/redis/go-redis/v9"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redisapi"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/redistopology"
)

// marker names an empty consumer that records, in a new group, which queue the group succeeds. Its prefix makes the
// library's consumers delete it. It is "" if the change has no origin.
func (c Change) marker() string {
	if c.Origin == nil {
		return ""
	}
	return fmt.Sprintf("%s-after %s %s", redistopology.WaitingPrefix, c.Origin.Stream, c.Origin.Group)
}

// resume starts the change from a group that an earlier apply created but could not record, because it was killed.
func (c Change) resume(ctx context.Context, conn *redisapi.Conn) (Change, error) {
	if c.Origin == nil || c.To == nil {
		return c, nil
	}
	key, err := conn.Inspect(ctx, c.To.Stream)
	from := *cmp.Or(c.From, c.To)
	if _, found := key.Group(from.Group); err != nil || found && c.From != nil {
		return c, err
	}
	for _, g := range key.Groups {
		consumers, err := conn.XInfoConsumers(ctx, key.Name, g.Name).Result()
		if err != nil && !redisapi.IsDenied(err) {
			return c, fmt.Errorf("reading group %q of stream %q: %w", g.Name, key.Name, err)
		}
		if slices.ContainsFunc(consumers, func(x redis.XInfoConsumer) bool { return x.Name == c.marker() }) {
			from.Group, c.From = g.Name, &from
			break
		}
	}
	return c, nil
}
