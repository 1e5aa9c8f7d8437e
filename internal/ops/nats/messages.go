package nats

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	natstransfer "github.com/redeliver/terraform-provider-redeliver/internal/nats/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
	"github.com/redeliver/terraform-provider-redeliver/internal/transfer"
)

// source is the dead-letter or parked queue. A run over it moves messages to this target.
func (t *topic) source(role topology.Role, to natstransfer.Target) (ops.Stream[*natstransfer.Message], error) {
	queue, err := ops.FailedQueue(t.m, role)
	return ops.Stream[*natstransfer.Message]{
		Manifest: t.m, Name: queue.Name,
		Message: func(m *natstransfer.Message) ops.Message { return messageOf(t.m, m) },
		Run: func(ctx context.Context, s transfer.Selection[*natstransfer.Message]) (transfer.Report, []string, error) {
			r, err := natstransfer.Move(ctx, natstransfer.Options{Selection: s, Conn: t.conn, Source: queue.JetStream.Stream, Target: to})
			return r.Report, r.Warnings, err
		},
	}, err
}

func (t *topic) Peek(ctx context.Context, role topology.Role, o ops.PeekOptions) (ops.Peeked, error) {
	source, err := t.source(role, natstransfer.Target{})
	if err != nil {
		return ops.Peeked{}, err
	}
	return source.Scan(ctx, o, false)
}

func (t *topic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.Moved, error) {
	if o.Exchange != "" {
		return ops.NotMoved(), ops.Invalidf("--to-exchange %q: NATS has no exchanges; name a stream with --to, or a subject with --routing-key", o.Exchange)
	}
	to := t.target(o.Queue, o.Replay, o.AcceptLoss)
	to.Subject = o.RoutingKey
	source, err := t.source(role, to)
	if err = cmp.Or(o.RefuseKeepCount("NATS"), err); err != nil {
		return ops.NotMoved(), err
	}
	return source.Move(ctx, o, t.handlerNote(ctx, role))
}

// target is the topic's work queue, or the stream that queue names.
func (t *topic) target(queue string, replay, acceptLoss bool) natstransfer.Target {
	to := natstransfer.Target{Stream: queue, Redirect: queue != "", AcceptLoss: acceptLoss}
	if work := t.m.TopicOf(queue).WorkQueue; work.JetStream != nil && cmp.Or(queue, work.Name) == work.Name {
		to.Stream, to.Consumer = work.JetStream.Stream, work.JetStream.Consumer
	}
	if replay {
		to.Without = ops.HistoryHeaders(natstopology.Conventions(), natstopology.Headers)
	}
	return to
}

// handlerNote warns that a handler of dead letters has messages that a run also reads.
func (t *topic) handlerNote(ctx context.Context, role topology.Role) []string {
	q := natstopology.QueueOf(t.m, role)
	if c, err := t.conn.Consumer(ctx, q.Stream, q.Consumer); err == nil && c.NumAckPending > 0 {
		return []string{fmt.Sprintf("consumer %q had not acked %s, which its handler may also process.", q.Consumer, ops.MessageCount(c.NumAckPending))}
	}
	return nil
}

// Purge deletes no message that arrived after it counted them.
func (t *topic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.Purged, error) {
	source, err := t.source(role, natstransfer.Target{})
	if err != nil {
		return ops.Purged{}, err
	}
	if o.Filter != nil {
		return source.PurgeMatching(ctx, o)
	}
	name := natstopology.QueueOf(t.m, role).Stream
	stream, err := t.conn.Stream(ctx, name)
	if err != nil {
		return ops.Purged{}, err
	}
	last := stream.State.LastSeq
	return o.Purge(ops.Purged{Messages: natstransfer.Count(stream)}, func() (int, int, error) {
		if !o.OtherTopics {
			r, _, err := source.Run(ctx, transfer.Selection[*natstransfer.Message]{
				Own: source.Own(false), Filter: func(m *natstransfer.Message) bool { return m.Sequence <= last }, Discard: true, Progress: o.Progress,
			})
			return r.Moved, r.Others, err
		}
		type answer struct {
			Purged int `json:"purged"`
		}
		r, err := api.Call[answer](ctx, t.conn, "STREAM.PURGE."+name, fmt.Appendf(nil, `{"seq":%d}`, last+1))
		if err != nil {
			err = fmt.Errorf("purging queue %q: %w", name, err)
		}
		return r.Purged, 0, err
	})
}
