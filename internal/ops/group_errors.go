package ops

import (
	"cmp"
	"slices"
	"strings"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// maxGroupErrors is the length of [Group].Errors.
const maxGroupErrors = 5

// ErrorOf returns a message's error as a summary shows it, or its cause if it has no error.
func ErrorOf(msg *Message) string {
	g := defaultGrouping.groupOf(msg)
	return cmp.Or(g.Error, g.Cause)
}

// wholeError is an entry of [Group].Errors. It masks every quotation, because any of them may be a message's input.
func wholeError(masked, cause string) string {
	parts := slices.Clone(recentQuotations.get(masked, splitQuotations))
	for i := 1; i < len(parts); i += 2 {
		parts[i] = "#"
	}

	text := strings.TrimPrefix(strings.Join(parts, ""), cause+": ")
	return truncate(topology.Shorten(text, maxGroupTextBytes), maxGroupTextBytes)
}

// plusErrors returns the group with the whole errors of another group too.
func (g Group) plusErrors(other Group) Group {
	for _, text := range other.Errors {
		if i, isListed := slices.BinarySearch(g.Errors, text); !isListed {
			g.Errors = slices.Insert(g.Errors, i, text)
		}
	}

	g.HasMoreErrors = g.HasMoreErrors || other.HasMoreErrors || len(g.Errors) > maxGroupErrors
	g.Errors = g.Errors[:min(len(g.Errors), maxGroupErrors)]
	return g
}

// NoteGroupErrors returns a filter that selects the same messages. For each of these group ids that has a selected
// message, it adds the group's error to errorsByID, or its cause if it has no error.
func NoteGroupErrors(filter Filter, ids []string, errorsByID map[string]string) Filter {
	if filter == nil || len(ids) == 0 {
		return filter
	}
	pending := map[string]grouping{}
	for _, id := range ids {
		if by, ok := groupingOf(id); ok {
			pending[id] = by
		}
	}
	return func(msg *Message) bool {
		if !filter(msg) {
			return false
		}
		groups := map[string]Group{}
		for id, by := range pending {
			g, isKnown := groups[by.suffix]
			if !isKnown {
				g = by.groupOf(msg)
				groups[by.suffix] = g
			}
			if g.ID == id {
				delete(pending, id)
				if text := cmp.Or(g.Error, g.Cause); text != "" {
					errorsByID[id] = text
				}
			}
		}
		return true
	}
}
