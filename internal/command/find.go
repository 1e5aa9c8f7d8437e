package command

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

const findLong = `Find says whether a message is running, waiting, dead-lettered, parked or acked. It lists each known
attempt with its time, instance and error. The id is the message_id of a consumer's log line, the id
of a dead letter, or the publisher's id.

Find asks the instances first. Pass the address of each consumer's probes, or of each sidecar's
--listen, with --replica. They need their token, from --action-token-file or
` + ops.EnvActionToken + `. An instance with a token remembers its latest outcomes in 4 MiB, until
its process ends.

Unless an instance has the message or has acked it, find then scans the dead-letter queue and the
parked queue, with the safety checks of dlq inspect. It never reads the work queue. It reads hold
queues only with --hold-queues, because a scan can use up the deliveries of their retries.

With --all-topics, find covers every topic of the manifest files and directories that you pass, or
else of the vhost or broker.

Exit codes:

    0  The message was found.
    1  It was not found, or an instance or a queue could not tell all that it may know.
    2  The command failed.`

// findSpelling words the remedies of a scan, whose flags find lacks.
var findSpelling = transfer.Spelling{
	transfer.AcceptTheLoss:  "run redeliver dlq inspect or parked inspect with --id and --accept-loss",
	transfer.SeeOtherTopics: "run redeliver dlq inspect or parked inspect with --id and --other-topics",
}

func (a *app) findCommand() *cobra.Command {
	var o ops.FindOptions
	var coversAll bool
	cmd := &cobra.Command{
		Use: "find NAME|MANIFEST --id ID", Short: "Show what happened to a message", Long: findLong,
		Example: `  redeliver find orders.json --id order-17 --replica orders-replicas:9090
  redeliver find manifests/ --all-topics --id order-17 --replica shop-replicas:9090
  redeliver find orders --vhost shop --id order-17 --output json`,
		Args: func(cmd *cobra.Command, args []string) error {
			if coversAll {
				return nil
			}
			return manifestArgs(1, 1)(cmd, args)
		},
		RunE: func(cmd *cobra.Command, args []string) (err error) {
			if o.Replicas, err = a.replicasWithToken(cmd); err != nil {
				return err
			}
			if o.Topics, o.Places, err = a.searchedTopics(cmd.Context(), args, coversAll); err != nil {
				return err
			}
			return a.find(cmd.Context(), o)
		},
	}

	cmd.Flags().StringVar(&o.ID, "id", "", "the message's `id`, as a log line, a dead letter or its publisher has it")
	_ = cmd.MarkFlagRequired("id") // the flag exists
	cmd.Flags().BoolVar(&coversAll, "all-topics", false, "cover every topic of the manifests, or of the vhost or broker")
	cmd.Flags().BoolVar(&o.ReadsHoldQueues, "hold-queues", false, "also scan the hold queues, which can use up deliveries")
	a.addReplicaFlag(cmd)
	addActionTokenFlag(cmd)
	return a.addDiscoveryFlags(cmd)
}

// searchedTopics returns the topics that the arguments name, or else all topics of the selected place.
func (a *app) searchedTopics(
	ctx context.Context, args []string, coversAll bool,
) ([]topology.Manifest, []ops.Discovered, error) {
	source, err := a.topicsOf(ctx, args)
	if err != nil {
		return nil, nil, err
	}
	found, err := source(ctx)
	if err != nil {
		return nil, nil, err
	}

	topics := found.Manifests
	switch {
	case len(topics) == 0:
		return nil, nil, fmt.Errorf("no topic was found: check %s, or pass a manifest", selectorList("--vhost"))
	case len(args) == 0:
		return topics, []ops.Discovered{a.scope.latest}, nil
	case len(topics) > 1 && !coversAll && a.isManifests(args[0]):
		return nil, nil, usagef("%q has %d topics: select one with --topic, or pass --all-topics", args[0], len(topics))
	}

	err = cmp.Or(
		a.checkGroupIsExact(topology.RoleDeadLetter, topics...), a.checkGroupIsExact(topology.RoleParked, topics...))
	return topics, nil, err
}

func (a *app) find(ctx context.Context, o ops.FindOptions) error {
	bars := setProgress{a: a}
	o.Open = a.brokers.Open
	o.Progress = bars.next
	trace, err := ops.Find(ctx, o)
	bars.end()
	if err != nil {
		return err
	}

	if a.scope.coversAllTopics && len(a.scope.latest.Notes) > 0 {
		trace.Notes = append(trace.Notes, a.scope.latest.Notes...)
		trace.IsIncomplete = true
	}
	trace.Spell(findSpelling)

	if a.json() {
		_ = a.printJSON(trace) // Run reports a failed write
	} else {
		a.printf("%s", a.drawTrace(trace))
	}
	return findingsIf(len(trace.Topics) == 0 || trace.IsIncomplete)
}

func (a *app) drawTrace(trace ops.Trace) string {
	id := a.styled(bold, sanitize(trace.ID))

	var drawings []string
	for _, t := range trace.Topics {
		drawings = append(drawings, "message "+id+" "+a.drawTopicTrace(t))
	}
	if len(drawings) == 0 {
		drawings = []string{"message " + id + " was not found\n"}
	}
	return strings.Join(drawings, "\n") + a.notes(trace.Notes)
}

func (a *app) drawTopicTrace(t ops.TopicTrace) string {
	title := t.Location
	if t.Topic != "" {
		title = "of topic " + t.Topic + " " + t.Location
	}
	if t.Group != "" {
		title += ", group " + t.Group
	}

	var b strings.Builder
	fmt.Fprintf(&b, "%s: %s\n", sanitize(title), a.styled(bold, hyphenated(string(t.State))))
	fmt.Fprintf(&b, "  %s\n", sanitize(t.Summary))
	if !t.DueAt.IsZero() {
		fmt.Fprintf(&b, "  due: %s\n", dueText(&t.DueAt))
	}
	if len(t.Attempts) == 0 {
		return b.String()
	}

	attempts := table{
		indent: "  ", hideEmptyColumns: true, alignRight: map[int]bool{0: true},
		head: []string{"ATTEMPT", "TIME", "INSTANCE", "OUTCOME", "ERROR"},
	}
	for _, attempt := range t.Attempts {
		var number, at string
		if attempt.Number > 0 {
			number = strconv.Itoa(attempt.Number)
		}
		if !attempt.Time.IsZero() {
			at = attempt.Time.Format(time.RFC3339) + " (" + ageText(attempt.Time) + " ago)"
		}
		outcome := hyphenated(string(attempt.Outcome))
		attempts.add(cells(number, at, sanitize(attempt.Instance), sanitize(outcome), sanitize(attempt.Error))...)
	}
	return b.String() + attempts.render(a)
}

// hyphenated turns a JSON value such as dead_lettered into a word.
func hyphenated(value string) string { return strings.ReplaceAll(value, "_", "-") }
