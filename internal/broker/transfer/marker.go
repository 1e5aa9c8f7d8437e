package transfer

import (
	"maps"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// Marker decides which groups of a stream skip each message of one replay. Groups and topics can be renamed, and their
// names reused, so a group skips a message only if it cannot be the group that failed. The zero Marker marks nothing.
type Marker struct {
	work topology.ManifestQueue
	// namedAt has the time since which each group has had its name.
	namedAt map[string]time.Time
	// full is the mark that lists every other group.
	full topology.ReplayMark
	// hasDoubted is true once a message of the topic has reached another group's handler.
	hasDoubted bool
}

// NewMarker returns the Marker of a replay to a work queue. namedAt has each group of the stream, with the time since
// which it has had its name. listedAt is the [topology.ReplayMark.ListedAt].
func NewMarker(work topology.ManifestQueue, namedAt map[string]time.Time, listedAt time.Time) Marker {
	group := work.Reader()
	if _, exists := namedAt[group]; !exists {
		return Marker{}
	}

	others := slices.DeleteFunc(slices.Sorted(maps.Keys(namedAt)), func(name string) bool { return name == group })
	full := topology.ReplayMark{Topic: work.Name, Group: group, Skip: others, ListedAt: listedAt}
	if full.Encode() == "" {
		return Marker{}
	}
	return Marker{work: work, namedAt: namedAt, full: full}
}

// IsActive reports whether any message can get a mark.
func (m *Marker) IsActive() bool { return len(m.full.Skip) > 0 }

// Size is the size of the largest mark, without its seal.
func (m *Marker) Size() int { return len(m.full.Encode()) }

// Mark returns the mark of a dead letter with these headers, without its seal. The mark may skip no group.
func (m *Marker) Mark(headers map[string]any, storedAt time.Time) topology.ReplayMark {
	if !m.IsActive() || headers[topology.HeaderFailedIn] != m.work.Name {
		return topology.ReplayMark{}
	}

	mark := m.full
	mark.Skip = m.healthyGroups(m.work.RecordedGroup(headers), failureTime(headers, storedAt))

	m.hasDoubted = m.hasDoubted || len(mark.Skip) < len(m.full.Skip)
	return mark
}

// healthyGroups returns the other groups that cannot be the group that failed. failedGroup is its name at failedAt, or
// "" if the dead letter does not say.
func (m *Marker) healthyGroups(failedGroup string, failedAt time.Time) []string {
	hasKeptName := func(group string) bool {
		namedAt, exists := m.namedAt[group]
		return exists && !namedAt.After(failedAt)
	}

	if failedGroup == "" {
		if m.work.HasDefaultReader() && hasKeptName(m.full.Group) {
			return m.full.Skip
		}
		return nil
	}

	// If the failed group has lost its name, it may be any group that was named after the failure.
	isFound := hasKeptName(failedGroup)
	return slices.DeleteFunc(slices.Clone(m.full.Skip), func(group string) bool {
		return group == failedGroup || !isFound && !hasKeptName(group)
	})
}

// failureTime returns the latest time at which a dead letter can have failed. storedAt is exact unless the dead letter
// was moved. The header survives a move, but has only whole seconds.
func failureTime(headers map[string]any, storedAt time.Time) time.Time {
	second, err := time.Parse(time.RFC3339, topology.HeaderText(headers[topology.HeaderFailedAt]))
	if latest := second.Add(time.Second); err == nil && latest.Before(storedAt) {
		return latest
	}
	return storedAt
}

// SkipNote is the end of a note on other groups, if a replay has marked messages.
const SkipNote = " Those that run this release of redeliver skip each message that is known to have failed in " +
	"this topic. Earlier releases and other clients handle them again."

// DoubtNote continues a note on other groups, if a doubt has let one of them handle a message. Otherwise it is "".
func (m *Marker) DoubtNote() string {
	if !m.hasDoubted {
		return ""
	}
	return " Some messages reach more groups, because the topic's present group may not be the group that failed."
}
