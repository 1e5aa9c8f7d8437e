package command

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/retrying"
)

// maxShownCalls is how many running calls a topic's table lists.
const maxShownCalls = 10

// drawCalls draws a topic's running calls, oldest first.
func (a *app) drawCalls(calls *ops.RunningCalls) string {
	switch {
	case calls == nil:
		return ""
	case calls.Count == 0:
		return "  running calls: 0\n"
	}

	heading := fmt.Sprintf("  running calls: %s, the oldest for %s\n",
		ops.FormatCount(calls.Count), secondsText(calls.OldestSeconds))
	shown := calls.Oldest[:min(len(calls.Oldest), maxShownCalls)]
	if len(shown) == 0 {
		return heading
	}

	t := table{
		indent: "    ", hideEmptyColumns: true, alignRight: map[int]bool{2: true, 3: true},
		head: []string{"ID", "PUBLISHED ID", "ATTEMPT", "AGE", "INSTANCE"},
	}
	for _, call := range shown {
		t.add(cells(sanitize(cmp.Or(call.ID, "(no id)")), sanitize(call.PublishedID), strconv.Itoa(call.Attempt),
			secondsText(call.AgeSeconds), sanitize(call.Instance))...)
	}

	drawing := heading + t.render(a)
	if more := calls.Count - len(shown); more > 0 {
		drawing += fmt.Sprintf("    and %s more\n", ops.FormatCount(more))
	}
	return drawing
}

func secondsText(seconds float64) string {
	return formatRoughDuration(time.Duration(max(0, seconds)) * time.Second)
}

// drawPauses draws a line for each pause of an instance.
func (a *app) drawPauses(pauses []ops.InstancePause) string {
	var b strings.Builder
	for _, p := range pauses {
		text := "instance " + p.Instance + ", by " + pauserText(p.By)
		if !p.Since.IsZero() {
			text += ", since " + p.Since.UTC().Format(time.RFC3339)
		}
		if !p.Until.IsZero() {
			text += ", until " + dueText(new(p.Until.UTC()))
		}
		fmt.Fprintf(&b, "  %s %s\n", a.styled(yellow, "paused:"), sanitize(text))
	}
	return b.String()
}

// pausersText names who has paused any of a topic's instances.
func pausersText(pauses []ops.InstancePause) string {
	var names []string
	for _, p := range pauses {
		names = append(names, sanitize(string(p.By)))
	}
	slices.Sort(names)
	return strings.Join(slices.Compact(names), ", ")
}

func pauserText(by retrying.Pauser) string {
	if by == retrying.ByOperator {
		return "an operator"
	}
	return "its " + string(by)
}
