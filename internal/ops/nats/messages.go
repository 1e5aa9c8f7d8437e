package nats

import (
	"cmp"
	"context"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/internal/nats/api"
	"github.com/redeliver/terraform-provider-redeliver/internal/nats/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	natstopology "github.com/redeliver/terraform-provider-redeliver/internal/topology/nats"
)

// source returns the options that select the topic's messages in its dead-letter or parked queue.
func (t *topic) source(role topology.Role, otherTopics bool) (transfer.Options, error) {
	queue, err := ops.FailedQueue(t.m, role)
	if err != nil {
		return transfer.Options{}, err
	}
	o := transfer.Options{Conn: t.conn, Source: queue.JetStream.Stream}
	if !otherTopics {
		o.Own = func(m *transfer.Message) bool { return t.m.Owns(messageOf(t.m, m).OriginalQueue) }
	}
	return o, nil
}

func (t *topic) Peek(ctx context.Context, role topology.Role, o ops.PeekOptions) (ops.Peeked, error) {
	return t.scan(ctx, role, o, false)
}

// scan is Peek, but deletes the matching messages if discard is set.
func (t *topic) scan(ctx context.Context, role topology.Role, o ops.PeekOptions, discard bool) (out ops.Peeked, err error) {
	options, err := t.source(role, o.OtherTopics)
	if err != nil {
		return out, err
	}
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	collect := out.Collect(o, stop)
	options.Limit, options.Progress, options.DryRun, options.Discard = o.Limit, o.Progress, !discard, discard
	options.Filter = func(from *transfer.Message) bool {
		msg := messageOf(t.m, from)
		if o.Filter != nil && !o.Filter(&msg) {
			return false
		}
		collect(msg)
		return true
	}
	report, err := transfer.Move(ctx, options)
	out.Found, out.Scanned, out.Notes = report.Found, report.Moved+report.Skipped+report.Doubtful, ops.OthersNote(report.Others)
	if discard {
		out.Matched = report.Moved
	}
	if err != nil {
		return out, fmt.Errorf("scanning queue %q: %w", options.Source, err)
	}
	return out, nil
}

func (t *topic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.Moved, error) {
	if o.Exchange != "" {
		return ops.NotMoved(), ops.Invalidf("--to-exchange %q: NATS has no exchanges; name a stream with --to, or a subject with --routing-key", o.Exchange)
	}
	if o.KeepCount {
		return ops.NotMoved(), ops.Invalidf("--keep-count does not work on NATS: a replayed message is a new message with a new delivery count; remove the flag")
	}
	options, err := t.source(role, o.OtherTopics)
	if err != nil {
		return ops.NotMoved(), err
	}
	options.Target = t.target(o.Queue, o.Replay, o.AcceptLoss)
	options.Target.Subject, options.Limit, options.Rate, options.DryRun, options.Progress = o.RoutingKey, o.Limit, o.Rate, o.DryRun, o.Progress
	if o.Filter != nil {
		options.Filter = func(from *transfer.Message) bool { return o.Filter(new(messageOf(t.m, from))) }
	}
	notes := t.handlerNote(ctx, role)
	report, err := transfer.Move(ctx, options)
	if err != nil && report.Left < 0 && report.Moved+report.Skipped+report.Failed+report.Doubtful == 0 {
		return ops.NotMoved(), err
	}
	return ops.Moved{Report: report.Report, Notes: append(append(notes, ops.OthersNote(report.Others)...), report.Warnings...)}, err
}

// target is the topic's work queue, or the stream that queue names.
func (t *topic) target(queue string, replay, acceptLoss bool) transfer.Target {
	to := transfer.Target{Stream: queue, Redirect: queue != "", AcceptLoss: acceptLoss}
	if work := t.m.TopicOf(queue).WorkQueue; work.JetStream != nil && cmp.Or(queue, work.Name) == work.Name {
		to.Stream, to.Consumer = work.JetStream.Stream, work.JetStream.Consumer
	}
	if replay {
		for _, c := range natstopology.Conventions() { // a discovered topic's convention is a guess
			h := natstopology.Headers(c)
			to.Without = append(append(to.Without, h.FirstSeen), h.Counts()...)
		}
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
	if o.Filter != nil {
		return o.PurgeMatching(func(o ops.PeekOptions, discard bool) (ops.Peeked, error) { return t.scan(ctx, role, o, discard) })
	}
	options, err := t.source(role, o.OtherTopics)
	if err != nil {
		return ops.Purged{}, err
	}
	stream, err := t.conn.Stream(ctx, options.Source)
	if err != nil {
		return ops.Purged{}, err
	}
	last := stream.State.LastSeq
	return o.Purge(ops.Purged{Messages: transfer.Count(stream)}, func() (int, int, error) {
		if !o.OtherTopics {
			options.Discard, options.Progress = true, o.Progress
			options.Filter = func(m *transfer.Message) bool { return m.Sequence <= last }
			r, err := transfer.Move(ctx, options)
			return r.Moved, r.Others, err
		}
		type answer struct {
			Purged int `json:"purged"`
		}
		r, err := api.Call[answer](ctx, t.conn, "STREAM.PURGE."+options.Source, fmt.Appendf(nil, `{"seq":%d}`, last+1))
		if err != nil {
			err = fmt.Errorf("purging queue %q: %w", options.Source, err)
		}
		return r.Purged, 0, err
	})
}
