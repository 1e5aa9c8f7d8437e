package command

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/term"

	"github.com/redeliver/terraform-provider-redeliver/internal/ops"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// barWidth is how long the bar of the fullest hold queue is.
const barWidth = 20

func (a *app) drawStatuses(statuses []ops.Status) string {
	if a.scope.coversAllTopics {
		return a.drawOverview(statuses) + a.drawNotes(statuses)
	}
	var drawings []string
	for _, v := range statuses {
		drawings = append(drawings, a.drawStatus(v))
	}
	return strings.Join(drawings, "\n") + a.drawNotes(statuses)
}

// drawNotes draws the notes of all topics.
func (a *app) drawNotes(statuses []ops.Status) string {
	var notes []string
	for _, v := range statuses {
		notes = append(notes, v.Notes...)
	}
	// One example is enough.
	if i := slices.IndexFunc(statuses, func(s ops.Status) bool { return s.RetriesHint != "" }); i >= 0 {
		notes = append(notes, statuses[i].RetriesHint)
	}
	return a.notes(notes)
}

// notes draws each distinct note on a line.
func (a *app) notes(texts []string) string {
	var b strings.Builder
	for i, text := range texts {
		if !slices.Contains(texts[:i], text) {
			fmt.Fprintf(&b, "%s %s\n", a.styled(dim, "note:"), sanitize(text))
		}
	}
	return b.String()
}

// drawStatus draws a topic: the work queue, under it the hold queues, then the dead-letter and the parked queue.
func (a *app) drawStatus(v ops.Status) string {
	var b strings.Builder
	fmt.Fprintf(&b, "topic %s %s: %s\n", a.styled(bold, sanitize(v.Topic)), sanitize(v.Location), v.Policy)
	t := table{
		indent: "  ", hideEmptyColumns: true, alignRight: map[int]bool{2: true, 4: true, 5: true, 6: true, 7: true, 8: true},
		head: []string{"", "QUEUE", "MESSAGES", "", "UNACKED", "DELAYED", consumersHead(v), "IN/S", "OUT/S", "OLDEST"},
	}
	if v.CountsDelayed {
		t.head[4] = "IN FLIGHT"
	}
	maxHoldDepth, lastHold := int64(0), 0
	for i, q := range v.Queues {
		if q.Role == topology.RoleHold {
			maxHoldDepth, lastHold = max(maxHoldDepth, *cmp.Or(q.Messages, new(int64))), i
		}
	}
	for i, q := range v.Queues {
		name, bar := ops.RoleName(q.Role), ""
		if q.Role == topology.RoleHold {
			delay := "?"
			if *q.Delay > 0 {
				delay = q.Delay.String()
			}
			name = "├─ " + delay
			if i == lastHold {
				name = "└─ " + delay
			}
			if q.Messages != nil && *q.Messages > 0 {
				bar = strings.Repeat("▇", max(1, int(*q.Messages*barWidth/maxHoldDepth)))
			}
		}
		if q.Missing {
			t.add(cell{text: name}, cell{text: sanitize(q.Name)}, cell{"missing", red})
			continue
		}
		messages := cell{text: countText(q.Messages)}
		if q.Messages != nil && *q.Messages > 0 && (q.Role == topology.RoleDeadLetter || q.Role == topology.RoleParked) {
			messages.style = red
			if q.Shared {
				messages.text = sharedMark + messages.text
			}
		}
		var delayed, consumers cell
		if q.Delayed != nil {
			delayed.text = countText(q.Delayed)
		}
		if !v.CountsDelayed {
			consumers.text = countText(q.Consumers)
		}
		// Highlight a work queue without consumers, and a hold queue with consumers.
		if q.Consumers != nil && (*q.Consumers > 0) == (q.Role == topology.RoleHold) && q.Role != topology.RoleDeadLetter && q.Role != topology.RoleParked {
			consumers.style = yellow
		}
		t.add(cell{text: name}, cell{text: sanitize(q.Name)}, messages, cell{bar, yellow}, cell{text: countText(q.Unacked)},
			delayed, consumers, cell{text: perSecond(q.In)}, cell{text: perSecond(q.Out)}, cell{text: ageText(q.Oldest)})
	}
	b.WriteString(t.render(a))
	if v.Retrying+v.MaybeRetrying > 0 {
		fmt.Fprintf(&b, "  retrying or delayed: %s\n", retryingText(v))
	}
	b.WriteString(a.drawCalls(v.Calls))
	b.WriteString(a.drawPauses(v.Pauses))
	for _, text := range v.NeedsAttention {
		fmt.Fprintf(&b, "  %s %s\n", a.styled(red, "!"), sanitize(text))
	}
	// If the broker counts acks, a stall gets a problem of its own, so slow jobs are no reason for doubt.
	mayAllFail := v.MaybeRetrying > 0 && v.Queues[0].Acked == nil
	hasOwnPauses := len(v.Pauses) > 0 && !v.Paused
	if len(v.NeedsAttention) == 0 && len(v.Unchecked) == 0 && v.Retrying == 0 && !mayAllFail && !hasOwnPauses {
		fmt.Fprintf(&b, "  %s\n", a.styled(green, "no problems found"))
	}
	for _, text := range v.Unchecked {
		fmt.Fprintf(&b, "  %s %s\n", a.styled(yellow, "not checked:"), sanitize(text))
	}
	return b.String()
}

func consumersHead(v ops.Status) string { return strings.ToUpper(v.ConsumerUnit) + "S" }

func retryingText(v ops.Status) string {
	return rangeText(int(v.Retrying), int(v.Retrying+v.MaybeRetrying))
}

func perSecond(rate *float64) string {
	if rate == nil {
		return ""
	}
	return strconv.FormatFloat(*rate, 'f', 1, 64)
}

// ANSI escape sequences for redrawing in place.
const (
	screenHome       = "\x1b[H"
	screenClear      = "\x1b[2J"
	eraseToLineEnd   = "\x1b[K"
	eraseToScreenEnd = "\x1b[J"
	cursorHide       = "\x1b[?25l"
	cursorShow       = "\x1b[?25h"
)

// watch redraws the status until it is interrupted. Only an error in the first read ends it.
func (a *app) watch(ctx context.Context, read statusSource, interval time.Duration) error {
	inPlace := isTerminal(a.std.Out) && !a.json()
	if inPlace {
		a.printf("%s", cursorHide+screenClear)
		defer a.printf("%s", cursorShow)
	}
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for isFirst := true; ; isFirst = false {
		statuses, err := read(ctx)
		switch {
		case ctx.Err() != nil:
			return watchExitError(ctx)
		case err != nil && isFirst:
			return err
		case inPlace && err != nil:
			a.printf("%s", screenHome+a.styled(red, "refresh failed: "+sanitize(err.Error()))+eraseToLineEnd+"\r\n")
		case inPlace:
			drawing := time.Now().Format(time.TimeOnly) + "  Ctrl-C to quit\n\n" + a.drawStatuses(statuses)
			if width, height, err := term.GetSize(int(a.std.Out.Fd())); err == nil && width > 1 && height > 0 {
				// Leave the last column empty, because eraseToLineEnd would erase the last character of a full line.
				drawing = fitToTerminal(drawing, width-1, height)
			}
			a.printf("%s", screenHome+strings.ReplaceAll(drawing, "\n", eraseToLineEnd+"\r\n")+eraseToScreenEnd)
		case err != nil:
			a.logf("redeliver: %v", err)
		default:
			if !isFirst && !a.json() {
				a.printf("\n")
			}
			if err := a.printStatuses(statuses); err != nil {
				return err
			}
		}
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return watchExitError(ctx)
		}
	}
}

// fitToTerminal cuts a drawing to the size of a terminal, and says how many lines it hides. The last line is left to
// the cursor.
func fitToTerminal(drawing string, width, height int) string {
	lines := strings.Split(strings.TrimSuffix(drawing, "\n"), "\n")
	if hiddenLines := len(lines) - max(1, height-1); hiddenLines > 0 {
		hiddenLines++ // the notice itself replaces another line
		lines = append(lines[:len(lines)-hiddenLines],
			fmt.Sprintf("… %d more %s: enlarge the terminal", hiddenLines, plural.Of(hiddenLines, "line", "lines")))
	}
	for i := range lines {
		lines[i] = truncateLine(lines[i], width)
	}
	return strings.Join(lines, "\n") + "\n"
}

// truncateLine shortens a line to a width. Escape sequences do not count.
func truncateLine(line string, width int) string {
	columns := styledRune.FindAllString(line, -1)
	if len(columns) <= width {
		return line
	}
	if line = strings.Join(columns[:width-1], "") + "…"; strings.Contains(line, "\x1b") {
		line += "\x1b[0m"
	}
	return line
}

// styledRune matches a character with the escape sequences that styled adds before it, or after the last character.
var styledRune = regexp.MustCompile(`(\x1b\[\d*m)*[^\x1b]((\x1b\[\d*m)+$)?`)

// watchExitError returns the cause of the context's end, or nil if the user stopped the watch.
func watchExitError(ctx context.Context) error {
	if err := context.Cause(ctx); !errors.Is(err, ErrInterrupted) {
		return err
	}
	return nil
}
