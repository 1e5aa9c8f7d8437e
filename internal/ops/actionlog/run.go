package actionlog

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"os"
	"strconv"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// WithQueue returns the request with its topic and queue.
func (r Request) WithQueue(m topology.Manifest, queue string) Request {
	r.Broker, r.Scope, r.Topic, r.Queue = m.Broker, ops.PlaceOf(m).Scope, m.Topic, queue
	return r
}

// maxLoggedIDs bounds a list of ids in the options. Each message that was changed has its own line anyway.
const maxLoggedIDs = 100_000

// WithFilters returns the request with the filters that are set. Options must not be nil.
func (r Request) WithFilters(f *ops.Filters) Request {
	for _, field := range f.Fields() {
		if values := field.Values(); len(values) > 0 {
			r.Options[field.Flag] = values
		}
	}
	if omitted := len(f.IDs) - maxLoggedIDs; omitted > 0 {
		r.Options["id"] = f.IDs[:maxLoggedIDs]
		r.Options["ids-omitted"] = []string{strconv.Itoa(omitted)}
	}
	if f.IncludeUndecided {
		r.Options["include-undecided"] = []string{"true"}
	}
	return r
}

// Topic returns a topic whose Move and Purge are recorded. A dry run and a declined purge are not.
func (l *Log) Topic(topic ops.Topic, req Request) ops.Topic {
	if l == nil {
		return topic
	}
	return loggedTopic{topic, l, req}
}

type loggedTopic struct {
	ops.Topic
	log *Log
	req Request
}

func (t loggedTopic) Move(ctx context.Context, role topology.Role, o ops.MoveOptions) (ops.MoveResult, error) {
	if o.DryRun {
		return t.Topic.Move(ctx, role, o)
	}
	line := Line{Action: "move", Request: t.req, Target: o.Queue, Exchange: o.Exchange, RoutingKey: o.RoutingKey}
	line.Confirmed = o.Confirmed
	switch {
	case o.DeadLetter:
		line.Action = "dead-letter"
	case role == ops.RoleWaiting:
		line.Action = "retry"
	case o.Replay:
		line.Action = "replay"
	}
	if o.Patch != nil {
		line.Patch = o.Patch.Digest
	}
	ctx, r := t.log.newRun(ctx, line)
	if err := r.start(); err != nil {
		return ops.NotMoved(), r.end(err)
	}
	o.Observer, o.Filter = r.observe, r.noteErrors(o.Filter)
	result, err := t.Topic.Move(ctx, role, o)
	r.counts.Missed, r.counts.Lost, r.isPartial = result.Missed, result.Lost, result.IsIncomplete()
	return result, r.end(err)
}

func (t loggedTopic) Purge(ctx context.Context, role topology.Role, o ops.PurgeOptions) (ops.PurgeResult, error) {
	ctx, r := t.log.newRun(ctx, Line{Action: "purge", Request: t.req})
	if confirm := o.Confirm; confirm != nil {
		o.Confirm = func(p ops.PurgeResult) error {
			if err := confirm(p); err != nil {
				return err
			}
			r.line.Confirmed = p.Messages
			return r.start()
		}
	} else if err := r.start(); err != nil {
		return ops.PurgeResult{}, r.end(err)
	}
	o.Observer, o.Filter = r.observe, r.noteErrors(o.Filter)
	result, err := t.Topic.Purge(ctx, role, o)
	r.counts.Missed, r.counts.Lost, r.isPartial = result.Missed, result.Lost, result.IsIncomplete()
	return result, r.end(err)
}

// Import records the import that runImport performs, unless the import ends before its first publish.
func (l *Log) Import(ctx context.Context, req Request, target string, o ops.ImportOptions,
	runImport func(context.Context, ops.ImportOptions) (ops.ImportResult, error),
) (ops.ImportResult, error) {
	if l == nil {
		return runImport(ctx, o)
	}
	ctx, r := l.newRun(ctx, Line{Action: "import", Request: req, Target: target})
	o.Start, o.Observer = r.start, r.observe
	result, err := runImport(ctx, o)
	r.counts.Lost = result.Lost
	return result, r.end(err)
}

// Stopped records an action that ended with cause before its first message. It returns cause with the log's error.
func (l *Log) Stopped(ctx context.Context, action string, req Request, cause error) error {
	if l == nil {
		return cause
	}
	_, r := l.newRun(ctx, Line{Action: action, Request: req})
	if err := r.start(); err != nil {
		return r.end(errors.Join(cause, err))
	}
	return r.end(cause)
}

// CancelledError is the cause with which a user cancels the context of an action. User is "" if it is not known.
type CancelledError struct{ User string }

func (CancelledError) Error() string { return "cancelled" }

// CancelledBy returns the user who has cancelled a context with a [CancelledError], or "".
func CancelledBy(ctx context.Context) string {
	cancelled, _ := errors.AsType[CancelledError](context.Cause(ctx))
	return cancelled.User
}

// run is one recorded action. The first failed write sets err, and cancels the action's context.
type run struct {
	log           *Log
	line          Line
	counts        transfer.Report
	file          *os.File
	isRegularFile bool
	isPartial     bool            // a replica did not answer
	ctx           context.Context // the action's
	stop          context.CancelCauseFunc
	err           error
}

func (l *Log) newRun(ctx context.Context, line Line) (context.Context, *run) {
	line.Run = rand.Text()
	ctx, stop := context.WithCancelCause(ctx)
	return ctx, &run{log: l, line: line, ctx: ctx, stop: stop}
}

// noteErrors returns the filter, extended to record the errors of the selected groups and of the first messages. Keys
// and ids alone would tell a reader of the log nothing.
func (r *run) noteErrors(filter ops.Filter) ops.Filter {
	options := r.line.Options
	if filter == nil || len(options["group"])+len(options["key"])+len(options["id"]) == 0 {
		return filter
	}

	r.line.Groups = map[string]string{}
	filter = ops.NoteGroupErrors(filter, options["group"], r.line.Groups)
	selected := 0
	return func(msg *ops.Message) bool {
		if !filter(msg) {
			return false
		}
		if selected++; selected <= maxRecentIDs {
			r.line.Errors = appendNew(r.line.Errors, ops.ErrorOf(msg))
		}
		return true
	}
}

func (r *run) stopOnError(err error) {
	if err != nil && r.err == nil {
		r.err = wrapWriteError(err)
		r.stop(r.err)
	}
}

func (r *run) start() (err error) {
	if r.file, err = r.log.open(); err != nil {
		return wrapWriteError(err)
	}
	info, err := r.file.Stat()
	r.isRegularFile = err == nil && info.Mode().IsRegular()
	if r.isRegularFile && r.log.hasPartialLastLine(info.Size()) {
		_, err = r.file.WriteString("\n")
	}
	r.stopOnError(err)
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
	if err == nil && r.isRegularFile && event != eventMessage {
		err = r.file.Sync()
	}
	r.stopOnError(err)
}

func (r *run) observe(id string, result transfer.Result, otherIDs ...string) {
	r.counts.Count(id, result)
	r.write(eventMessage, Line{
		Run: r.line.Run, Action: r.line.Action, Request: Request{User: r.line.User, Queue: r.line.Queue},
		ID: id, OtherIDs: otherIDs, Result: string(result),
	})
}

// end records the result of a run that has started. It returns the action's error together with the log's.
func (r *run) end(err error) error {
	defer r.stop(nil)
	if r.file == nil {
		return err
	}
	line := r.line
	line.Result, line.Counts = resultDone, new(countsOf(r.counts))
	isShort := line.Counts.Done < line.Confirmed
	if stopErr := cmp.Or(err, r.err); stopErr != nil {
		line.Result, line.Error = resultStopped, connerr.Redact(stopErr.Error())
		line.CancelledBy = CancelledBy(r.ctx)
	} else if r.isPartial || isShort || *line.Counts != (Counts{Done: line.Counts.Done}) {
		line.Result = resultPartial
	}
	if line.Batch == "" { // the preview of a batch also covers its other runs
		line = line.withPreview()
	}
	r.write(eventEnd, line)
	r.stopOnError(r.file.Close())
	if r.err == nil || errors.Is(err, r.err) {
		return err
	}
	return errors.Join(err, r.err)
}
