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

// markerName returns the name of an empty consumer that is created in a new group, to record which queue the group
// replaces. The name's prefix makes the library's consumers delete that consumer. The name is "" if the Terraform
// resource had no earlier queue (c.Origin is nil).
func (c Change) markerName() string {
	if c.Origin == nil {
		return ""
	}
	return fmt.Sprintf("%s-after %s %s", redistopology.WaitingPrefix, c.Origin.Stream, c.Origin.Group)
}

// resume returns the change with From set to the group that an earlier Terraform apply created, if that apply was
// killed before it saved its state. Otherwise it returns the change as it is.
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
		if slices.ContainsFunc(consumers, func(x redis.XInfoConsumer) bool { return x.Name == c.markerName() }) {
			from.Group, c.From = g.Name, &from
			break
		}
	}
	return c, nil
}
