package command

import (
	"context"
	"fmt"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// held is how many messages a queue has that is to be purged, as exactly as its broker says.
func held(p ops.Purged) string {
	if p.Approximate {
		return "about " + ops.MessageCount(p.Messages)
	}
	return ops.MessageCount(p.Messages)
}

// unackedStay is a clause about the messages that a purge cannot reach, or "".
func unackedStay(p ops.Purged) string {
	if p.Kept == 0 {
		return ""
	}
	return fmt.Sprintf("; %s that another client has not acked %s", ops.MessageCount(p.Kept), ops.Plural(p.Kept, "stays", "stay"))
}

// purgeWords say what a purge does to messages.
type purgeWords struct{ question, action, done string }

var (
	deletes   = purgeWords{"Permanently delete %s from queue %q (%s)%s?", "delete %s", "deleted"}
	marksDone = purgeWords{"Mark %s in queue %q (%s) as done%s?", "mark %s as done", "marked as done"}
)

func (a *app) purgeCommand(s failedQueue) *cobra.Command {
	var yes bool
	var exported string
	var filters ops.Filters
	var o ops.PurgeOptions
	cmd := &cobra.Command{
		Use: "purge NAME|MANIFEST", Short: "Delete messages in the " + s.noun,
		Long: "Purge permanently deletes the topic's ready messages from the " + s.noun + `.
It scans the queue, shows the count and asks for confirmation, unless you pass --yes. It then
deletes only the messages that it counted: later arrivals stay. So do unacked messages, and messages
from other topics that share the queue.

With a filter, it deletes only the matching messages. Scans have the same safety check as inspect.
A purge with a prompt scans too, so it needs --yes if that check refuses. The exit code is 1 if the
broker did not deliver some messages, or dropped some.

With --exported, it deletes only the messages that are in that file, as export wrote it. Use it to
delete what you have backed up, and nothing that has arrived since.

With --yes, it keeps the messages that it cannot tell from later arrivals, and exits with 2. That
can happen on Amazon SQS, and on RabbitMQ with priorities or another consumer. --accept-loss
deletes them.

With --yes, --other-topics and no filter, it purges the whole queue in one operation. On Amazon SQS,
that also deletes in-flight messages, and is allowed once every 60 seconds. With --action-log, it
deletes the messages one by one instead, to record their ids.

On NATS and Redis, purge also deletes unacked messages.

Kafka cannot delete single records. There, purge marks them as done in the queue's group, so no
command finds them again. Other clients can read them until the Kafka topic's retention deletes
them. Purge refuses to run while HandleDead is running, and has the limit on gaps that replay has.

` + filterHelp,
		Example: fmt.Sprintf("  redeliver %[1]s purge orders.json\n  redeliver %[1]s purge orders --vhost shop --group 3f9a1c07be52", s.use),
		Args:    manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			if empty := emptyFilters(cmd); len(empty) > 0 {
				return usagef("--%s is empty, so every message would be deleted: give it a value, or remove it", empty[0])
			}
			var inFile ops.Exported
			if cmd.Flags().Changed("exported") {
				var err error
				if inFile, err = readExported(cmd.Context(), exported); err != nil {
					return err
				}
			}
			log, err := openActionLog(cmd)
			if err != nil {
				return err
			}
			m, q, topic, err := a.openToChange(cmd.Context(), s, args[0], false)
			if err != nil {
				return err
			}
			words := deletes
			if broker, err := brokers.All.Find(m.Broker); err == nil && broker.MarksDone {
				words = marksDone
			}
			ctx, end := context.WithCancelCause(cmd.Context())
			defer end(nil)
			if o.Filter, err = filters.Filter(ctx, end); err != nil {
				return err
			}
			if matches := o.Filter; inFile != nil {
				o.Filter = func(msg *ops.Message) bool { return (matches == nil || matches(msg)) && inFile.Take(msg) }
				o.Counted = true
			}
			bar := a.newProgress(q.Name, 0)
			o.Progress = func(r transfer.Report) { bar.tell(r) }
			var counted ops.MisfitView // by the scan before the prompt
			if !yes {
				o.Confirm = func(p ops.Purged) error {
					bar.end()
					defer func() { bar = a.newProgress(q.Name, 0) }()
					counted = filters.Misfits()
					a.sayMisfits(counted)
					if p.Missed+p.Lost > 0 {
						fmt.Fprint(a.err, a.notes(p.Notes))
					}
					owner := fmt.Sprintf("%s of topic %q", s.noun, m.Topic)
					if m.Discovery != nil && m.Discovery.WholeQueue {
						owner = "the messages of every topic that uses it,"
					}
					where := owner + " " + shown(brokers.All.Location(m))
					return a.confirmPurge(ctx, words, p, o.Filter != nil, q.Name, where)
				}
			}
			purged, err := log.Topic(topic, requestOf(cmd).On(m, q.Name)).Purge(ctx, s.role, o)
			bar.end()
			if err != nil {
				a.sayLoss(purged.Lost)
				if purged.Messages > 0 {
					return fmt.Errorf("%w; %s %s; run the command again to resume", err, held(purged), words.done)
				}
				return err
			}
			if counted.Failed == 0 {
				counted = filters.Misfits()
				a.sayMisfits(counted)
			}
			a.sayUnmatched(&filters)
			notes := slices.Concat(ops.OthersNote(purged.Others), purged.Notes, inFile.Note())
			if a.json() {
				err = a.printJSON(ops.PurgeView{
					VHost: m.VHost, Topic: m.Topic, Queue: q.Name, Purged: purged.Messages, Unacked: purged.Unacked, Missed: purged.Missed,
					Lost: purged.Lost, Notes: notes, MisfitView: counted,
				})
			} else {
				a.printf("queue %s: %s %s%s\n%s", shown(q.Name), held(purged), words.done, unackedStay(purged), a.notes(notes))
			}
			if err == nil && purged.Missed+purged.Lost+counted.Failed > 0 {
				return errFindings
			}
			return err
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	cmd.Flags().StringVar(&exported, "exported", "", "delete only the messages in the export `FILE`")
	addAcceptLoss(cmd, &o.AcceptLoss)
	addOtherTopics(cmd, &o.OtherTopics)
	addActionLog(cmd)
	addFilters(cmd, &filters)
	return a.connects(cmd)
}

func readExported(ctx context.Context, name string) (ops.Exported, error) {
	file, err := ops.Await(ctx, func() (*os.File, error) { return os.Open(name) }) // a named pipe waits for its writer
	if err != nil {
		return nil, fmt.Errorf("--exported: %w; pass a file that export wrote", err)
	}
	defer file.Close()
	inFile, err := ops.ReadExported(interruptible{ctx, file})
	if err != nil {
		return nil, fmt.Errorf("--exported %q: %w; nothing was deleted", name, err)
	}
	return inFile, nil
}

// emptyFilters lists the filters that were passed without a value, as by an unset variable in --reason "$REASON".
func emptyFilters(cmd *cobra.Command) (names []string) {
	for _, name := range []string{"reason", "where", "older-than", "newer-than"} {
		if f := cmd.Flag(name); f.Changed && f.Value.String() == "" {
			names = append(names, name)
		}
	}
	return names
}

// sayLoss reports the messages that were lost by a command that prints no result.
func (a *app) sayLoss(lost int) {
	if lost > 0 {
		a.say("%s %s lost.", ops.MessageCount(lost), ops.Plural(lost, "was", "were"))
	}
}

func (a *app) confirmPurge(
	ctx context.Context, words purgeWords, p ops.Purged, filtered bool, queue, where string,
) error {
	what := held(p)
	if filtered {
		what = ops.Count(p.Messages) + " matching " + ops.Plural(p.Messages, "message", "messages")
	}
	action := fmt.Sprintf(words.action, ops.Plural(p.Messages, "it", "them"))
	ok, err := a.confirm(ctx, fmt.Sprintf(words.question, what, queue, where, unackedStay(p)),
		fmt.Sprintf("queue %q has %s; pass --yes to %s%s", queue, what, action, unackedStay(p)))
	if err == nil && !ok {
		a.say("Nothing was %s.", words.done)
		return errFindings
	}
	return err
}
