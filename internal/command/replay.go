package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops/opsbrokers"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// moveFlags holds the flags that replay and move share.
type moveFlags struct {
	filters ops.Filters
	o       ops.MoveOptions
	// skipsPrompt is --yes of a replay with --all-topics.
	skipsPrompt bool
	// narrow, if set, may change the options before the move.
	narrow func(context.Context, ops.Topic) error
	// isPreviewIncomplete says that narrow may have missed messages.
	isPreviewIncomplete bool
}

func (f *moveFlags) add(a *app, cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.o.Limit, "limit", 0, "maximum number of messages; 0 means all that are in the queue at the start")
	cmd.Flags().Float64Var(&f.o.Rate, "rate", 0, "maximum messages per second; 0 means no limit")
	cmd.Flags().BoolVar(&f.o.DryRun, "dry-run", false, "count the matching messages without moving them")
	cmd.Flags().StringVar(&f.o.Exchange, "to-exchange", "", "publish to this exchange with each message's original routing key, or with "+
		"--routing-key; a message with no known key stays in the queue")
	cmd.Flags().StringVar(&f.o.RoutingKey, "routing-key", "", "routing key for --to-exchange; on NATS, the subject to publish to")
	addAcceptLoss(cmd, &f.o.AcceptLoss)
	addOtherTopics(cmd, &f.o.OtherTopics)
	addActionLogFlag(cmd)
	a.addFilterFlags(cmd, &f.filters, &f.o.Filter)
}

const moveHelp = `A message is removed only after the broker has confirmed its copy. The command is safe to interrupt;
run it again to resume. Without --accept-loss, it refuses to start if it could lose a message.

Exit codes:

    0  All matching messages were moved.
    1  Some were not moved, are unconfirmed or were lost, or --where failed on some.
    2  The command stopped before it had scanned all messages.`

const moveDetails = `The first Ctrl-C stops the command gracefully, and the second stops it immediately. Messages in
flight may be duplicated, and are reported as unconfirmed. After kill -9 there is no report, and the
duplicates are at most one prefetch: 256 messages, or 10 on Amazon SQS.

These messages stay in the queue:

  - Messages that cannot be moved. They are counted.
  - Messages from other topics that share the queue, unless you pass --other-topics.
  - Messages that another client has not acked. They are counted if the management API is available.

With --dry-run or a filter, messages are scanned and requeued as with inspect. The same safety check
applies, and notes below the result report side effects. A refusal lists every risk. Each broker's
guide says which risks the command checks.

With --accept-loss, the command still stops when the target is full: on RabbitMQ at its maximum
number of messages, and on NATS before it would delete an unacked one. It reports the messages that
the broker dropped as lost.

Only RabbitMQ supports --to-exchange and --keep-count. On NATS and Redis, --to names a stream. On
Kafka, it names a Kafka topic.`

const replayDetails = `For a sequenced topic, replay publishes to the exchange that routes to the shards.
It does not reset the retry counters of MassTransit, NServiceBus and Celery.

On NATS and Redis, the stream's other groups receive the messages too. Their redeliver consumers
skip each message that failed in this topic, unless you pass --all-groups or --to.`

func (a *app) replayCommand(kind failedQueueKind) *cobra.Command {
	f := moveFlags{o: ops.MoveOptions{Replay: true}}
	cmd := &cobra.Command{
		Use: "replay NAME|MANIFEST", Short: "Move messages from the " + kind.noun + " back to their topic",
		Long: `Replay moves messages back to the topic's work queue. It resets each message's retry count and age,
unless you pass --keep-count.
` + allTopicsReplayHelp + "\n\n" + moveHelp,
		Example: fmt.Sprintf("  redeliver %[1]s replay orders.json --dry-run\n  redeliver %[1]s replay orders.json --limit 10\n"+
			"  redeliver %[1]s replay orders.json --patch '{\"currency\":\"EUR\"}' --dry-run\n"+
			"  redeliver %[1]s replay orders.json --reason delivery_limit --rate 50\n"+
			"  redeliver %[1]s replay --all-topics manifests/ --newer-than 2h --rate 50\n"+
			"  redeliver %[1]s replay orders.json --where 'body.region == \"eu\"' --to orders-canary", kind.use),
		Args: manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if f.o.Patch, err = readPatch(cmd); err != nil {
				return err
			}
			return a.move(cmd, kind, &f, args[0], "replayed")
		},
	}
	cmd.Flags().String("patch", "", "edit each body with this `JSON` merge patch")
	cmd.Flags().String("patch-file", "", "edit each body with the JSON merge patch in this `FILE`")
	cmd.Flags().BoolVar(&f.o.KeepCount, "keep-count", false, "keep each message's retry count and age")
	cmd.Flags().BoolVar(&f.o.AllGroups, "all-groups", false,
		"on NATS and Redis, let every group of the stream handle the messages")
	cmd.Flags().StringVar(&f.o.Queue, "to", "", "move messages to this queue instead of the work queue")
	cmd.Flags().BoolVarP(&f.skipsPrompt, "yes", "y", false, "skip the confirmation prompt of --all-topics")
	f.add(a, cmd)
	addAllTopics(cmd, func(args []string) error { return a.replayAllTopics(cmd, kind, args, &f) })

	addDetails(cmd, replayDetails+"\n\n"+patchHelp+"\n\n"+moveDetails)
	groupFlags(cmd, "Common flags", "dry-run", "limit", "rate", "all-topics", "yes")
	groupFlags(cmd, "Flags for the copies",
		"patch", "patch-file", "keep-count", "to", "to-exchange", "routing-key", "all-groups")
	return cmd
}

func (a *app) moveCommand(kind failedQueueKind) *cobra.Command {
	var f moveFlags
	cmd := &cobra.Command{
		Use: "move NAME|MANIFEST", Short: "Move messages from the " + kind.noun + " to another queue or exchange",
		Long: "Move sends messages to another queue (--to) or to an exchange (--to-exchange). It keeps their\n" +
			"headers, except those that the broker added for the previous delivery. The x-death header is\n" +
			"renamed to " + topology.HeaderMovedDeath + ", which inspect, filters and replay read.\n\n" + moveHelp,
		Example: fmt.Sprintf("  redeliver %[1]s move orders.json --to orders-review --older-than 7d", kind.use),
		Args:    manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.o.Queue == "" && f.o.Exchange == "" {
				return usagef("no target is set: pass --to QUEUE or --to-exchange EXCHANGE")
			}
			return a.move(cmd, kind, &f, args[0], "moved")
		},
	}
	cmd.Flags().StringVar(&f.o.Queue, "to", "", "target queue")
	f.add(a, cmd)

	addDetails(cmd, moveDetails)
	groupFlags(cmd, "Common flags", "to", "to-exchange", "routing-key", "dry-run", "limit", "rate")
	return cmd
}

func (a *app) move(cmd *cobra.Command, kind failedQueueKind, f *moveFlags, manifest, pastVerb string) error {
	switch o := f.o; {
	case o.Limit < 0, o.Rate < 0:
		return usagef("--limit and --rate must not be negative: use 0 for no limit")
	case o.Queue != "" && o.Exchange != "":
		return usagef("--to and --to-exchange cannot be combined: pass only one")
	}
	log, err := openActionLog(cmd)
	if err != nil {
		return err
	}
	m, q, topic, err := a.openToChange(cmd.Context(), kind, manifest, f.o.DryRun)
	if f.o.RoutingKey != "" && f.o.Exchange == "" && m.Topic != "" && !opsbrokers.KindOf(m.Broker).RoutesByKey {
		return usagef("--routing-key needs --to-exchange: to move messages to a queue, use --to")
	}
	if err != nil {
		return err
	}
	if f.o.Queue == q.Name {
		return usagef("--to %q is the source queue: choose another queue", q.Name)
	}
	if f.narrow != nil {
		if err := f.narrow(cmd.Context(), topic); err != nil {
			return err
		}
	}
	p := a.newProgress(q.Name, f.o.Limit)
	f.o.Progress = p.update
	var patchPreview *ops.PatchView
	if f.o.Patch != nil && f.o.DryRun {
		patchPreview = &ops.PatchView{}
		f.o.Patched = patchPreview.Add
	}
	request := requestOf(cmd).WithQueue(m, q.Name).WithFilters(&f.filters)
	result, err := log.Topic(topic, request).Move(cmd.Context(), kind.role, f.o)
	p.end()
	err = withSuggestedCommand(err, cmd, manifest)
	for i := range result.Failures {
		result.Failures[i].Err = withSuggestedCommand(result.Failures[i].Err, cmd, manifest)
	}
	if usage := (*ops.InvalidError)(nil); errors.As(err, &usage) {
		return err
	}
	// A move that was refused before it began has no message counts to print, so return only the error.
	if hasCounts := result.Found > 0 || result.Left >= 0; err != nil && !hasCounts {
		return fmt.Errorf("queue %q: %w", q.Name, err)
	}
	a.warnEvalErrors(f.filters.EvalErrors())
	err = a.checkUnmatched(&f.filters, err)
	if f.o.DryRun {
		pastVerb = "would be " + pastVerb
	}
	view := ops.NewMoveView(m, q.Name, f.o, result, f.filters.EvalErrors(), err)
	view.Patch = patchPreview
	err = a.printMove(view, result, pastVerb, f.o.AcceptLoss, err)
	a.noteRestOfLimit(f.o, result.Moved+result.Doubtful, err != nil)
	return cmp.Or(err, findingsIf(f.isPreviewIncomplete))
}

// printMove prints the result of a move, and returns the command's error. pastVerb is a word such as "replayed".
// moveErr is the error that ended the move early, if any.
func (a *app) printMove(v ops.MoveView, r ops.MoveResult, pastVerb string, acceptLoss bool, moveErr error) error {
	if a.json() {
		if err := a.printJSON(v); err != nil {
			return err
		}
	} else {
		if v.Patch != nil {
			a.printPatch(v.Patch)
		}
		a.printf("queue %s: %s\n", sanitize(v.Queue), moveSummary(r, pastVerb))
		for _, f := range r.Failures {
			kind, stay := "not moved:", plural.Of(f.Count, "stays", "stay")
			if f.Unknown {
				kind, stay = "unconfirmed:", stay+" and may also have been copied"
			}
			if f.MessageID != "" {
				stay += fmt.Sprintf(", the first with id %q", f.MessageID)
			}
			a.printf("  %s %s %s: %s\n", a.styled(red, kind), ops.MessageCount(f.Count), stay, sanitize(f.Err.Error()))
		}
		a.printf("%s", a.notes(r.AllNotes()))
	}
	if r.MissedAdvice != "" {
		a.logf("queue %s: %s", sanitize(v.Queue), r.MissedAdvice)
	}
	switch {
	case errors.Is(moveErr, ErrInterrupted) && r.Lost > 0:
		return fmt.Errorf("queue %q: %w; run the command again to resume", v.Queue, moveErr)
	case errors.Is(moveErr, ErrInterrupted) && acceptLoss:
		return fmt.Errorf("queue %q: %w; requeued messages may have been dropped (--accept-loss); "+
			"run the command again to resume", v.Queue, moveErr)
	case errors.Is(moveErr, ErrInterrupted):
		return fmt.Errorf("queue %q: %w; no messages were lost; run the command again to resume", v.Queue, moveErr)
	case moveErr != nil:
		return fmt.Errorf("queue %q: %w", v.Queue, moveErr)
	case r.Failed > 0, r.Doubtful > 0, r.Lost > 0, r.MissedAdvice != "", v.EvalErrorsView.Failed > 0, r.IsIncomplete():
		return errFindings
	}
	return nil
}

// moveSummary formats the message counts of a move on one line.
func moveSummary(r ops.MoveResult, pastVerb string) string {
	text := fmt.Sprintf("%s found, %s %s", ops.FormatCount(r.Found), ops.FormatCount(r.Moved), pastVerb)
	for _, part := range []struct {
		n     int
		label string
	}{
		{r.Skipped - r.Others, "skipped by the filter"},
		{r.Undecided, "undecided"},
		{r.Unaccounted, "in no instance"},
		{r.Others, "from other topics"},
		{r.Failed, "failed and " + plural.Of(r.Failed, "stays", "stay")},
		{r.Doubtful, "unconfirmed (possibly duplicated)"},
		{r.Lost, "lost"},
	} {
		if part.n > 0 {
			text += fmt.Sprintf(", %s %s", ops.FormatCount(part.n), part.label)
		}
	}
	if r.Left >= 0 {
		text += fmt.Sprintf(", %s left", ops.FormatCount(r.Left))
	}
	if r.Unacked != nil && *r.Unacked > 0 {
		text += fmt.Sprintf("; %s more %s unacked by another client and not scanned", ops.FormatCount(*r.Unacked),
			plural.Of(*r.Unacked, "was", "were"))
	}
	return text
}
