package command

import (
	"fmt"

	"github.com/spf13/cobra"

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
