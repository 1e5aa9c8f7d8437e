package command

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// defaultGroups is how many groups a summary prints as text.
const defaultGroups = 20

// summaryView is a summary as JSON.
type summaryView struct {
	VHost string `json:"vhost"`
	Topic string `json:"topic"`
	Queue string `json:"queue"`
	ops.Summary
	Error string `json:"error,omitempty"`
	ops.EvalErrorsView
}

func (a *app) summaryCommand(kind failedQueueKind) *cobra.Command {
	var f scanFlags
	var top int
	var by []string
	cmd := &cobra.Command{
		Use: "summary NAME|MANIFEST", Short: "Group the messages in the " + kind.noun + " by why they failed",
		Long: `Summary groups messages by cause, error, source queue and routing key, largest group first. Names,
ids and numbers in an error, and ids in a routing key, are replaced by #. Status codes and error
codes stay. A quotation is replaced if five or more errors differ in it. Summary reads the errors of
every convention, MassTransit, NServiceBus, Rebus, Spring AMQP, Symfony Messenger, Lambda and
EventBridge.

--by chooses other fields to group by:

    cause        the consumer's rule or the broker's reason; reason means the same
    error        the root cause of the error
    innermost    the same without what callers added, such as "save order 7: "
    queue        the queue that the message failed in
    key          the routing key
    type         the message's type property
    header:NAME  the exact value of a header
    body.FIELD   the exact value of a field of the body, such as body.customer.id

An id means the same in every run. Pass it with --group to inspect, replay, move, export or purge.
The id includes the choice of --by. With body.FIELD, repeat the schema flags too.

` + scanHelp,
		Example: fmt.Sprintf("  redeliver %[1]s summary orders\n"+
			"  redeliver %[1]s summary orders --by error,header:tenant\n"+
			"  redeliver %[1]s summary orders --newer-than 1h --output json", kind.use),
		Args: manifestArgs(1, 1),
		RunE: func(cmd *cobra.Command, args []string) error {
			f.o.Replicas = a.replicas
			if f.o.Limit < 0 || top < 0 {
				return usagef("--limit and --top must not be negative: use 0 for no limit")
			}
			m, q, topic, err := a.open(cmd.Context(), kind, args[0])
			if err != nil {
				return err
			}
			v := summaryView{VHost: m.VHost, Topic: m.Topic, Queue: q.Name}
			err = a.scan(cmd.Context(), q.Name, &f, func(ctx context.Context, o ops.PeekOptions) (err error) {
				v.Summary, err = ops.Summarize(ctx, topic, kind.role, o, by...)
				return err
			})
			if err != nil && v.Scanned == 0 {
				return err
			}
			v.Error, v.EvalErrorsView = errorText(err), f.filters.EvalErrors()
			if a.json() {
				_ = a.printJSON(v) // Run reports a failed write
			} else {
				a.printf("%s: %s, %s scanned, %s %s\n", a.queueTitle(m, q.Name),
					ops.MessageCount(v.Found), ops.FormatCount(v.Scanned), ops.FormatCount(len(v.Groups)),
					plural.Of(len(v.Groups), "group", "groups"))
				a.printGroups(v.Summary, top, len(by) > 0, f.o.Filter != nil || f.o.Limit > 0)
			}
			return cmp.Or(err, findingsIf(v.Missed+v.Lost+v.Failed > 0 || v.IsIncomplete()))
		},
	}
	cmd.Flags().IntVar(&top, "top", defaultGroups, "number of groups to print; 0 prints all, and JSON always has all")
	cmd.Flags().StringSliceVar(&by, "by", nil, "group by these `FIELDS` (default cause,error,queue,key)")
	f.add(a, cmd)
	groupFlags(cmd, "Common flags", "by", "top", "limit")
	if kind.role != ops.RoleWaiting {
		cmd.Example += "\n  redeliver " + kind.use + " summary --all-topics --vhost shop"
		cmd.Long += "\n" + allTopicsSummaryHelp
		addAllTopics(cmd, func(args []string) error {
			return a.summarizeAllTopics(cmd.Context(), kind, args, &f, by, top)
		})
	}
	return cmd
}

func (a *app) printGroups(s ops.Summary, top int, hasCustomGrouping, isFiltered bool) {
	groups, unprinted := s.Groups[:min(len(s.Groups), cmp.Or(top, len(s.Groups)))], s.Matched-s.Ungrouped
	for _, g := range groups {
		unprinted -= g.Count
		a.printf("\n%s  %s (%.0f%%)\n", a.styled(bold, g.ID), ops.MessageCount(g.Count), 100*float64(g.Count)/float64(s.Matched))
		t := table{indent: "   "}
		if !hasCustomGrouping && g.Cause == "" && g.Error == "" {
			g.Cause = "not recorded"
		} else if g.HasNoValues() {
			t.addField("value", "not recorded")
		}
		t.addField("cause", g.Cause)
		t.addField("error", g.Error)
		if g.Example != g.Error {
			t.addField("example", g.Example)
		}
		for _, text := range g.Errors {
			t.addField("includes", text)
		}
		if g.HasMoreErrors {
			t.addField("includes", "further errors")
		}
		t.addField("topics", strings.Join(slices.Sorted(maps.Keys(g.Topics)), ", "))
		t.addField("failed in", g.Source)
		t.addField("routing key", g.RoutingKey)
		t.addField("type", g.Type)
		for _, name := range slices.Sorted(maps.Keys(g.Headers)) {
			t.addField("header", name+" = "+g.Headers[name])
		}
		for _, name := range slices.Sorted(maps.Keys(g.Body)) {
			t.addField("field", name+" = "+g.Body[name])
		}
		if w := g.Waits; w != nil {
			t.addField("attempts", rangeText(w.MinAttempts, w.MaxAttempts))
			t.addField("next due", dueText(w.NextDue))
			if g.Count > 1 {
				t.addField("last due", dueText(w.LastDue))
			}
		} else if g.First != nil {
			t.addTime("first", g.First)
			t.addTime("last", g.Last)
		}
		a.printf("%s", t.render(a))
	}
	if n := len(s.Groups) - len(groups); n > 0 {
		a.printf("\n%s more %s with %s; --top 0 prints all.\n",
			ops.FormatCount(n), plural.Of(n, "group", "groups"), ops.MessageCount(unprinted))
	}
	if len(groups) > 0 {
		actions := "inspect, replay, move, export or purge"
		if groups[0].Waits != nil { // not every retry can be run or dead-lettered
			actions = "select"
		}
		a.printf("\nTo %s a group, pass its id: --group %s\n", actions, groups[0].ID)
		if slices.ContainsFunc(groups, func(g ops.Group) bool { return len(g.Errors) > 0 }) {
			a.printf("To split a group that includes several errors, pass --by cause,error.\n")
		}
		if isFiltered {
			a.printf("Repeat your filters and --limit too: the id alone also selects the messages that they left out.\n")
		}
	}
	a.printf("%s", a.notes(s.Notes))
}
