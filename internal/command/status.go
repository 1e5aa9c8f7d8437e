package command

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/connerr"
	"github.com/redeliver/terraform-provider-redeliver/internal/exporter"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

// defaultInterval is how often --watch refreshes. RabbitMQ updates its statistics every 5 s.
const defaultInterval = 2 * time.Second

// listenInterval is the default pause between the polls of --listen.
const listenInterval = 15 * time.Second

func (a *app) statusCommand() *cobra.Command {
	var watch bool
	var listen string
	interval := defaultInterval
	var acknowledged []string
	cmd := &cobra.Command{
		Use: "status [NAME | MANIFEST]...", Short: "Show the queue depths, rates, consumers and problems of topics",
		Long: `Status shows each topic's work queue, hold queues, dead-letter queue and parked queue, with their
message counts, rates and consumers, and lists problems that need attention. For classic queues it
also shows the age of the oldest message, if that message has a timestamp.

Without arguments, it shows one line for each topic of the vhost or region, worst first.
With --all-vhosts, it covers every RabbitMQ vhost that the user can see.

Work that does not flow is a problem: a backlog without consumers, a paused consumer, messages
without an ack for a minute, or many failures and no success. A pause in the manifest is no problem.
Retries alone are no problem either.

With --replica, status also asks the instances. It counts their retries, and shows their pauses and
any other retry policy than the manifest's. It counts their running calls, and lists the oldest if
it has their token.

` + namesHelp + `

With --watch, it refreshes until you press Ctrl-C. It redraws in place on a terminal, and otherwise
prints one update after another.

With --listen, it polls until it is stopped, and serves /metrics for Prometheus, /backlog/TOPIC for
an autoscaler, and /livez. It reads manifest files again for each poll, and checks them for drift.
The port has no login.

RabbitMQ's counts and rates can be up to 10 seconds old. Amazon SQS reports only approximate counts
of available, in-flight and delayed messages.

On Kafka, status counts the records that a group has not settled, which can be far fewer than its
lag. If records are over a minute late, it watches their commits for up to 10 seconds.

The exit code is 1 if something needs attention or could not be checked, and otherwise 0. Stopping
--watch exits with 0. An unfinished migration needs attention, and so do messages in a dead-letter
or parked queue. To count those messages with exit code 0, use redeliver dlq list.`,
		Example: `  redeliver status --vhost shop
  redeliver status --all-vhosts
  redeliver status orders-dlq --sqs --region eu-west-1
  redeliver status --watch manifests/*.json
  redeliver status --listen :9464 manifests/`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if interval < 100*time.Millisecond {
				return usagef("--interval %s is too short: give 100ms or more", interval)
			}
			if a.allVHosts() && (len(args) > 0 || cmd.Flags().Changed("vhost") || len(a.selectedKinds()) > 0) {
				return usagef("--all-vhosts cannot be combined with a name, a manifest, %s", selectorList("--vhost"))
			}
			if cmd.Flags().Changed("listen") {
				switch {
				case watch:
					return usagef("--listen and --watch cannot be combined: pass only one")
				case listen == "":
					return usagef("--listen is empty: pass HOST:PORT or :PORT")
				case !cmd.Flags().Changed("interval"):
					interval = listenInterval
				}
				return a.serveStatus(cmd.Context(), args, listen, interval, acknowledged)
			}
			var err error
			if a.replicas, err = a.replicasWithToken(cmd); err != nil {
				return err
			}
			read, err := a.statusesOf(cmd.Context(), args)
			if err != nil {
				return err
			}
			if watch {
				return a.watch(cmd.Context(), read, interval)
			}
			statuses, err := read(cmd.Context())
			if err != nil {
				return err
			}
			hasProblems := len(a.scope.latest.Notes) > 0 || slices.ContainsFunc(statuses, func(v ops.Status) bool {
				return len(v.NeedsAttention) > 0 || len(v.Unchecked) > 0
			})
			return cmp.Or(a.printStatuses(statuses), findingsIf(hasProblems))
		},
	}
	cmd.Flags().BoolVarP(&watch, "watch", "w", false, "refresh until interrupted")
	cmd.Flags().Bool("all-vhosts", false, "show every RabbitMQ vhost that the user can see")
	cmd.Flags().Var((*durationFlag)(&interval), "interval", "pause between polls, by default 15s with --listen")
	cmd.Flags().StringVar(&listen, "listen", "", "`address` that serves /metrics and /backlog/TOPIC, such as :9464")
	cmd.Flags().StringArrayVar(&acknowledged, "acknowledge", nil, "with --listen, accept hazards with this `name`")
	a.addReplicaFlag(cmd)
	addActionTokenFlag(cmd)
	groupFlags(cmd, "Common flags", "watch", "replica", "action-token-file", "all-vhosts")
	return a.addDiscoveryFlags(cmd)
}

func (a *app) allVHosts() bool { return a.flag("all-vhosts") == "true" }

// statusSource reads the statuses that a command line asks for.
type statusSource func(context.Context) ([]ops.Status, error)

// topicSource lists the topics that a command line asks for.
type topicSource func(context.Context) (ops.Discovered, error)

// topicsOf returns a source of the topics that the arguments name. Without arguments, each call of the source discovers
// all topics.
func (a *app) topicsOf(ctx context.Context, args []string) (topicSource, error) {
	if len(args) > 0 {
		manifests, err := a.topics(ctx, args)
		return func(context.Context) (ops.Discovered, error) { return ops.Discovered{Manifests: manifests}, nil }, err
	}
	place, err := a.place()
	discover := func(ctx context.Context) (ops.Discovered, error) { return a.brokers.Discover(ctx, place) }
	if a.allVHosts() {
		discover = a.rabbitMQ.DiscoverAll
	}
	a.scope.coversAllTopics = true
	return func(ctx context.Context) (ops.Discovered, error) {
		discovery, err := discover(ctx)
		if err == nil {
			discovery.Notes, discovery.Unreadable = a.selector.notes(discovery), nil
			a.scope.latest = discovery
			discovery.Manifests, err = a.filterByTopic(discovery.Manifests)
		}
		return discovery, err
	}, err
}

// lateTopicsOf is [app.topicsOf] for names whose broker is down. Each call looks them up, until that has succeeded.
func (a *app) lateTopicsOf(args []string) topicSource {
	var found ops.Discovered
	return func(ctx context.Context) (_ ops.Discovered, err error) {
		if found.Manifests == nil {
			a.scope.places = nil // a broker that is starting may have listed only some of its queues
			found.Manifests, err = a.topics(ctx, args)
		}
		return found, err
	}
}

// statusesOf returns a source of the statuses of the topics that the arguments name. Without arguments, the source
// sorts all topics worst first.
func (a *app) statusesOf(ctx context.Context, args []string) (statusSource, error) {
	topics, err := a.topicsOf(ctx, args)
	return func(ctx context.Context) ([]ops.Status, error) {
		discovery, err := topics(ctx)
		if err != nil {
			return nil, err
		}
		statuses, err := a.brokers.Statuses(ctx, discovery.Manifests)
		err = cmp.Or(err, a.replicas.CountRetries(ctx, discovery.Manifests, statuses))
		if len(args) == 0 {
			slices.SortStableFunc(statuses, ops.CompareUrgency)
		}
		return statuses, err
	}, err
}

// serveStatus runs the exporter until the context ends.
func (a *app) serveStatus(
	ctx context.Context, args []string, address string, interval time.Duration, acknowledged []string,
) error {
	a.rabbitMQ.RunsForLong = true
	topics, err := a.topicsOf(ctx, args)
	switch {
	case connerr.IsTransient(err):
		topics = a.lateTopicsOf(args)
	case err != nil:
		return err
	case len(args) > 0 && a.canReread(args):
		initial, _ := topics(ctx) // cannot fail: topicsOf has already read the files
		topics = a.reloadingTopics(args, initial)
	}
	e := &exporter.Exporter{Topics: topics, Brokers: a.brokers, Interval: interval, Log: a.logger()}
	e.Acknowledged = acknowledged
	server, err := serveMonitor(ctx, address, e.Handler(), e.Log, "serving /metrics, /backlog/TOPIC and /livez")
	if err != nil {
		return err
	}
	defer server.Close()
	return e.Run(ctx)
}

func (a *app) printStatuses(statuses []ops.Status) error {
	if a.json() {
		a.logDiscoveryNotes()
		return a.printJSON(statuses)
	}
	a.printf("%s", a.drawStatuses(statuses))
	return nil
}
