package command

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// moveFlags are those that replay and move have.
type moveFlags struct {
	filters ops.Filters
	o       ops.MoveOptions
}

func (f *moveFlags) add(cmd *cobra.Command) {
	cmd.Flags().IntVar(&f.o.Limit, "limit", 0, "how many messages at most; 0 is all that are there when it begins")
	cmd.Flags().Float64Var(&f.o.Rate, "rate", 0, "how many messages in a second at most; 0 is no limit")
	cmd.Flags().BoolVar(&f.o.DryRun, "dry-run", false, "look at the messages, move none, and say how many would be")
	cmd.Flags().StringVar(&f.o.Exchange, "to-exchange", "", "publish them to this exchange, with the routing key that each had unless --routing-key says another; one whose key is unknown stays")
	cmd.Flags().StringVar(&f.o.RoutingKey, "routing-key", "", "the routing key that goes with --to-exchange")
	addAcceptLoss(cmd, &f.o.AcceptLoss)
	addOtherTopics(cmd, &f.o.OtherTopics)
	addFilters(cmd, &f.filters)
}

const moveHelp = `A message leaves the queue when the broker has confirmed its copy and a queue has taken it, and not before: whatever is interrupted
when, nothing is lost, and the same command goes on where it ended. What was on its way may be there twice, and is counted as doubtful;
after kill -9 nobody counts it, and it is one prefetch at most: 256 messages, or 10 on Amazon SQS.
Messages of other topics that share the queue stay there too, unless --other-topics is given.
Messages that cannot be moved stay where they are and are counted. Messages that somebody has been handed are not looked at,
and are counted where the management API tells. The first Ctrl-C ends it in good order, a second one at once.

With --dry-run or a filter, messages are looked at and given back as inspect does: what the broker cannot promise of that is said below
the result, and where it could lose a message it is refused. Every run gives back what fails or is interrupted, so a quorum queue with a
low delivery limit is always refused without --accept-loss; where the management API cannot be asked, a plain run believes the manifest.
Refused too is a target queue that is being migrated, or whose length limit would drop messages. Where an exchange leads is not checked.

On Amazon SQS the replay of a whole dead-letter queue that no other queue uses is the service's own message-move task, which Ctrl-C
cancels; with a filter, a limit, a rate or --to, and from a parked queue, each message is sent and, when SQS has taken it, deleted. There are no exchanges, and
--keep-count is impossible: SQS counts receives, and what arrives is a new message.

Exit codes: 0 all that were wanted were moved, 1 some were not, or are doubtful, or --where could not be evaluated on some, 2 it ended
before it had looked at all.`

func (a *app) replayCommand(s failedQueue) *cobra.Command {
	f := moveFlags{o: ops.MoveOptions{Replay: true}}
	cmd := &cobra.Command{
		Use: "replay MANIFEST", Short: "Move the messages of the " + s.noun + " back to their topic",
		Long: "Replay moves messages back to the topic's queue (a sequenced topic's shards: to the exchange that spreads messages over them), as if they had\n" +
			"never been tried: what counts their retries and their age begins again, unless --keep-count is given.\n\n" + moveHelp + "\n\n" + filterHelp,
		Example: fmt.Sprintf("  redeliver %[1]s replay orders.json --dry-run\n  redeliver %[1]s replay orders.json --limit 10\n"+
			"  redeliver %[1]s replay orders.json --reason delivery_limit --rate 50\n  redeliver %[1]s replay orders.json --where 'body.region == \"eu\"' --to orders-canary", s.use),
		Args: manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error { return a.move(cmd, s, &f, args[0], "replayed") },
	}
	cmd.Flags().BoolVar(&f.o.KeepCount, "keep-count", false, "keep the count of retries and the age of each message")
	cmd.Flags().StringVar(&f.o.Queue, "to", "", "move them to this queue instead of the topic's own")
	f.add(cmd)
	return a.connects(cmd)
}

func (a *app) moveCommand(s failedQueue) *cobra.Command {
	var f moveFlags
	cmd := &cobra.Command{
		Use: "move MANIFEST", Short: "Move the messages of the " + s.noun + " to another queue or exchange",
		Long: "Move moves messages to the queue that --to names, or to an exchange. Their headers stay as they are, but for the broker's own of the old\n" +
			"delivery; x-death is kept as " + topology.HeaderMovedDeath + ", which inspect, filters and replay read.\n\n" + moveHelp + "\n\n" + filterHelp,
		Example: fmt.Sprintf("  redeliver %[1]s move orders.json --to orders-to-look-at --older-than 7d", s.use),
		Args:    manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if f.o.Queue == "" && f.o.Exchange == "" {
				return usagef("nothing says where to: give --to QUEUE or --to-exchange EXCHANGE")
			}
			return a.move(cmd, s, &f, args[0], "moved")
		},
	}
	cmd.Flags().StringVar(&f.o.Queue, "to", "", "the queue that they are moved to")
	f.add(cmd)
	return a.connects(cmd)
}

func (a *app) move(cmd *cobra.Command, s failedQueue, f *moveFlags, manifest, done string) error {
	switch o := f.o; {
	case o.Limit < 0, o.Rate < 0:
		return usagef("--limit and --rate are not negative; 0 is no limit")
	case o.Queue != "" && o.Exchange != "":
		return usagef("--to and --to-exchange say two targets: give one of them")
	case o.RoutingKey != "" && o.Exchange == "":
		return usagef("--routing-key goes with --to-exchange; a queue is named with --to")
	}
	m, q, topic, err := a.open(cmd.Context(), s, manifest)
	if err != nil {
		return err
	}
	ctx, end := context.WithCancelCause(cmd.Context())
	defer end(nil)
	if f.o.Filter, err = f.filters.Filter(ctx, end); err != nil {
		return err
	}
	if f.o.Queue == q.Name {
		return usagef("--to %q is the queue itself", q.Name)
	}
	p := a.newProgress(q.Name, f.o.Limit)
	f.o.Progress = p.tell
	moved, err := topic.Move(ctx, s.role, f.o)
	p.end()
	if usage := (*ops.InvalidError)(nil); errors.As(err, &usage) {
		return err
	}
	if counted := moved.Found > 0 || moved.Left >= 0; err != nil && !counted { // it was refused before there was anything to report
		return fmt.Errorf("queue %q: %w", q.Name, err)
	}
	a.sayMisfits(f.filters.Misfits())
	if f.o.DryRun {
		done = "would be " + done
	}
	return a.printMove(ops.NewMoveView(m, q.Name, f.o, moved, f.filters.Misfits(), err), moved, done, f.o.AcceptLoss, err)
}

// printMove prints what became of messages that were to be moved; failed is why the run ended early.
func (a *app) printMove(v ops.MoveView, r ops.Moved, done string, acceptLoss bool, failed error) error {
	if a.json() {
		if err := a.printJSON(v); err != nil {
			return err
		}
	} else {
		a.printf("queue %s: %s\n", shown(v.Queue), sumUp(r, done))
		for _, f := range r.Failures {
			kind, stay := "not moved:", ops.Plural(f.Count, "stays", "stay")
			if f.Unknown {
				kind, stay = "doubtful:", stay+" and may have been copied too"
			}
			a.printf("  %s %s %s, the first with id %q: %s\n", a.styled(bad, kind), ops.MessageCount(f.Count), stay, f.MessageID, shown(f.Err.Error()))
		}
		a.printf("%s", a.notes(r.Notes))
	}
	if r.Unseen != "" {
		a.say("queue %s: %s", shown(v.Queue), r.Unseen)
	}
	switch {
	case errors.Is(failed, ErrInterrupted) && acceptLoss:
		return fmt.Errorf("queue %q: %w; what was given back may have been dropped (--accept-loss), and the same command goes on with the rest", v.Queue, failed)
	case errors.Is(failed, ErrInterrupted):
		return fmt.Errorf("queue %q: %w; nothing is lost, and the same command goes on with the rest", v.Queue, failed)
	case failed != nil:
		return fmt.Errorf("queue %q: %w", v.Queue, failed)
	case r.Failed > 0, r.Doubtful > 0, r.Unseen != "", v.MisfitView.Failed > 0:
		return errFindings
	}
	return nil
}

// sumUp says what became of the messages.
func sumUp(r ops.Moved, done string) string {
	text := fmt.Sprintf("%s found, %s %s", ops.Count(r.Found), ops.Count(r.Moved), done)
	for _, part := range []struct {
		n    int
		what string
	}{{r.Skipped - r.Others, "not wanted by the filter"}, {r.Others, "of other topics"}, {r.Failed, "failed and " + ops.Plural(r.Failed, "stays", "stay")}, {r.Doubtful, "doubtful, which may be there twice"}} {
		if part.n > 0 {
			text += fmt.Sprintf(", %s %s", ops.Count(part.n), part.what)
		}
	}
	if r.Left >= 0 {
		text += fmt.Sprintf(", %s left", ops.Count(r.Left))
	}
	if r.Unacked != nil && *r.Unacked > 0 {
		text += fmt.Sprintf("; %s more that somebody had been handed %s not looked at", ops.Count(*r.Unacked), ops.Plural(*r.Unacked, "was", "were"))
	}
	return text
}
