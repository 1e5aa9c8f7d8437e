package ops

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxGroups bounds the memory of a summary.
const maxGroups = 10_000

// Summary is the messages of a queue in groups, largest first.
type Summary struct {
	// Found, Scanned, Matched, Missed and Lost are as in [PeekResult].
	Found   int     `json:"found"`
	Scanned int     `json:"scanned"`
	Matched int     `json:"matched"`
	Missed  int     `json:"missed"`
	Lost    int     `json:"lost,omitempty"`
	Groups  []Group `json:"groups"`
	// Ungrouped is how many matching messages are in no listed group, because there were too many groups.
	Ungrouped int      `json:"ungrouped,omitempty"`
	Notes     []string `json:"notes"`
	Unknown
}

// Summarize scans a queue and groups its messages by fields such as [ByError]. The default is by cause, error, queue
// and key. After an error, the summary covers the messages scanned until then.
func Summarize(ctx context.Context, t Topic, role topology.Role, o PeekOptions, fields ...string) (Summary, error) {
	return summarize(fields, func(each func(*Message) error) (PeekResult, error) {
		o.Each = each
		return t.Peek(ctx, role, o)
	})
}

// summarize groups the messages that scan passes to each.
func summarize(fields []string, scan func(each func(*Message) error) (PeekResult, error)) (Summary, error) {
	s := Summary{Groups: []Group{}}
	by, err := newGrouping(fields)
	if err != nil {
		return s, err
	}
	groups, finder, inputs := map[string]Group{}, inputFinder{}, map[string]uint64{}
	add := func(g Group) {
		g = by.masking(inputs[g.template]).withoutInputs(g)
		if known, ok := groups[g.ID]; ok {
			groups[g.ID] = known.plus(g)
		} else if len(groups) < maxGroups {
			groups[g.ID] = g
		} else {
			s.Ungrouped++
		}
	}
	withoutErrors := missingErrors{}
	each := func(msg *Message) error {
		s.Matched++
		withoutErrors.count(msg)
		g := by.groupOf(msg)
		// A full summary merges no groups, because their ids could then select messages that it has left out.
		if len(groups) < maxGroups && finder.learn(g) != inputs[g.template] {
			inputs[g.template] = finder.learn(g)
			for id, old := range groups {
				if old.template == g.template && by.masking(inputs[g.template]).withoutInputs(old).ID != id {
					delete(groups, id)
					add(old)
				}
			}
		}
		add(g)
		return nil
	}
	peek, err := scan(each)
	s.Found, s.Scanned, s.Missed, s.Notes = peek.Found, peek.Scanned, peek.Missed, append([]string{}, peek.Notes...)
	s.Lost, s.Unknown = peek.Lost, peek.Unknown
	s.Notes = append(s.Notes, withoutErrors.notes()...)
	if s.Ungrouped > 0 {
		s.Notes = append(s.Notes, fmt.Sprintf("only the first %s groups are counted, which leaves out %s; "+
			"group by fewer fields, or add a filter.", FormatCount(maxGroups), MessageCount(s.Ungrouped)))
	}
	for _, g := range groups {
		if len(g.Errors) == 1 { // Error and Example say it
			g.Errors = nil
		}
		s.Groups = append(s.Groups, g)
	}
	slices.SortFunc(s.Groups, func(a, b Group) int { return cmp.Or(b.Count-a.Count, cmp.Compare(a.ID, b.ID)) })
	return s, err
}
