package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/rabbitmq/rmqtransfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// unackedClause returns a clause about the unacked messages that a purge cannot reach, or "".
func unackedClause(p ops.PurgeResult) string {
	if p.Kept == 0 {
		return ""
	}
	return fmt.Sprintf("; %s that another client has not acked %s", ops.MessageCount(p.Kept),
		plural.Of(p.Kept, "stays", "stay"))
}

// purgeWording holds the phrases for a purge's prompt and result. They vary because Kafka cannot delete single records,
// so a purge there marks them as done.
type purgeWording struct{ question, action, done string }

var (
	deleteWording   = purgeWording{"Permanently delete %s from queue %q (%s)%s?", "delete %s", "deleted"}
	markDoneWording = purgeWording{"Mark %s in queue %q (%s) as done%s?", "mark %s as done", "marked as done"}
)

func (a *app) purgeCommand(kind failedQueueKind) *cobra.Command {
	var skipsPrompt bool
	var exportPath string
	var filters ops.Filters
	var o ops.PurgeOptions
	cmd := &cobra.Command{
		Use: "purge NAME|MANIFEST", Short: "Delete messages in the " + kind.noun,
		Long: "Purge permanently deletes the topic's ready messages from the " + kind.noun + `.
It scans the queue, shows the count and asks for confirmation, unless you pass --yes. It deletes
only the messages that were there at the start: later arrivals stay. So do unacked messages, and
messages from other topics that share the queue.

With a filter, it deletes only the matching messages. Scans have the same safety check as inspect.
The prompt needs an extra scan to count the messages. If that scan is refused as unsafe, pass --yes.
The exit code is 1 if the broker did not deliver some messages, or dropped some.

With --exported, it deletes only the messages that are in that file, as export wrote it. Use it to
delete what you have backed up, and nothing that has arrived since.

On NATS and Redis, purge also deletes unacked messages. On Kafka, it only marks records as done.`,
		Example: fmt.Sprintf("  redeliver %[1]s purge orders.json\n"+
			"  redeliver %[1]s purge orders --vhost shop --group 3f9a1c07be52", kind.use),
		Args: manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			var exportedMessages ops.ExportFingerprints
			if cmd.Flags().Changed("exported") {
				exportedMessages, err = ops.Await(cmd.Context(), func() (ops.ExportFingerprints, error) {
					return readPath(exportPath, ops.ReadExported) // a named pipe blocks until it has a writer
				})
				if err != nil {
					return fmt.Errorf("--exported %q: %w; nothing was deleted; pass a file that export wrote", exportPath, err)
				}
			}
			log, err := openActionLog(cmd)
			if err != nil {
				return err
			}
			m, q, topic, err := a.openToChange(cmd.Context(), kind, args[0], false)
			if err != nil {
				return err
			}
			words := deleteWording
			if broker, err := brokers.All.Find(m.Broker); err == nil && broker.MarksDone {
				words = markDoneWording
			}
			o.Counted = len(filters.Keys) > 0 // a key names a message that an earlier scan has shown
			if matches := o.Filter; exportedMessages != nil {
				o.Filter = func(msg *ops.Message) bool { return (matches == nil || matches(msg)) && exportedMessages.Take(msg) }
				// The export has already fixed the set of messages, so no later arrival needs to be told apart.
				o.Counted = true
			}
			bar := a.newProgress(q.Name, 0)
			scannedCount := 0
			o.Progress = func(r transfer.Report) {
				if r.Scanned() < scannedCount { // the second scan has begun
					bar.end()
					bar = a.newProgress(q.Name, 0)
				}
				scannedCount = r.Scanned()
				bar.update(r)
			}
			var evalErrors ops.EvalErrorsView // from the scan before the prompt
			if !skipsPrompt {
				o.Confirm = func(p ops.PurgeResult) error {
					bar.end()
					defer func() { bar = a.newProgress(q.Name, 0) }()
					evalErrors = filters.EvalErrors()
					a.warnEvalErrors(evalErrors)
					if p.Missed+p.Lost > 0 || p.IsIncomplete() {
						fmt.Fprint(a.err, a.notes(p.Notes))
					}
					owner := fmt.Sprintf("%s of topic %q", kind.noun, m.Topic)
					if m.Discovery != nil && m.Discovery.WholeQueue {
						owner = "the messages of every topic that uses it,"
					}
					location := owner + " " + sanitize(brokers.All.Location(m))
					return a.confirmPurge(cmd.Context(), words, p, o.Filter != nil, q.Name, location)
				}
			}
			request := requestOf(cmd).WithQueue(m, q.Name).WithFilters(&filters)
			result, err := log.Topic(topic, request).Purge(cmd.Context(), kind.role, o)
			bar.end()
			if err != nil {
				a.warnLoss(result.Lost)
				needsNoScan := errors.Is(err, rmqtransfer.ErrUnchecked) || o.OtherTopics && errors.Is(err, rmqtopology.ErrMayLose)
				if needsNoScan && o.Filter == nil && !skipsPrompt {
					return fmt.Errorf("%w; or pass --yes to delete the messages without a prompt", err)
				}
				if result.Messages > 0 {
					return fmt.Errorf("%w; %s %s; run the command again to resume", err, ops.MessageCount(result.Messages), words.done)
				}
				return err
			}
			if evalErrors.Failed == 0 {
				evalErrors = filters.EvalErrors()
				a.warnEvalErrors(evalErrors)
			}
			notes := slices.Concat(ops.OthersNote(result.Others), result.Notes, exportedMessages.Note())
			if a.json() {
				err = a.printJSON(ops.PurgeView{
					VHost: m.VHost, Topic: m.Topic, Queue: q.Name, Purged: result.Messages, Unacked: result.Unacked,
					Missed: result.Missed, Unknown: result.Unknown,
					Lost: result.Lost, Notes: notes, EvalErrorsView: evalErrors,
				})
			} else {
				a.printf("queue %s: %s %s%s\n%s",
					sanitize(q.Name), ops.MessageCount(result.Messages), words.done, unackedClause(result), a.notes(notes))
			}
			return cmp.Or(a.checkUnmatched(&filters, err),
				findingsIf(result.Missed+result.Lost+evalErrors.Failed > 0 || result.IsIncomplete()))
		},
	}
	cmd.Flags().BoolVarP(&skipsPrompt, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().StringVar(&exportPath, "exported", "", "delete only the messages in the export `FILE`")
	addAcceptLoss(cmd, &o.AcceptLoss)
	addOtherTopics(cmd, &o.OtherTopics)
	addActionLogFlag(cmd)
	a.addFilterFlags(cmd, &filters, &o.Filter)
	groupFlags(cmd, "Common flags", "exported", "yes", "action-log")
	return cmd
}

// warnLoss reports the messages that were lost by a command that prints no result.
func (a *app) warnLoss(lost int) {
	if lost > 0 {
		a.logf("%s %s lost.", ops.MessageCount(lost), plural.Of(lost, "was", "were"))
	}
}

func (a *app) confirmPurge(
	ctx context.Context, words purgeWording, p ops.PurgeResult, isFiltered bool, queue, location string,
) error {
	amount := ops.MessageCount(p.Messages)
	if isFiltered {
		amount = ops.FormatCount(p.Messages) + " matching " + plural.Of(p.Messages, "message", "messages")
	}
	action := fmt.Sprintf(words.action, plural.Of(p.Messages, "it", "them"))
	ok, err := a.confirm(ctx, fmt.Sprintf(words.question, amount, queue, location, unackedClause(p)),
		fmt.Sprintf("queue %q has %s; pass --yes to %s%s", queue, amount, action, unackedClause(p)))
	if err == nil && !ok {
		a.logf("Nothing was %s.", words.done)
		return errFindings
	}
	return err
}
