package ops

import "cmp"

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
