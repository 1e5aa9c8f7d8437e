package command

import (
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
)

func (a *app) listCommand(s failedQueue) *cobra.Command {
	cmd := &cobra.Command{
		Use: "list [NAME | MANIFEST]...", Short: "List the " + s.noun + "s and their message counts",
		Long: "List shows the " + s.noun + " of each topic with its message, unacked and consumer counts,\n" +
			"and the age of its oldest message if the broker reports it. RabbitMQ's counts can be up to 10\n" +
			"seconds old. Amazon SQS counts are approximate.\n\n" +
			"Without arguments, it covers the vhost or region, with missing and full queues first.\n\n" + namesHelp + "\n\n" +
			"An unknown value is shown as ?, with the reason on stderr, or in \"unseen\" in JSON.\n\n" +
			"The exit code is 1 if a queue is missing. Messages do not affect it; use redeliver status to get\n" +
			"exit code 1 for them.",
		Example: "  redeliver " + s.use + " list --vhost shop\n  redeliver " + s.use + " list manifests/*.json",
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
			if a.scope.whole {
				slices.SortStableFunc(rows, func(a, b ops.QueueRow) int { return ops.CompareDepth(a.Queue, b.Queue) })
				a.sayUndiscovered()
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
	if a.scope.whole {
		rows = mergeShared(rows)
	}
	if len(rows) == 0 && a.scope.whole {
		a.say("No such queues were found in %s.", shown(a.scope.found.Where))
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

// mergeShared joins adjacent rows of a queue that several topics share.
func mergeShared(rows []ops.QueueRow) []ops.QueueRow {
	topics := map[string]int{}
	for _, r := range rows {
		topics[r.Name]++
	}
	rows = slices.CompactFunc(rows, func(a, b ops.QueueRow) bool { return a.Name == b.Name })
	for i, r := range rows {
		if n := topics[r.Name]; n > 1 {
			rows[i].Topic = fmt.Sprintf("%s and %s more", r.Topic, ops.Count(n-1))
		}
	}
	return rows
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
