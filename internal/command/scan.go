package command

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

const scanHelp = `Messages are received and requeued as with inspect, under the same safety check, so the command is
safe to interrupt. If the broker does not deliver every message, the result says how many were
covered.

Exit codes:

    0  The whole queue was scanned, or --limit was reached.
    1  The broker did not deliver some messages or dropped some, or --where failed on some.
    2  The command failed or was interrupted.`

// scanFlags holds the flags that inspect, summary and export share.
type scanFlags struct {
	filters ops.Filters
	o       ops.PeekOptions
}

func (f *scanFlags) add(a *app, cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.o.Limit, "limit", 0, "maximum number of matching messages; 0 means all")
	addAcceptLoss(cmd, &f.o.AcceptLoss)
	addOtherTopics(cmd, &f.o.OtherTopics)
	a.addFilterFlags(cmd, &f.filters, &f.o.Filter)
}

// scan passes the peek options to the callback run, which reads the queue's messages.
// It shows the progress meanwhile.
func (a *app) scan(ctx context.Context, queue string, f *scanFlags, run func(context.Context, ops.PeekOptions) error) (err error) {
	if f.o.Limit < 0 {
		return usagef("--limit %d is negative: use a positive number, or 0 for all messages", f.o.Limit)
	}
	p := a.newProgress(queue, f.o.Limit)
	f.o.Progress = p.update
	err = run(ctx, f.o)
	p.end()
	a.warnEvalErrors(f.filters.EvalErrors())
	return a.checkUnmatched(&f.filters, err)
}

// errorText returns the error's message, or "" for nil.
func errorText(err error) string {
	if err == nil {
		return ""
	}
	return err.Error()
}
