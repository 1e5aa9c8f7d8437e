package ops

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/broker/transfer"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/plural"
)

// blockers has the first message that a run has skipped in each FIFO group. The broker delivers nothing more of a group
// while such a message stays.
type blockers struct {
	hasBlocker map[string]bool
	byError    map[string]*blocker
}

// blocker is the blockers that have one error. id and group belong to the first.
type blocker struct {
	id, group string
	groups    int
}

// watchBlockers makes a selection record the messages that it skips, if they can block others.
func (q openQueue[M]) watchBlockers(s *transfer.Selection[M]) *blockers {
	b := &blockers{hasBlocker: map[string]bool{}, byError: map[string]*blocker{}}
	watched := func(selects func(M) bool) func(M) bool {
		if selects == nil || !q.Abilities().BlocksGroups {
			return selects
		}
		return func(stored M) bool {
			isSelected := selects(stored)
			if !isSelected {
				b.add(new(q.Message(q.source, stored)))
			}
			return isSelected
		}
	}

	s.Own = watched(s.Own)
	s.Filter = watched(s.Filter)
	return b
}

func (b *blockers) add(msg *Message) {
	if b.hasBlocker[msg.Group] {
		return
	}
	b.hasBlocker[msg.Group] = true

	text := ErrorOf(msg)
	if b.byError[text] == nil {
		b.byError[text] = &blocker{id: msg.ID, group: msg.Group}
	}
	b.byError[text].groups++
}

// explain returns how many of a run's missed messages are blocked by skipped ones, and a note that names those.
func (b *blockers) explain(r transfer.Report) (blocked int, notes []string) {
	const listed = 3
	if !r.IsBlocked || len(b.byError) == 0 {
		return 0, nil
	}

	mostFirst := func(x, y string) int { return cmp.Or(b.byError[y].groups-b.byError[x].groups, cmp.Compare(x, y)) }
	texts := slices.SortedFunc(maps.Keys(b.byError), mostFirst)

	var parts []string
	for _, text := range texts[:min(len(texts), listed)] {
		first := b.byError[text]
		parts = append(parts, fmt.Sprintf("%q in %s %s, such as message %q in group %q", cmp.Or(text, "no recorded error"),
			FormatCount(first.groups), plural.Of(first.groups, "group", "groups"), first.id, first.group))
	}
	if more := len(texts) - listed; more > 0 {
		parts = append(parts, fmt.Sprintf("and %s more", FormatCount(more)))
	}

	return r.Missed, []string{fmt.Sprintf("%s %s by messages that are not selected: %s. "+
		"A blocked message can be read only after those have left the queue.", MessageCount(r.Missed),
		plural.Of(r.Missed, "is blocked in its FIFO group", "are blocked in their FIFO groups"), strings.Join(parts, "; "))}
}
