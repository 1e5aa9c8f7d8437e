package command

import (
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// importView is the result of an import as JSON.
type importView struct {
	VHost  string `json:"vhost"`
	Topic  string `json:"topic"`
	Target string `json:"target"`
	DryRun bool   `json:"dry_run,omitempty"`
	ops.ImportResult
	Error string `json:"error,omitempty"`
}

func (a *app) importMessagesCommand(kind failedQueueKind) *cobra.Command {
	var target ops.ImportTarget
	var o ops.ImportOptions
	cmd := &cobra.Command{
		Use: "import NAME|MANIFEST FILE", Short: "Publish exported messages to the " + kind.noun + " or their topic",
		Long: fmt.Sprintf(`Import publishes the messages in a file that export wrote. By default, it restores them to the
%s with their history, so no consumer of the topic receives them. With --replay,
they go to the work queue and start again, as with replay. Import removes nothing: purge the
originals if you no longer need them.

The whole file is validated before anything is published, and an error names the line. If FILE is -
or a pipe, it is first copied to a private temporary file.

Every message is confirmed. After a failure or Ctrl-C, the error gives the --from-line that resumes
the import. After kill -9 there is no report, and a new import duplicates what was published.

On RabbitMQ, import refuses to run if the target's length limit would drop messages. That check
needs the management API. --accept-loss overrides it only for a limit in bytes or an unknown one. On
NATS, Redis and Kafka, the checks are those of replay. On Kafka, a restored record has its key,
value and headers byte for byte, and a new offset and timestamp.

Exit codes:

    0  All messages were published.
    1  The target dropped messages (--accept-loss).
    2  The file is not valid, or the command failed or was interrupted.`, kind.noun),
		Example: fmt.Sprintf("  redeliver %[1]s import orders.json backup.jsonl\n"+
			"  redeliver %[1]s import orders.json backup.jsonl --replay", kind.use),
		Args: topicAndFileArgs("input"),
		RunE: func(cmd *cobra.Command, args []string) error {
			switch {
			case o.FromLine < 1:
				return usagef("--from-line %d is not valid: lines are numbered from 1", o.FromLine)
			case args[0] == "-" && args[1] == "-":
				return usagef("standard input (-) is given twice, but can be read only once: use a file for the manifest or the messages")
			}
			ctx := cmd.Context()
			log, err := openActionLog(cmd)
			if err != nil {
				return err
			}
			m, q, topic, err := a.openToChange(ctx, kind, args[0], o.DryRun)
			if err != nil {
				return err
			}
			importer, err := topic.Importer(ctx, kind.role, target)
			if err != nil {
				return err
			}
			defer importer.Close(ctx)
			req := requestOf(cmd).WithQueue(m, q.Name)
			req.Options["file"] = args[1:]
			result, err := log.Import(ctx, req, importer.Target(), o,
				func(ctx context.Context, o ops.ImportOptions) (ops.ImportResult, error) {
					return a.importFile(ctx, importer, args[1], o)
				})
			if err != nil && result.ResumeLine == 0 && result.Published == 0 {
				return fmt.Errorf("%s: %w; nothing was published", fileName(args[1]), err)
			}
			a.printImport(importView{
				VHost: m.VHost, Topic: m.Topic, Target: importer.Target(), DryRun: o.DryRun, ImportResult: result,
				Error: errorText(err),
			})
			if err == nil && result.Lost > 0 {
				return errFindings
			} else if result.ResumeLine == 0 {
				return err
			}
			if result.Duplicates > 0 {
				return fmt.Errorf("%s: %w; resume with --from-line %d, which may duplicate up to %s",
					fileName(args[1]), err, result.ResumeLine, ops.MessageCount(result.Duplicates))
			}
			return fmt.Errorf("%s: %w; resume with --from-line %d", fileName(args[1]), err, result.ResumeLine)
		},
	}
	cmd.Flags().BoolVar(&target.Replay, "replay", false, "publish to the work queue, and reset each message's retry count and age")
	cmd.Flags().StringVar(&target.Queue, "to", "", "publish to this queue instead")
	cmd.Flags().IntVar(&o.FromLine, "from-line", 1, "first line to publish")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "check the file and the target without publishing")
	cmd.Flags().BoolVar(&target.AcceptLoss, "accept-loss", false, "continue even if the target may drop messages, or if its length limit cannot be checked")
	addActionLogFlag(cmd)
	return cmd
}

func (a *app) printImport(v importView) {
	if a.json() {
		_ = a.printJSON(v) // Run reports a failed write
		return
	}
	outcome := ops.FormatCount(v.Published) + " imported"
	if v.DryRun {
		outcome = ops.FormatCount(v.Found) + " would be imported"
	}
	a.printf("queue %s: %s read, %s\n%s", sanitize(v.Target), ops.MessageCount(v.Found), outcome, a.notes(v.Notes))
}

// importFile imports a file, or standard input for -. It reads the input twice, to validate it and then to publish it.
// Input that can be read only once is saved to a temporary file during the first pass.
func (a *app) importFile(
	ctx context.Context, importer ops.Importer, name string, o ops.ImportOptions,
) (result ops.ImportResult, err error) {
	file := a.std.In
	if name != "-" {
		// Opening a named pipe blocks until it has a writer, so use Await to let Ctrl-C interrupt it.
		if file, err = ops.Await(ctx, func() (*os.File, error) { return os.Open(name) }); err != nil {
			return result, err
		}
		defer file.Close()
	}
	firstPass := io.Reader(file)
	if info, err := file.Stat(); name == "-" || err != nil || !info.Mode().IsRegular() {
		tempCopy, err := newPrivateFile("redeliver-import-")
		if err != nil {
			return result, fmt.Errorf("cannot create a temporary copy: %w; set TMPDIR, or pass a file", err)
		}
		defer tempCopy.discard()
		firstPass = io.TeeReader(interruptibleReader{ctx, file}, tempCopy)
		file = tempCopy.File
	}
	p := a.newProgress(importer.Target(), 0)
	defer p.end()
	o.Progress = p.update
	return ops.Import(ctx, importer, firstPass, func() (io.Reader, error) {
		_, err := file.Seek(0, io.SeekStart)
		return file, err
	}, o)
}

// interruptibleReader stops waiting for input when ctx ends.
type interruptibleReader struct {
	ctx  context.Context //nolint:containedctx // Read has no parameter for it
	from io.Reader
}

func (r interruptibleReader) Read(p []byte) (int, error) {
	// Read into a separate buffer. If ctx ends, the read continues in the background, and must not write to p.
	buf := make([]byte, min(len(p), 64<<10))
	n, err := ops.Await(r.ctx, func() (int, error) { return r.from.Read(buf) })
	return copy(p, buf[:n]), err
}
