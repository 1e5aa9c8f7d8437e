package command

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

func (a *app) listCommand(kind failedQueueKind) *cobra.Command {
	return &cobra.Command{
		Use: "list [NAME | MANIFEST]...", Short: "List the " + kind.noun + "s and their message counts",
		Long: "List shows the " + kind.noun + " of each topic with its message, unacked and consumer counts,\n" +
			"and the age of its oldest message if the broker reports it. RabbitMQ's counts can be up to 10\n" +
			"seconds old. Amazon SQS counts are approximate.\n\n" +
			"Without arguments, it covers the vhost or region, with missing and full queues first.\n\n" + namesHelp + "\n\n" +
			"An unknown value is shown as ?, with the reason on stderr, or in \"unseen\" in JSON.\n\n" +
			"The exit code is 1 if a queue is missing or unavailable. Messages do not affect it; use\n" +
			"redeliver status to get exit code 1 for them.",
		Example: "  redeliver " + kind.use + " list --vhost shop\n  redeliver " + kind.use + " list manifests/*.json",
		RunE: func(cmd *cobra.Command, args []string) error {
			read, err := a.statusesOf(cmd.Context(), args)
			if err != nil {
				return err
			}
			statuses, err := read(cmd.Context())
			if err != nil {
				return err
			}
			rows := []ops.QueueRow{}
			var notes []string
			anyMissing := false
			for _, v := range statuses {
				notes = append(notes, v.Notes...)
				for _, q := range v.Queues {
					if q.Role == kind.role {
						rows = append(rows, ops.QueueRow{VHost: v.VHost, Topic: v.Topic, Queue: q, CountsDelayed: v.CountsDelayed})
						anyMissing = anyMissing || q.Missing || q.State != "" && q.Messages == nil
						if q.Migration != "" {
							a.logf("%s", q.Migration)
						}
					}
				}
			}
			if a.scope.coversAllTopics {
				slices.SortStableFunc(rows, func(a, b ops.QueueRow) int { return ops.CompareDepth(a.Queue, b.Queue) })
				a.logDiscoveryNotes()
			}
			return cmp.Or(a.printList(rows, notes), findingsIf(anyMissing))
		},
	}
}

func (a *app) printList(rows []ops.QueueRow, notes []string) error {
	if a.json() {
		return a.printJSON(rows)
	}
	if a.scope.coversAllTopics {
		rows = mergeShared(rows)
	}
	if len(rows) == 0 && a.scope.coversAllTopics {
		a.logf("No such queues were found in %s.", sanitize(a.scope.latest.Location))
	}
	t := table{
		hideEmptyColumns: true, head: []string{"VHOST", "TOPIC", "QUEUE", "MESSAGES", "UNACKED", "CONSUMERS", "OLDEST"},
		alignRight: map[int]bool{3: true, 4: true, 5: true},
	}
	for _, r := range rows {
		if r.Missing {
			t.add(cell{text: sanitize(r.VHost)}, cell{text: sanitize(r.Topic)}, cell{text: sanitize(r.Name)},
				cell{"missing", red})
			continue
		}
		messages := cell{text: countText(r.Messages)}
		if r.Messages != nil && *r.Messages > 0 {
			messages.style = red
		}
		consumers := cell{}
		if !r.CountsDelayed {
			consumers.text = countText(r.Consumers)
		}
		t.add(cell{text: sanitize(r.VHost)}, cell{text: sanitize(r.Topic)}, cell{text: sanitize(r.Name)}, messages,
			cell{text: countText(r.Unacked)}, consumers, cell{text: ageText(r.Oldest)})
	}
	a.printf("%s%s", t.render(a), a.notes(notes))
	for _, r := range rows {
		if r.UncheckedReason != "" {
			a.logf("not checked: %s", sanitize(r.UncheckedReason))
		} else if r.State != "" && r.Messages == nil {
			a.logf("not checked: queue %q has the state %q", r.Name, r.State)
		}
	}
	return nil
}

// mergeShared joins adjacent rows of a queue that several topics share.
func mergeShared(rows []ops.QueueRow) []ops.QueueRow {
	topicCounts := map[string]int{}
	for _, r := range rows {
		topicCounts[r.Name]++
	}
	rows = slices.CompactFunc(rows, func(a, b ops.QueueRow) bool { return a.Name == b.Name })
	for i, r := range rows {
		if n := topicCounts[r.Name]; n > 1 {
			rows[i].Topic = fmt.Sprintf("%s and %s more", r.Topic, ops.FormatCount(n-1))
		}
	}
	return rows
}

// countText formats a count, or returns "?" if it is unknown.
func countText[T int | int64](n *T) string {
	if n == nil {
		return "?"
	}
	return ops.FormatCount(*n)
}

// ageText formats the time since a moment, or returns "" for the zero time.
func ageText(since time.Time) string {
	if since.IsZero() {
		return ""
	}
	return formatRoughDuration(max(0, time.Since(since)))
}
