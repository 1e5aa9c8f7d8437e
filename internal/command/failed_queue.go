package command

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/brokers"
)

// failedQueueKind describes one of the two kinds of queue for failed messages, with the texts of its subcommand. A
// dead-letter queue holds the messages whose handling failed, and a parked queue holds unreadable messages.
type failedQueueKind struct {
	use, noun, short string
	role             topology.Role
}

var (
	deadLetterKind = failedQueueKind{
		"dlq", "dead-letter queue", "Summarize, inspect, replay, export and purge dead-letter queues",
		topology.RoleDeadLetter,
	}
	parkedKind = failedQueueKind{
		"parked", "parked queue", "Summarize, inspect, replay, export and purge parked queues", topology.RoleParked,
	}
)

const failedQueueHelp = `The name of a dead-letter or parked queue selects all of its messages, even if topics share it, and
replay returns each message to the queue that it failed in. The name of a topic, a work queue or a
hold queue selects that topic's messages. If its dead-letter or parked queue was found by name and
not by a route, you must name that queue to change it.

Replay, move, purge and import take a name only with a flag that selects its broker or vhost, as a
URL or ARN, or after you confirm it on a terminal. Otherwise the argument is a manifest file.`

func (a *app) failedQueueCommand(kind failedQueueKind) *cobra.Command {
	cmd := &cobra.Command{
		Use: kind.use, Short: kind.short,
		Long: kind.short + ".\n\n" + namesHelp + "\n\n" + failedQueueHelp,
		Example: fmt.Sprintf("  redeliver %[1]s list --vhost shop\n  redeliver %[1]s inspect orders-%[1]s --vhost shop\n"+
			"  redeliver %[1]s replay orders.json --dry-run", kind.use),
		Args: noArguments, SuggestionsMinimumDistance: 2,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.SetFlagErrorFunc(func(failedCmd *cobra.Command, err error) error {
		// A mistyped subcommand makes its flags unknown too. Report the subcommand and not the flag.
		if failedCmd == cmd && failedCmd.Flags().NArg() > 0 {
			return noArguments(failedCmd, failedCmd.Flags().Args())
		}
		return flagError(err)
	})
	cmd.AddCommand(a.listCommand(kind), a.inspectCommand(kind), a.replayCommand(kind), a.moveCommand(kind),
		a.purgeCommand(kind))
	cmd.AddCommand(a.summaryCommand(kind), a.exportCommand(kind), a.importMessagesCommand(kind))
	for _, child := range cmd.Commands() {
		a.addDiscoveryFlags(child)
	}
	return cmd
}

// open opens the topic that a manifest file or a name selects. It also returns the manifest, and the dead-letter or
// parked queue.
func (a *app) open(
	ctx context.Context, kind failedQueueKind, name string,
) (topology.Manifest, topology.ManifestQueue, ops.Topic, error) {
	m, err := a.failedQueueManifest(ctx, kind, name)
	if err != nil {
		return m, topology.ManifestQueue{}, nil, err
	}
	q, err := ops.FailedQueue(m, kind.role)
	if err != nil {
		return m, q, nil, err
	}
	topic, err := a.brokers.Open(ctx, m)
	return m, q, topic, err
}

// openToChange is [app.open] for a command that changes messages. If name is not a file, it first checks that the user
// means a queue or topic; see [app.confirmName]. A dry run skips that check.
func (a *app) openToChange(
	ctx context.Context, kind failedQueueKind, name string, dryRun bool,
) (topology.Manifest, topology.ManifestQueue, ops.Topic, error) {
	if !dryRun {
		if err := a.confirmName(ctx, name); err != nil {
			return topology.Manifest{}, topology.ManifestQueue{}, nil, err
		}
	}
	return a.open(ctx, kind, name)
}

// queueTitle names a queue with its location. It adds the topic, unless the command covers the whole queue: discovery
// does not see every topic that sends to it.
func (a *app) queueTitle(m topology.Manifest, queue string) string {
	title := "queue " + a.styled(bold, sanitize(queue))
	if isWholeQueue := m.Discovery != nil && m.Discovery.WholeQueue; m.Topic != queue && !isWholeQueue {
		title += " of topic " + sanitize(m.Topic)
	}
	return title + " " + sanitize(brokers.All.Location(m))
}

// noArguments refuses an unknown subcommand.
func noArguments(cmd *cobra.Command, args []string) error {
	if len(args) == 0 {
		return nil
	}
	if suggestions := cmd.SuggestionsFor(args[0]); len(suggestions) > 0 {
		return usagef("unknown command %q for %s: did you mean %s?", args[0], cmd.Name(), suggestions[0])
	}
	return usagef("unknown command %q for %s", args[0], cmd.Name())
}
