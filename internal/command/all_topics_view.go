package command

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// setView is the result of a command with --all-topics.
type setView struct {
	DryRun bool `json:"dry_run,omitempty"`
	ops.SetReport
	// Unchecked names the queues that discovery could not read.
	Unchecked []string `json:"unseen,omitempty"`
	Error     string   `json:"error,omitempty"`
	ops.EvalErrorsView
}

func (a *app) newSetView(r ops.SetReport, filters *ops.Filters, err error) setView {
	spelling := transfer.Spelling{}
	for _, remedy := range []transfer.Remedy{transfer.AcceptTheLoss, transfer.ChooseTarget, transfer.ChooseRoute} {
		spelling[remedy] = "name this topic without --all-topics and " + string(remedy)
	}

	r.Notes = slices.Clone(r.Notes)
	for i, note := range r.Notes {
		r.Notes[i] = spelling.Text(note)
	}
	r.Topics = slices.Clone(r.Topics)
	for i, c := range r.Topics {
		r.Topics[i].Error = spelling.Text(c.Error)
	}

	return setView{
		SetReport: r, Unchecked: a.scope.latest.Notes, Error: errorText(err), EvalErrorsView: filters.EvalErrors(),
	}
}

// hasGaps reports whether the scan may have missed matching messages, or lost any.
func (v setView) hasGaps() bool {
	return v.Missed+v.Lost+v.EvalErrorsView.Failed+len(v.Unchecked) > 0 || v.IsIncomplete()
}

func (v setView) heading() string {
	return fmt.Sprintf("%s %s: %s found, %s matched", ops.FormatCount(v.Queues), plural.Of(v.Queues, "queue", "queues"),
		ops.FormatCount(v.Found), ops.FormatCount(v.Matched))
}

func (a *app) printSetSummary(v setView, top int, hasCustomGrouping, isFiltered bool) {
	a.printf("%s%s\n%s", a.notes(v.Notes), v.heading(), a.topicTable(v, ""))
	v.Notes = nil
	a.printGroups(v.Summary, top, hasCustomGrouping, isFiltered)
	if len(v.Groups) > 0 {
		a.printf("Replay takes --all-topics too. The other commands take one queue.\n")
	}
}

func (a *app) printSetReplay(v setView) {
	verb := "replayed"
	if v.DryRun {
		verb = "would be replayed"
	}

	a.printf("%s", a.notes(v.Notes))
	a.printf("%s, %s %s\n", v.heading(), ops.FormatCount(v.Moved), verb)
	a.printf("%s", a.topicTable(v, verb))
	a.warnLoss(v.Lost)
}

// topicTable lists each topic's counts, and then the errors. movedTitle is empty if nothing has been replayed yet.
func (a *app) topicTable(v setView, movedTitle string) string {
	if len(v.Topics) == 0 {
		return ""
	}

	t := table{
		head: []string{
			"IN", "TOPIC", "GROUP", "QUEUE", "MATCHED", "EXPIRED", "COPIES", "SELECTED",
			strings.ToUpper(movedTitle), "FAILED", "UNCONFIRMED",
		},
		alignRight:       map[int]bool{4: true, 5: true, 6: true, 7: true, 8: true, 9: true, 10: true},
		hideEmptyColumns: true,
	}
	countIf := func(isShown bool, n int) string {
		if !isShown {
			return ""
		}
		return ops.FormatCount(n)
	}

	var failures strings.Builder
	for _, c := range v.Topics {
		isCounted := c.Matched > 0
		t.add(cells(
			sanitize(c.Scope), sanitize(cmp.Or(c.Topic, "?")), sanitize(c.Group), sanitize(c.Queue),
			cmp.Or(countIf(isCounted, c.Matched), "?"),
			countIf(c.Expired > 0, c.Expired),
			countIf(c.Copies > 0, c.Copies),
			countIf(v.Selected > 0, c.Selected),
			countIf(movedTitle != "", c.Moved),
			countIf(c.Failed > 0, c.Failed),
			countIf(c.Unconfirmed > 0, c.Unconfirmed),
		)...)
		if c.Error != "" {
			fmt.Fprintf(&failures, "%s %s\n", a.styled(red, "failed:"), sanitize(c.Title()+": "+c.Error))
		}
	}
	return t.render(a) + failures.String()
}

// setProgress shows the progress of one queue after another.
type setProgress struct {
	a       *app
	current *progress
}

func (p *setProgress) next(queue string, limit int) func(transfer.Report) {
	p.end()
	p.current = p.a.newProgress(queue, limit)
	return p.current.update
}

func (p *setProgress) end() {
	if p.current != nil {
		p.current.end()
	}
}
