package command

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// failedQueue is one of the two queues that messages which failed are in.
type failedQueue struct {
	use, noun, short string
	role             topology.Role
}

var (
	deadLetters = failedQueue{"dlq", "dead-letter queue", "List, inspect, replay, move and purge dead-letter queues", topology.RoleDeadLetter}
	parked      = failedQueue{"parked", "parked queue", "List, inspect, replay, move and purge parked queues", topology.RoleParked}
)

func (a *app) failedQueueCommand(s failedQueue) *cobra.Command {
	cmd := &cobra.Command{
		Use: s.use, Short: s.short,
		Example: fmt.Sprintf("  redeliver %[1]s list manifests/*.json\n  redeliver %[1]s inspect orders.json\n  redeliver %[1]s replay orders.json --dry-run", s.use),
		Args: func(_ *cobra.Command, args []string) error {
			if len(args) > 0 {
				return usagef("unknown command %q for %s", args[0], s.use)
			}
			return nil
		},
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(a.listCommand(s), a.inspectCommand(s), a.replayCommand(s), a.moveCommand(s), a.purgeCommand(s))
	return cmd
}

// open is the topic of a manifest, and its queue that a command is about.
func (a *app) open(ctx context.Context, s failedQueue, name string) (topology.Manifest, topology.ManifestQueue, ops.Topic, error) {
	m, err := a.manifest(ctx, name)
	if err != nil {
		return m, topology.ManifestQueue{}, nil, err
	}
	q, err := ops.FailedQueue(m, s.role)
	if err != nil {
		return m, q, nil, err
	}
	topic, err := a.brokers.Open(ctx, m)
	return m, q, topic, err
}

func (a *app) listCommand(s failedQueue) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list MANIFEST...", Short: "List the " + s.noun + "s and their message counts",
		Long: "List shows the " + s.noun + " of each topic with its message, unacked and consumer counts,\n" +
			"and the age of its oldest message if the broker reports it. RabbitMQ's counts can be up to 10\n" +
			"seconds old. Amazon SQS counts are approximate.\n\n" +
			"An unknown value is shown as ?, with the reason on stderr, or in \"unseen\" in JSON.\n\n" +
			"The exit code is 1 if a queue is missing. Messages do not affect it; use redeliver status to get\n" +
			"exit code 1 for them.",
		Example: "  redeliver " + s.use + " list manifests/*.json",
		Args:    manifestArgs(1, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			manifests, err := a.manifests(cmd.Context(), args)
			if err != nil {
				return err
			}
			statuses, err := a.statuses(cmd.Context(), manifests)
			if err != nil {
				return err
			}
			rows := []ops.QueueRow{}
			var notes []string
			missing := false
			for _, v := range statuses {
				notes = append(notes, v.Notes...)
				for _, q := range v.Queues {
					if q.Role == s.role {
						rows = append(rows, ops.QueueRow{VHost: v.VHost, Topic: v.Topic, Queue: q, CountsDelayed: v.CountsDelayed})
						missing = missing || q.Missing
						if q.Migration != "" {
							a.say("%s", q.Migration)
						}
					}
				}
			}
			if err := a.printList(rows, notes); err != nil {
				return err
			}
			if missing {
				return errFindings
			}
			return nil
		},
	}
	return a.connects(cmd)
}

func (a *app) printList(rows []ops.QueueRow, notes []string) error {
	if a.json() {
		return a.printJSON(rows)
	}
	t := table{dense: true, head: []string{"VHOST", "TOPIC", "QUEUE", "MESSAGES", "UNACKED", "CONSUMERS", "OLDEST"}, right: map[int]bool{3: true, 4: true, 5: true}}
	for _, r := range rows {
		if r.Missing {
			t.add(cell{text: shown(r.VHost)}, cell{text: shown(r.Topic)}, cell{text: shown(r.Name)}, cell{"missing", bad})
			continue
		}
		held := cell{text: number(r.Messages)}
		if r.Messages != nil && *r.Messages > 0 {
			held.style = bad
		}
		consumers := cell{}
		if !r.CountsDelayed {
			consumers.text = number(r.Consumers)
		}
		t.add(cell{text: shown(r.VHost)}, cell{text: shown(r.Topic)}, cell{text: shown(r.Name)}, held, cell{text: number(r.Unacked)}, consumers, cell{text: age(r.Oldest)})
	}
	a.printf("%s%s", t.render(a), a.notes(notes))
	for _, r := range rows {
		if r.Unseen != "" {
			a.say("not checked: %s", shown(r.Unseen))
		}
	}
	return nil
}

// number writes a count, or that it is not known.
func number[T int | int64](n *T) string {
	if n == nil {
		return "?"
	}
	return ops.Count(*n)
}

// age is how old something is; empty where that is not known.
func age(since time.Time) string {
	if since.IsZero() {
		return ""
	}
	return about(max(0, time.Since(since)))
}

// held is how many messages a queue has that is to be purged, as exactly as its broker says.
func held(p ops.Purged) string {
	if p.Approximate {
		return "about " + ops.MessageCount(p.Messages)
	}
	return ops.MessageCount(p.Messages)
}

func (a *app) purgeCommand(s failedQueue) *cobra.Command {
	var yes bool
	var o ops.PurgeOptions
	cmd := &cobra.Command{
		Use: "purge MANIFEST", Short: "Delete all messages in the " + s.noun,
		Long: "Purge permanently deletes the topic's ready messages from the " + s.noun + ".\n" +
			"It shows the message count and asks for confirmation, unless you pass --yes. Unacked messages stay,\n" +
			"and so do messages from other topics that share the queue.\n\n" +
			"With --other-topics, it purges the whole queue in one operation. On Amazon SQS, that also deletes\n" +
			"in-flight messages, and is allowed once every 60 seconds.",
		Example: "  redeliver " + s.use + " purge orders.json",
		Args:    manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			m, q, topic, err := a.open(cmd.Context(), s, args[0])
			if err != nil {
				return err
			}
			stay := func(p ops.Purged) string {
				if p.Kept == 0 {
					return ""
				}
				return fmt.Sprintf("; %s that another client has not acked %s", ops.MessageCount(p.Kept), ops.Plural(p.Kept, "stays", "stay"))
			}
			if !yes {
				o.Confirm = func(p ops.Purged) error {
					ok, err := a.confirm(cmd.Context(), fmt.Sprintf("Permanently delete %s from queue %q (%s of topic %q %s)%s?", held(p), q.Name, s.noun, m.Topic, shown(brokers.All.Location(m)), stay(p)),
						fmt.Sprintf("queue %q has %s; pass --yes to delete %s%s", q.Name, held(p), ops.Plural(p.Messages, "it", "them"), stay(p)))
					if err == nil && !ok {
						a.say("Nothing was deleted.")
						return errFindings
					}
					return err
				}
			}
			purged, err := topic.Purge(cmd.Context(), s.role, o)
			if err != nil {
				return err
			}
			if a.json() {
				return a.printJSON(ops.PurgeView{VHost: m.VHost, Topic: m.Topic, Queue: q.Name, Purged: purged.Messages, Unacked: purged.Unacked})
			}
			a.printf("queue %s: %s deleted%s\n%s", shown(q.Name), held(purged), stay(purged), a.notes(ops.OthersNote(purged.Others)))
			return nil
		},
	}
	cmd.Flags().BoolVarP(&yes, "yes", "y", false, "skip the confirmation prompt")
	addOtherTopics(cmd, &o.OtherTopics)
	return a.connects(cmd)
}
