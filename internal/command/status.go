package command

import (
	"context"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// defaultInterval is how often a watched status is read again. The broker's statistics are no younger than 5 s.
const defaultInterval = 2 * time.Second

func (a *app) statusCommand() *cobra.Command {
	var watch bool
	interval := defaultInterval
	cmd := &cobra.Command{
		Use: "status MANIFEST...", Short: "Show the queue depths, rates, consumers and problems of topics",
		Long: `Status shows each topic's work queue, hold queues, dead-letter queue and parked queue, with their
message counts, rates and consumers, and lists problems that need attention. For classic queues it
also shows the age of the oldest message, if that message has a timestamp.

With --watch, it refreshes until you press Ctrl-C. It redraws in place on a terminal, and otherwise
prints one update after another.

RabbitMQ's counts and rates can be up to 10 seconds old. Amazon SQS reports only approximate counts
of available, in-flight and delayed messages.

The exit code is 1 if something needs attention or could not be checked, and otherwise 0. Stopping
--watch exits with 0. An unfinished migration needs attention, and so do messages in a dead-letter
or parked queue. To count those messages with exit code 0, use redeliver dlq list.`,
		Example: `  redeliver status orders.json
  redeliver status --watch manifests/*.json`,
		Args: manifestArgs(1, 0),
		RunE: func(cmd *cobra.Command, args []string) error {
			if interval < 100*time.Millisecond {
				return usagef("--interval %s is too short: give 100ms or more", interval)
			}
			manifests, err := a.manifests(cmd.Context(), args)
			if err != nil {
				return err
			}
			if watch {
				return a.watch(cmd.Context(), manifests, interval)
			}
			views, err := a.statuses(cmd.Context(), manifests)
			if err != nil {
				return err
			}
			if err := a.printStatuses(views); err != nil {
				return err
			}
			for _, v := range views {
				if len(v.Needs) > 0 || len(v.Unseen) > 0 {
					return errFindings
				}
			}
			return nil
		},
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "refresh until interrupted")
	cmd.Flags().Var((*durationFlag)(&interval), "interval", "refresh interval for --watch")
	return a.connects(cmd)
}

// statuses are those of all topics.
func (a *app) statuses(ctx context.Context, manifests []topology.Manifest) ([]ops.Status, error) {
	out := make([]ops.Status, len(manifests))
	for i, m := range manifests {
		topic, err := a.brokers.Open(ctx, m)
		if err != nil {
			return nil, err
		}
		if out[i], err = topic.Status(ctx); err != nil {
			return nil, err
		}
	}
	return out, nil
}

func (a *app) printStatuses(views []ops.Status) error {
	if a.json() {
		return a.printJSON(views)
	}
	a.printf("%s", a.drawStatuses(views))
	return nil
}
