package redistopology

import (
	"math"
	"slices"
	"strings"
	"time"
)

// Stream is a live stream.
type Stream struct {
	Name string
	// Expiry is the time until Redis deletes the stream; 0 is never.
	Expiry time.Duration
	// Length includes acked entries. FirstID is the id of the oldest entry, and "" if there is none.
	Length  int64
	FirstID string
	// Gaps is true if XDEL has removed entries after the first one.
	Gaps bool
	// BodyField is [GuessBodyField] of the newest entry.
	BodyField string
	Groups    []Group
}

// Group is a live consumer group.
type Group struct {
	Name string
	// Unread counts the entries that were never delivered; -1 is unknown. Waiting counts the pending entries that
	// wait for a retry, and InFlight counts the other pending entries.
	Unread, Waiting, InFlight int64
	// OldestID is the id of the oldest entry that is not acked; "" if there is none, or if it is unknown.
	OldestID string
	// LastDeliveredID is the group's position.
	LastDeliveredID string
	// Active counts the consumers that were seen within [ActiveWithin]. A consumer with pending entries counts if it
	// was seen within its lease: the idle time after which other consumers may claim its entries.
	Active int
	// Overdue is true if consumers are more than [ActiveWithin] late in checking whether waiting retries are due.
	Overdue bool
	// Missed is a lower bound of the entries that were trimmed before the group read them. MaybeMissed takes its place
	// if the server's counters can be stale.
	Missed, MaybeMissed int64
	// Trimmed counts pending entries that the stream no longer has, and Abandoned those in flight that have been idle for
	// [AbandonedAfter]. Both are lower bounds.
	Trimmed, Abandoned int
	// Skips is true if the group's position is beyond the ids that new entries get.
	Skips bool
	// WasPositioned is true if the group did not reach its position by reading.
	WasPositioned bool
	// AckedFirst is true if the group has acked the stream's oldest entry.
	AckedFirst bool
}

// The times after which a consumer counts as gone, and an entry in flight as abandoned.
const (
	ActiveWithin   = time.Minute
	AbandonedAfter = 2 * MaxLease
)

// Group returns a consumer group of the stream.
func (s Stream) Group(name string) (group Group, found bool) {
	if at := slices.IndexFunc(s.Groups, func(g Group) bool { return g.Name == name }); at >= 0 {
		return s.Groups[at], true
	}
	return group, false
}

// NeverRead reports whether the group is still before the first entry that its stream ever had.
func (g Group) NeverRead() bool { return g.LastDeliveredID == "0-0" }

// StopsTrimming reports whether g has no consumers and prevents the trimming of many or old entries. trimmingGroup
// is the group whose consumers trim the stream, and must have acked the oldest entry.
func (s Stream) StopsTrimming(g Group, trimmingGroup string) bool {
	const minLength, minAge = 1000, 24 * time.Hour
	trimmer, _ := s.Group(trimmingGroup)
	addedAt := AddedAt(s.FirstID)
	return trimmer.AckedFirst && !g.AckedFirst && !g.Skips && g.Active == 0 &&
		(s.Length >= minLength || !addedAt.IsZero() && time.Since(addedAt) > minAge)
}

// GuessBodyField guesses which field of an entry holds the body. It prefers [DefaultBodyField], then "data" or
// "body", then the largest field that does not look like a header.
func GuessBodyField(fields []string) string {
	guess, largest := DefaultBodyField, -1
	for i := 0; i+1 < len(fields); i += 2 {
		switch name, size := fields[i], len(fields[i+1]); {
		case name == DefaultBodyField:
			return name
		case name == "data", name == "body":
			guess, largest = name, math.MaxInt
		case size > largest && !strings.HasPrefix(name, "x-") && ValidateName("field", name) == nil:
			guess, largest = name, size
		}
	}
	return guess
}
