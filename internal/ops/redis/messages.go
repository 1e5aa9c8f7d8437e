package redis

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	redistransfer "github.com/redeliver/terraform-provider-redeliver/internal/redis/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	redistopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/redis"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// source is the dead-letter or parked queue. A run over it has these options.
func (t *topic) source(role topology.Role, o *redistransfer.Options) (ops.Stream[*redistransfer.Entry], error) {
	queue, err := ops.FailedQueue(t.m, role)
	return ops.Stream[*redistransfer.Entry]{
		Manifest: t.m, Name: queue.Name,
		Message: func(e *redistransfer.Entry) ops.Message { return messageOf(t.m, *queue.Redis, e) },
		Run: func(ctx context.Context, chosen redistransfer.Selection) (transfer.Report, []string, error) {
			o.Conn, o.Source, o.Selection = t.conn, queue.Name, chosen
			r, err := redistransfer.Move(ctx, *o)
			return r.Report, r.Warnings, err
		},
	}, err
}

func (t *topic) Peek(ctx context.Context, role topology.Role, o ops.PeekOptions) (ops.Peeked, error) {
	source, err := t.source(role, &redistransfer.Options{})
	if err != nil {
		return ops.Peeked{}, err
	}
	return source.Scan(ctx, o, false)
}

func (t *topic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.Moved, error) {
	if o.Exchange != "" || o.RoutingKey != "" {
		return ops.NotMoved(), ops.Invalidf("--to-exchange and --routing-key do not work on Redis: name a stream with --to")
	}
	source, err := t.source(role, &redistransfer.Options{Target: t.target(o.Queue, o.Replay, o.AcceptLoss)})
	if err = cmp.Or(o.RefuseKeepCount("Redis"), err); err != nil {
		return ops.NotMoved(), err
	}
	var notes []string
	if p, err := t.conn.XPending(ctx, source.Name, redistopology.FailureGroup).Result(); err == nil && p.Count > 0 {
		notes = []string{fmt.Sprintf("a handler of dead letters had not acked %s, which it may also process.", ops.MessageCount(p.Count))}
	}
	return source.Move(ctx, o, notes)
}

// target is the topic's work queue, or the stream that queue names.
func (t *topic) target(queue string, replay, acceptLoss bool) redistransfer.Target {
	to := redistransfer.Target{Stream: queue, AcceptLoss: acceptLoss}
	if work := t.m.TopicOf(queue).WorkQueue; work.Redis != nil && (queue == "" || queue == work.Name || queue == work.Redis.Stream) {
		to.Stream, to.Group = work.Redis.Stream, work.Redis.Group
	}
	if replay {
		to.Without = ops.HistoryHeaders(redistopology.Conventions(), redistopology.Headers)
	}
	return to
}

// Purge deletes entries one by one, so the key and its group stay. It keeps those that arrived after it counted.
func (t *topic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.Purged, error) {
	var options redistransfer.Options
	source, err := t.source(role, &options)
	if err != nil {
		return ops.Purged{}, err
	}
	key, err := t.conn.InspectStream(ctx, source.Name)
	if err != nil {
		return ops.Purged{}, err
	}
	if options.Last = key.LastID; o.Filter != nil {
		return source.PurgeMatching(ctx, o)
	}
	return o.Purge(ops.Purged{Messages: int(key.Length)}, func() (int, int, error) {
		r, _, err := source.Run(ctx, redistransfer.Selection{Own: source.Own(o.OtherTopics), Discard: true, Progress: o.Progress})
		return r.Moved, r.Others, err
	})
}
