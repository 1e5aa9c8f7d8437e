package actionlog

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// On returns the request with its topic and queue.
func (r Request) On(m topology.Manifest, queue string) Request {
	r.Broker, r.Scope, r.Topic, r.Queue = m.Broker, ops.PlaceOf(m).Scope, m.Topic, queue
	return r
}

// Topic returns a topic whose Move and Purge are recorded. A dry run and a declined purge are not.
func (l *Log) Topic(topic ops.Topic, req Request) ops.Topic {
	if l == nil {
		return topic
	}
	return recorded{topic, l, req}
}

type recorded struct {
	ops.Topic
	log *Log
	req Request
}

func (t recorded) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.Moved, error) {
	if o.DryRun {
		return t.Topic.Move(ctx, role, o)
	}
	line := Line{Action: "move", Request: t.req, Target: o.Queue, Exchange: o.Exchange, RoutingKey: o.RoutingKey}
	if o.Replay {
		line.Action = "replay"
	}
	if o.Patch != nil {
		line.Patch = o.Patch.Digest
	}
	ctx, r := t.log.newRun(ctx, line)
	if err := r.start(); err != nil {
		return ops.NotMoved(), r.end(err)
	}
	o.Observer = r.observe
	got, err := t.Topic.Move(ctx, role, o)
	r.counts.Missed, r.counts.Lost = got.Missed, got.Lost
	return got, r.end(err)
}

func (t recorded) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.Purged, error) {
	ctx, r := t.log.newRun(ctx, Line{Action: "purge", Request: t.req})
	if confirm := o.Confirm; confirm != nil {
		o.Confirm = func(p ops.Purged) error {
			if err := confirm(p); err != nil {
				return err
			}
			return r.start()
		}
	} else if err := r.start(); err != nil {
		return ops.Purged{}, r.end(err)
	}
	o.Observer = r.observe
	got, err := t.Topic.Purge(ctx, role, o)
	r.counts.Missed, r.counts.Lost = got.Missed, got.Lost
	return got, r.end(err)
}

// Import records the import that do runs, unless it ends before its first publish.
func (l *Log) Import(ctx context.Context, req Request, target string, o ops.ImportOptions,
	do func(context.Context, ops.ImportOptions) (ops.Imported, error),
) (ops.Imported, error) {
	if l == nil {
		return do(ctx, o)
	}
	ctx, r := l.newRun(ctx, Line{Action: "import", Request: req, Target: target})
	o.Start, o.Observer = r.start, r.observe
	got, err := do(ctx, o)
	r.counts.Lost = got.Lost
	return got, r.end(err)
}

// run is one recorded action. The first failed write sets err, and ends the action's context.
type run struct {
	log     *Log
	line    Line
	counts  transfer.Report
	file    *os.File
	regular bool
	stop    context.CancelCauseFunc
	err     error
}

func (l *Log) newRun(ctx context.Context, line Line) (context.Context, *run) {
	line.Run = rand.Text()
	ctx, stop := context.WithCancelCause(ctx)
	return ctx, &run{log: l, line: line, stop: stop}
}

func (r *run) check(err error) {
	if err != nil && r.err == nil {
		r.err = unwritable(err)
		r.stop(r.err)
	}
}

func (r *run) start() (err error) {
	if r.file, err = r.log.open(); err != nil {
		return unwritable(err)
	}
	info, err := r.file.Stat()
	if r.regular = err == nil && info.Mode().IsRegular(); r.regular && r.log.torn(info.Size()) {
		_, err = r.file.WriteString("\n")
	}
	r.check(err)
	r.write(eventStart, r.line)
	return r.err
}

// write appends a line in one call, so that the lines of several processes do not mix.
func (r *run) write(event string, line Line) {
	line.Version, line.Time, line.Event = version, time.Now().UTC().Truncate(time.Millisecond), event
	text, err := ops.PlainJSON(line)
	if err == nil {
		_, err = r.file.Write(append(text, '\n'))
	}
	if err == nil && r.regular && event != eventMessage {
		err = r.file.Sync()
	}
	r.check(err)
}

func (r *run) observe(id string, result transfer.Result) {
	r.counts.Count(id, result)
	r.write(eventMessage, Line{
		Run: r.line.Run, Action: r.line.Action, Request: Request{User: r.line.User, Queue: r.line.Queue},
		ID: id, Result: string(result),
	})
}

// end records the result of a run that has started. It returns the action's error together with the log's.
func (r *run) end(err error) error {
	defer r.stop(nil)
	if r.file == nil {
		return err
	}
	line := r.line
	line.Result, line.Counts = "done", new(countsOf(r.counts))
	if failed := cmp.Or(err, r.err); failed != nil {
		line.Result, line.Error = "stopped", ops.Redact(failed.Error())
	} else if *line.Counts != (Counts{Done: line.Counts.Done}) {
		line.Result = "partial"
	}
	r.write(eventEnd, line)
	if r.check(r.file.Close()); r.err == nil || errors.Is(err, r.err) {
		return err
	}
	return errors.Join(err, r.err)
}
