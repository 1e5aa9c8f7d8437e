package redisops

import (
	"cmp"
	"context"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/redis/redistransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// importer adds records to a stream.
type importer struct {
	*topic
	queue topology.RedisQueue
	to    ops.ImportTarget
	route *redistransfer.Route
}

func (t *topic) Importer(ctx context.Context, role topology.Role, to ops.ImportTarget) (ops.Importer, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return nil, err
	}
	name := to.Queue
	if !to.Replay {
		name = cmp.Or(name, queue.Name)
	}
	route, err := redistransfer.OpenRoute(ctx, t.conn, redistransfer.TargetOf(t.m, to.Target(name)))
	if err != nil {
		return nil, err
	}
	return &importer{topic: t, queue: *queue.Redis, to: to, route: route}, nil
}

func (i *importer) Target() string { return i.route.Stream }

func (i *importer) Close(context.Context) {}

// Guard implements [ops.Importer]. It has no overflow to check for: a stream has no length limit, and route.Add checks
// the target on every call.
func (i *importer) Guard(context.Context, int) error { return nil }

func (i *importer) Check(r *jsonl.Record) (note string, err error) {
	e, err := entryOf(r, i.queue.BodyField)
	if err != nil {
		return "", err
	}
	return strings.Join(i.route.Warnings, " "), i.to.CheckOrigin(i.m, messageOf(i.m, i.queue, e).OriginalQueue)
}

func (i *importer) Publish(ctx context.Context, records []*jsonl.Record) []error {
	entries := make([]*redistransfer.Entry, len(records))
	for n, r := range records {
		var err error
		if entries[n], err = entryOf(r, i.queue.BodyField); err != nil {
			return append(i.route.Add(ctx, entries[:n]), err)
		}
	}
	return i.route.Add(ctx, entries)
}

func (i *importer) ID(r *jsonl.Record) string {
	e, _ := entryOf(r, i.queue.BodyField) // Check has validated r
	return e.MessageID()
}
