package ops

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer/jsonl"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// An import waits for all confirms after this many messages, or bytes of bodies.
const (
	importBatch      = 100
	importBatchBytes = 4 << 20
)

// ImportTarget says where imported messages go. By default, they are restored to the dead-letter or parked queue.
type ImportTarget struct {
	// Replay and Queue are as in [MoveOptions].
	Replay bool
	Queue  string
	// AcceptLoss publishes even if the target may drop messages.
	AcceptLoss bool
}

// Importer is the [Destination] of any broker. It is not safe for concurrent use, and must be closed.
type Importer interface {
	Target() string
	Close(ctx context.Context)
	run(ctx context.Context, from io.Reader, reopen func() (io.Reader, error), o ImportOptions) (ImportResult, error)
}

// Destination publishes records to one target. M is the broker's type for an outgoing message.
type Destination[M any] struct {
	// Name is the name of the queue, or of the topic if an exchange spreads messages over its shards.
	Name string
	// Convert returns an error if a record cannot be published. The result note describes any data that the published
	// copy would lose.
	Convert func(*jsonl.Record) (msg M, note string, err error)
	// ID returns the id that a valid record had when it was exported.
	ID func(*jsonl.Record) string
	// OtherIDs, if set, returns the further ids of a record, on a broker that gives each copy a new one.
	OtherIDs func(*jsonl.Record) []string
	// Publish publishes messages in order, and returns a result for each: nil if the broker confirmed it. It may stop
	// after a failure, and return fewer results.
	Publish func(context.Context, []M) []error
	// Batch, if set, is the most messages for one call of Publish.
	Batch int
	// Guard, if set, returns an error if the target may drop messages when it gets n more.
	Guard func(ctx context.Context, n int) error
	// Losses, if set, counts and describes the messages that the target dropped under [ImportTarget.AcceptLoss]. The
	// parameter published is the number of messages that it confirmed.
	Losses func(ctx context.Context, published int) (lost int, notes []string)
	// Disconnect, if set, ends the connections that only the import uses.
	Disconnect func(context.Context)
}

// Target implements [Importer].
func (d Destination[M]) Target() string { return d.Name }

// Close implements [Importer].
func (d Destination[M]) Close(ctx context.Context) {
	if d.Disconnect != nil {
		d.Disconnect(ctx)
	}
}

// CheckOrigin refuses to replay a message to a topic's work queue if it failed in another topic. The parameter origin
// is the queue in which it failed, or "" if that is unknown.
func (to ImportTarget) CheckOrigin(m topology.Manifest, origin string) error {
	if !to.Replay || to.Queue != "" || origin == "" || m.Owns(origin) {
		return nil
	}
	return fmt.Errorf("the message failed in queue %q, which is not part of topic %q: remove the line, or name the target with --to", origin, m.Topic)
}

// ImportOptions say which lines are published.
type ImportOptions struct {
	// FromLine is the first line to publish. Earlier lines are only validated.
	FromLine int
	DryRun   bool
	// Progress, if set, is called after each batch.
	Progress func(transfer.Report)
	// Start, if set, is called before the first publish, and can refuse it. Observer receives the results.
	Start    func() error
	Observer transfer.Observer
}

// ImportResult is the result of an import.
type ImportResult struct {
	// Found is how many messages were to be published, and Published how many the broker confirmed.
	Found     int `json:"found"`
	Published int `json:"published"`
	// Lost is how many messages the target dropped because of the import.
	Lost int `json:"lost,omitempty"`
	// ResumeLine is the line of the first message that was not confirmed, or 0 if the import finished or never started.
	// Resuming there duplicates at most Duplicates messages.
	ResumeLine int      `json:"resume_line,omitempty"`
	Duplicates int      `json:"duplicates,omitempty"`
	Notes      []string `json:"notes"`
}

// Import validates the whole input, calls reopen to read the same input once more, and publishes it.
func Import(
	ctx context.Context, importer Importer, from io.Reader, reopen func() (io.Reader, error), o ImportOptions,
) (ImportResult, error) {
	return importer.run(ctx, from, reopen, o)
}

func (d Destination[M]) run(
	ctx context.Context, from io.Reader, reopen func() (io.Reader, error), o ImportOptions,
) (ImportResult, error) {
	run := importRun[M]{to: d, options: o, ImportResult: ImportResult{Notes: []string{}}}
	err := run.validate(ctx, from)
	if err == nil && run.Found > 0 && d.Guard != nil {
		err = d.Guard(ctx, run.Found)
	}
	if err == nil && !o.DryRun {
		from, err = reopen()
	}
	if err == nil && !o.DryRun && o.Start != nil {
		err = o.Start()
	}
	if err != nil || o.DryRun {
		return run.ImportResult, err
	}
	if err = run.publish(ctx, from); err == nil {
		run.ResumeLine = 0
	}
	if d.Losses != nil {
		lost, notes := d.Losses(context.WithoutCancel(ctx), run.Published)
		run.Lost, run.Notes = lost, append(run.Notes, notes...)
	}
	return run.ImportResult, err
}

type importRun[M any] struct {
	ImportResult
	to      Destination[M]
	options ImportOptions
	// batch is the records that wait to be published, with their messages, line numbers and the size of their bodies.
	batch      []*jsonl.Record
	messages   []M
	lines      []int
	batchBytes int
}

// read calls visit with each record from FromLine on, its line number and its message.
func (i *importRun[M]) read(ctx context.Context, from io.Reader, visit func(int, *jsonl.Record, M) error) error {
	return jsonl.Read(from, func(line int, r *jsonl.Record) error {
		msg, note, err := i.to.Convert(r)
		if err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
		if err := context.Cause(ctx); err != nil || line < i.options.FromLine {
			return err
		}
		if note != "" && !slices.Contains(i.Notes, note) {
			i.Notes = append(i.Notes, note)
		}
		return visit(line, r, msg)
	})
}

func (i *importRun[M]) validate(ctx context.Context, from io.Reader) error {
	err := i.read(ctx, from, func(int, *jsonl.Record, M) error {
		i.Found++
		return nil
	})
	if err == nil && i.Found == 0 && i.options.FromLine > 1 {
		return Invalidf("--from-line %d is after the last message: use the line that the interrupted import printed",
			i.options.FromLine)
	}
	return err
}

func (i *importRun[M]) publish(ctx context.Context, from io.Reader) error {
	i.ResumeLine = max(1, i.options.FromLine)
	err := i.read(ctx, from, func(line int, r *jsonl.Record, msg M) error {
		i.messages = append(i.messages, msg)
		i.batch, i.lines, i.batchBytes = append(i.batch, r), append(i.lines, line), i.batchBytes+len(r.Body)
		if len(i.batch) < cmp.Or(i.to.Batch, importBatch) && i.batchBytes < importBatchBytes {
			return nil
		}
		return i.flush(ctx)
	})
	if err == nil && len(i.batch) > 0 {
		err = i.flush(ctx)
	}
	if err == nil && i.Published != i.Found {
		return fmt.Errorf("the file changed during the import: it had %s, and now has %s; check both before you resume",
			MessageCount(i.Found), FormatCount(i.Published))
	}
	return err
}

// flush publishes the batch. An interruption does not stop it, so that ResumeLine is exact.
func (i *importRun[M]) flush(ctx context.Context) error {
	// Repeat the guard before each batch, because other publishers may have filled the target.
	if i.to.Guard != nil {
		if err := i.to.Guard(ctx, len(i.batch)); err != nil {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	var firstErr error
	for n, err := range i.to.Publish(context.WithoutCancel(ctx), i.messages) {
		result := transfer.Unconfirmed
		if err == nil {
			i.Published++
			result = transfer.Done
		} else if firstErr == nil {
			firstErr, i.ResumeLine = fmt.Errorf("line %d: %w", i.lines[n], err), i.lines[n]
		}
		// A resumed import starts at the first failure, so it may duplicate that record and every later record that was
		// sent.
		if firstErr != nil {
			i.Duplicates++
		}
		if i.options.Observer != nil {
			i.options.Observer(i.to.ID(i.batch[n]), result, i.to.otherIDs(i.batch[n])...)
		}
	}
	if firstErr != nil {
		return firstErr
	}
	i.ResumeLine = i.lines[len(i.lines)-1] + 1
	i.batch, i.messages, i.lines, i.batchBytes = nil, nil, nil, 0
	if i.options.Progress != nil {
		i.options.Progress(transfer.Report{Found: i.Found, Moved: i.Published})
	}
	return nil
}

// Target returns the [transfer.Target] of the import. Unless that is a replay, its queue defaults to failureQueue.
func (to ImportTarget) Target(failureQueue string) transfer.Target {
	if !to.Replay {
		to.Queue = cmp.Or(to.Queue, failureQueue)
	}
	return transfer.Target{Queue: to.Queue, Replay: to.Replay, AcceptLoss: to.AcceptLoss}
}

func (d Destination[M]) otherIDs(r *jsonl.Record) []string {
	if d.OtherIDs == nil {
		return nil
	}
	return d.OtherIDs(r)
}
