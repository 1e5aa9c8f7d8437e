package redisops

import (
	"context"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	route, err := redistransfer.OpenRoute(ctx, t.conn, redistransfer.TargetOf(t.m, to.Target(queue.Name)))
	if err != nil {
		return nil, err
	}
	warning := strings.Join(route.Warnings(), " ")

	// There is no overflow to guard against: a stream has no length limit, and Add checks the target on every call.
	return ops.Destination[*redistransfer.Entry]{
		Name: route.Stream, Publish: route.Add,
		Losses: func(context.Context, int) (int, []string) { return 0, redistransfer.FailoverWarnings(t.conn) },
		Convert: func(r *jsonl.Record) (*redistransfer.Entry, string, error) {
			e, err := entryOf(r, queue.Redis.BodyField)
			if err == nil {
				err = to.CheckOrigin(t.m, messageOf(t.m, *queue.Redis, e).OriginalQueue)
			}
			return e, warning, err
		},
		ID: func(r *jsonl.Record) string {
			e, _ := entryOf(r, queue.Redis.BodyField) // Convert has validated r
			return e.MessageID()
		},
	}, nil
}
