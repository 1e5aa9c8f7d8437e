package command

import (
	"context"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/secret"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

var retriesKind = failedQueueKind{
	"retries", "waiting retries", "Summarize, inspect, run and dead-letter the retries that are waiting", ops.RoleWaiting,
}

const retriesHelp = `Retries are read from RabbitMQ's hold queues, from Kafka's hold topics and from Redis. Only the
consumers know the others, without bodies or headers. Pass the address of each consumer's probes, or
of each sidecar's --listen, with --replica. A name covers all of its addresses. Without the action
token, consumers only count their retries. The exit code is then 1. It is also 1 if an instance
does not answer, or if the broker has messages that no instance accounts for.`

const retryActionHelp = `This works on retries in a consumer, in RabbitMQ's hold queues and on Redis.
NATS and Amazon SQS allow only run. Kafka hold topics and the broker_delayed strategy allow neither.
A consumer needs its token, from --action-token-file or ` + ops.EnvActionToken + `. A move from a
hold queue has the safety checks of dlq replay.

Exit codes:

    0  All matching retries were handled.
    1  Some were not, are undecided, or could not be seen.
    2  The command stopped before it had scanned all retries.`

func (a *app) retriesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: retriesKind.use, Short: retriesKind.short, Long: retriesKind.short + ".\n\n" + retriesHelp,
		Example: "  redeliver retries summary orders.json --replica 10.0.0.7:9090 --replica 10.0.0.8:9090\n" +
			"  redeliver retries run orders.json --replica 10.0.0.7:9090 --reason database",
		Args: noArguments, SuggestionsMinimumDistance: 2,
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	summary, inspect := a.summaryCommand(retriesKind), a.inspectCommand(retriesKind)
	summary.Short, inspect.Short = "Group the waiting retries by why they failed", "Show the waiting retries"
	summary.Long = "Summary groups retries as dlq summary groups dead letters, and adds their attempts and due times.\n" +
		"It has the same flags.\n\n" + retriesHelp
	inspect.Long = "Inspect shows each retry's error, attempts and due time. It has the flags of dlq inspect.\n\n" +
		retriesHelp
	inspect.Example = "  redeliver retries inspect orders.json --replica 10.0.0.7:9090 --id order-17"
	cmd.AddCommand(summary, inspect, a.runRetriesCommand(), a.deadLetterRetriesCommand())
	for _, child := range cmd.Commands() {
		a.addDiscoveryFlags(child)
		a.addReplicaFlag(child)
		addActionTokenFlag(child)
		run := child.RunE
		child.RunE = func(cmd *cobra.Command, args []string) (err error) {
			if a.replicas, err = a.replicasWithToken(cmd); err != nil {
				return err
			}
			return run(cmd, args)
		}
		for name, usage := range map[string]string{
			"reason":     "only retries whose error contains this text",
			"older-than": "only retries that last failed more than this long ago, such as 30m",
			"newer-than": "only retries that last failed less than this long ago",
		} {
			child.Flag(name).Usage = usage
		}
		if f := child.Flag("other-topics"); f != nil {
			f.Hidden = true
		}
	}
	return cmd
}

func (a *app) runRetriesCommand() *cobra.Command {
	return a.retryAction(&cobra.Command{
		Use: "run NAME|MANIFEST", Short: "Retry waiting messages now",
		Long: "Run ends the wait of retries. Each keeps its retry count, so another failure uses up a retry.",
		Example: "  redeliver retries run orders.json --replica 10.0.0.7:9090 --dry-run\n" +
			"  redeliver retries run orders.json --group 3f9a1c07be52 --rate 50",
	}, &moveFlags{o: ops.MoveOptions{Replay: true}}, "retried")
}

func (a *app) deadLetterRetriesCommand() *cobra.Command {
	var skipsPrompt bool
	f := &moveFlags{o: ops.MoveOptions{DeadLetter: true}}
	cmd := a.retryAction(&cobra.Command{
		Use: "dead-letter NAME|MANIFEST", Short: "Dead-letter waiting messages now",
		Long: "Dead-letter moves retries to the dead-letter queue, without another attempt. Without a filter, it\n" +
			"shows the count and asks for confirmation, unless you pass --yes.",
		Example: "  redeliver retries dead-letter orders.json --replica 10.0.0.7:9090 --id order-17",
	}, f, "dead-lettered")
	cmd.Flags().BoolVarP(&skipsPrompt, "yes", "y", false, "skip the confirmation prompt")
	f.narrow = func(ctx context.Context, topic ops.Topic) error {
		if skipsPrompt || f.o.DryRun || f.o.Filter != nil {
			return nil
		}
		keys := ops.KeyCounts{}
		peek, err := topic.Peek(ctx, ops.RoleWaiting, ops.PeekOptions{
			Limit: f.o.Limit, AcceptLoss: f.o.AcceptLoss, Replicas: f.o.Replicas,
			Each: func(msg *ops.Message) error { keys[msg.Key()]++; return nil },
		})
		if f.o.Filter, f.o.Confirmed = keys.Take, keys.Size(); err != nil || len(keys) == 0 {
			return err
		}
		if f.isPreviewIncomplete = peek.IsIncomplete(); f.isPreviewIncomplete {
			fmt.Fprint(a.err, a.notes(peek.Notes))
		}
		count := ops.MessageCount(keys.Size())
		ok, err := a.confirm(ctx, fmt.Sprintf("Dead-letter %s without further retries?", count),
			fmt.Sprintf("this would dead-letter %s; select with a filter such as --id, or pass --yes", count))
		if err == nil && !ok {
			a.logf("Nothing was dead-lettered.")
			return errFindings
		}
		return err
	}
	return cmd
}

// retryAction completes a command that moves waiting retries.
func (a *app) retryAction(cmd *cobra.Command, f *moveFlags, pastVerb string) *cobra.Command {
	cmd.Long += "\n\n" + retriesHelp + "\n\n" + retryActionHelp
	cmd.Args = manifestArgs(1, 1)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		f.o.Replicas = a.replicas
		return a.move(cmd, retriesKind, f, args[0], pastVerb)
	}
	cmd.Flags().IntVar(&f.o.Limit, "limit", 0, "maximum number of messages; 0 means all that wait at the start")
	cmd.Flags().Float64Var(&f.o.Rate, "rate", 0, "maximum messages per second; 0 means no limit")
	cmd.Flags().BoolVar(&f.o.DryRun, "dry-run", false, "count the matching messages without changing them")
	addAcceptLoss(cmd, &f.o.AcceptLoss)
	addActionLogFlag(cmd)
	a.addFilterFlags(cmd, &f.filters, &f.o.Filter)
	return cmd
}

func (a *app) addReplicaFlag(cmd *cobra.Command) {
	cmd.Flags().StringArrayVar(&a.replicas.Addresses, "replica", nil,
		"`address` of a consumer's probes or of a sidecar; a name covers all its addresses; repeatable")
}

func addActionTokenFlag(cmd *cobra.Command) {
	cmd.Flags().String("action-token-file", "", "`file` with the instances' token (or set "+ops.EnvActionToken+")")
}

// replicasWithToken returns the replicas of --replica, with their token if there is one.
func (a *app) replicasWithToken(cmd *cobra.Command) (ops.Replicas, error) {
	token, err := actionToken(cmd)
	return ops.Replicas{Addresses: a.replicas.Addresses, Token: token}, err
}

// actionToken returns the source of the token from --action-token-file or the environment, or nil if there is none.
func actionToken(cmd *cobra.Command) (secret.Source, error) {
	var token secret.Source
	if file := cmd.Flag("action-token-file").Value.String(); file != "" {
		token = secret.File(file)
		if _, err := token(); err != nil {
			return nil, fmt.Errorf("--action-token-file: %w", err)
		}
	} else if text := os.Getenv(ops.EnvActionToken); text != "" {
		token = secret.Fixed(text)
	}
	return token, nil
}

// dueText formats a due time, which may be unknown.
func dueText(at *time.Time) string {
	switch {
	case at == nil:
		return ""
	case time.Until(*at) <= 0:
		return at.Format(time.RFC3339) + " (now)"
	}
	return at.Format(time.RFC3339) + " (in " + formatRoughDuration(time.Until(*at)) + ")"
}

func rangeText(lowest, highest int) string {
	if lowest == highest {
		return ops.FormatCount(lowest)
	}
	return ops.FormatCount(lowest) + " to " + ops.FormatCount(highest)
}
