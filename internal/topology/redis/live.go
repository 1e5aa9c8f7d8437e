package redis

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
	// Length includes acked entries. FirstID is that of the oldest entry, and "" if there is none.
	Length  int64
	FirstID string
	// BodyField is [GuessBodyField] of the newest entry.
	BodyField string
	Groups    []Group
}

// Group is a live consumer group.
type Group struct {
	Name string
	// Unread entries were never delivered; -1 is unknown. Waiting and InFlight are the pending ones.
	Unread, Waiting, InFlight int64
	// OldestID is that of the oldest entry that is not acked; "" if there is none, or if it is unknown.
	OldestID string
	// Active counts the consumers that were seen within [ActiveWithin].
	Active int
	// Trimmed counts pending entries that the stream no longer has, and Abandoned those in flight that have been idle for
	// [AbandonedAfter]. Both are lower bounds.
	Trimmed, Abandoned int
	// Skips: the group's position is beyond the ids that new entries get.
	Skips bool
	// AckedFirst: the group has acked the stream's oldest entry.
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

// GuessBodyField is the default field if an entry has it, or else "data" or "body", or else its largest field that does not
// look like a header.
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
