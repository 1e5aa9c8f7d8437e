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
		Use: "status MANIFEST...", Short: "Show the ladder of topics: depths, rates, consumers, and what needs a human",
		Long: `Status draws each topic: its work queue, its hold queues by tier, the dead-letter queue and the parked queue, with their messages, rates
and consumers, the age of the oldest message where the broker tells (classic queues, of messages that have a timestamp), and what needs
a human. With --watch it is drawn again in place, on a terminal, until Ctrl-C; elsewhere each state is printed after the other.

Counts and rates are the broker's statistics, up to 10 seconds late. Amazon SQS tells approximate counts of what waits, is in flight
and is delayed, and nothing else.

The exit code is 1 where something needs a human or could not be seen, and 0 where nothing does; a watch that was ended has 0. Messages
in a dead-letter or parked queue need a human (redeliver dlq list counts them, and has 0), and so does a migration that is not finished.`,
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
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "draw it again and again, in place")
	cmd.Flags().Var((*durationFlag)(&interval), "interval", "how often, with --watch")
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
