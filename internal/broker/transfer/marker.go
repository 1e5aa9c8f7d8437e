package transfer

import (
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Marker decides which groups of a stream skip each message of one replay. Groups and topics can be renamed, and their
// names reused, so a group skips a message only if it cannot be the group that failed. The zero Marker marks nothing.
type Marker struct {
	work topology.ManifestQueue
	// namedAt has a time since which each group has had its name. It lacks a group if that time is unknown.
	namedAt map[string]time.Time
	// full is the mark that lists every other group. size is its encoded size, or 0 if it is useless or too large.
	full topology.ReplayMark
	size int
	// hasDoubted is true once a message of the topic has reached another group's handler.
	hasDoubted bool
}

// NewMarker returns the Marker of a replay to a work queue, whose stream has these groups. listedAt is the
// [topology.ReplayMark.ListedAt].
func NewMarker(work topology.ManifestQueue, groups []string, namedAt map[string]time.Time, listedAt time.Time) Marker {
	own := work.Reader()
	if !slices.Contains(groups, own) {
		return Marker{}
	}

	others := slices.DeleteFunc(slices.Sorted(slices.Values(groups)), func(group string) bool { return group == own })
	full := topology.ReplayMark{Topic: work.Name, Group: own, Skip: others, ListedAt: listedAt}
	return Marker{work: work, namedAt: namedAt, full: full, size: len(full.Encode())}
}

// IsActive reports whether any message can get a mark.
func (m *Marker) IsActive() bool { return m.size > 0 }

// Size is the size of the largest mark, without its seal.
func (m *Marker) Size() int { return m.size }

// Mark returns the mark of a dead letter with these headers, without its seal. The mark may skip no group.
func (m *Marker) Mark(headers map[string]any, storedAt time.Time) topology.ReplayMark {
	if !m.IsActive() || headers[topology.HeaderFailedIn] != m.work.Name {
		return topology.ReplayMark{}
	}

	suspects := m.Suspects(headers, storedAt)
	if len(suspects) == 0 {
		return m.full
	}
	m.hasDoubted = true

	mark := m.full
	mark.Skip = slices.DeleteFunc(slices.Clone(mark.Skip), func(group string) bool {
		return slices.Contains(suspects, group)
	})
	return mark
}

// Suspects returns the other groups that may be the group in which a dead letter of the topic failed.
func (m *Marker) Suspects(headers map[string]any, storedAt time.Time) []string {
	if len(m.full.Skip) == 0 || headers[topology.HeaderFailedIn] != m.work.Name {
		return nil
	}

	failedGroup := m.work.RecordedGroup(headers)
	failedAt := failureTime(headers, storedAt)
	hasKeptName := func(group string) bool {
		namedAt, isKnown := m.namedAt[group]
		return isKnown && !namedAt.After(failedAt)
	}

	if failedGroup == "" {
		if m.work.HasDefaultReader() && hasKeptName(m.full.Group) {
			return nil
		}
		return m.full.Skip
	}

	// If the failed group has lost its name, it may be any group that was named after the failure.
	isFound := hasKeptName(failedGroup)
	var suspects []string
	for _, group := range m.full.Skip {
		if group == failedGroup || !isFound && !hasKeptName(group) {
			suspects = append(suspects, group)
		}
	}
	return suspects
}

// failureTime returns the earliest time at which a dead letter can have failed. The header has only whole seconds, but
// storedAt may be the time of a move or an import.
func failureTime(headers map[string]any, storedAt time.Time) time.Time {
	timeIn := func(header string) time.Time {
		at, _ := time.Parse(time.RFC3339, topology.HeaderText(headers[header])) // zero is unknown
		return at
	}

	earliest := timeIn(topology.HeaderFailedAt)
	if publishedAt := timeIn(topology.HeaderTimestamp); publishedAt.Truncate(time.Second).Equal(earliest) {
		earliest = publishedAt
	}

	if earliest.IsZero() || storedAt.Before(earliest) {
		return storedAt
	}
	return earliest
}

// SkipNote is the end of a note on other groups, if a replay has marked messages.
const SkipNote = " Those that use redeliver skip each message that is known to have failed in this topic. " +
	"Other clients handle them again."

// DoubtNote continues a note on other groups, if a doubt has let one of them handle a message. Otherwise it is "".
func (m *Marker) DoubtNote() string {
	if !m.hasDoubted {
		return ""
	}
	return " Some messages reach more groups, because the topic's present group may not be the group that failed."
}
