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

// An import waits for confirms after this many messages, or bytes of bodies.
const (
	ImportBatch      = 100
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

// Importer publishes records to one target. It is not safe for concurrent use, and must be closed.
type Importer interface {
	// Target is the name of the queue, or of the topic if an exchange spreads messages over its shards.
	Target() string
	// Check returns an error if a record cannot be published. The result note describes any data that the published
	// copy would lose.
	Check(r *jsonl.Record) (note string, err error)
	// ID returns the id that a checked record had when it was exported.
	ID(r *jsonl.Record) string
	// Guard returns an error if the target may drop messages when it gets n more.
	Guard(ctx context.Context, n int) error
	// Publish publishes checked records in order, and returns a result for each: nil if the broker confirmed it. It may stop
	// after a failure, and return fewer results.
	Publish(ctx context.Context, records []*jsonl.Record) []error
	Close(ctx context.Context)
}

// LossCounter is an [Importer] whose target can drop messages if [ImportTarget.AcceptLoss] is set.
type LossCounter interface {
	// Losses counts and describes the messages that the target dropped during the import. The parameter published is
	// the number of messages that it confirmed.
	Losses(ctx context.Context, published int) (lost int, notes []string)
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
	run := importRun{importer: importer, options: o, ImportResult: ImportResult{Notes: []string{}}}
	err := run.validate(ctx, from)
	if err == nil && run.Found > 0 {
		err = importer.Guard(ctx, run.Found)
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
	if counter, countsLosses := importer.(LossCounter); countsLosses {
		lost, notes := counter.Losses(context.WithoutCancel(ctx), run.Published)
		run.Lost, run.Notes = lost, append(run.Notes, notes...)
	}
	return run.ImportResult, err
}

type importRun struct {
	ImportResult
	importer Importer
	options  ImportOptions
	// batch is the records that wait to be published, with their line numbers and the size of their bodies.
	batch      []*jsonl.Record
	lines      []int
	batchBytes int
}

// read calls visit with each checked record from FromLine on.
func (i *importRun) read(ctx context.Context, from io.Reader, visit func(line int, r *jsonl.Record) error) error {
	return jsonl.Read(from, func(line int, r *jsonl.Record) error {
		note, err := i.importer.Check(r)
		if err != nil {
			return fmt.Errorf("line %d: %w", line, err)
		}
		if err := context.Cause(ctx); err != nil || line < i.options.FromLine {
			return err
		}
		if note != "" && !slices.Contains(i.Notes, note) {
			i.Notes = append(i.Notes, note)
		}
		return visit(line, r)
	})
}

func (i *importRun) validate(ctx context.Context, from io.Reader) error {
	err := i.read(ctx, from, func(int, *jsonl.Record) error {
		i.Found++
		return nil
	})
	if err == nil && i.Found == 0 && i.options.FromLine > 1 {
		return Invalidf("--from-line %d is after the last message: use the line that the interrupted import printed",
			i.options.FromLine)
	}
	return err
}

func (i *importRun) publish(ctx context.Context, from io.Reader) error {
	i.ResumeLine = max(1, i.options.FromLine)
	err := i.read(ctx, from, func(line int, r *jsonl.Record) error {
		i.batch, i.lines, i.batchBytes = append(i.batch, r), append(i.lines, line), i.batchBytes+len(r.Body)
		if len(i.batch) < ImportBatch && i.batchBytes < importBatchBytes {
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
func (i *importRun) flush(ctx context.Context) error {
	// Repeat the guard before each batch, because other publishers may have filled the target.
	if err := i.importer.Guard(ctx, len(i.batch)); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	var firstErr error
	for n, err := range i.importer.Publish(context.WithoutCancel(ctx), i.batch) {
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
			i.options.Observer(i.importer.ID(i.batch[n]), result)
		}
	}
	if firstErr != nil {
		return firstErr
	}
	i.ResumeLine = i.lines[len(i.lines)-1] + 1
	i.batch, i.lines, i.batchBytes = nil, nil, 0
	if i.options.Progress != nil {
		i.options.Progress(transfer.Report{Found: i.Found, Moved: i.Published})
	}
	return nil
}

// Target returns the [transfer.Target] for an import to queue.
func (to ImportTarget) Target(queue string) transfer.Target {
	return transfer.Target{Queue: queue, Replay: to.Replay, AcceptLoss: to.AcceptLoss}
}
