// Package progress records which records of a Kafka partition are settled (need no more handling), in the offset and
// the metadata of a commit. Consumers and the cursors of dead-letter queues share this stored format. The package does
// no I/O.
//
// encoding.go has the plain form of the metadata, and dense.go the form for longer lists. fit.go chooses between them.
package progress

import (
	"slices"
	"sort"
	"time"
)

// State is a group's progress in one partition.
type State struct {
	// Mark is the offset from which all offsets are unsettled. The offsets below it are settled, except for the ranges
	// in Unsettled.
	Mark int64
	// Unsettled are in ascending order, do not overlap, and end at or below Mark.
	Unsettled []Run
	// Open says that a consumer works on the partition. If the next owner finds it set, that consumer may have crashed.
	Open bool
	// Loss is zero unless a consumer has recently passed offsets that Kafka had deleted.
	Loss Loss
	// Form says how exact a decoded state is. Encoding ignores it.
	Form Form
}

// Form is the way in which a commit stores a state.
type Form uint8

const (
	// Plain has exact due times, as far as they fit.
	Plain Form = iota
	// Dense lists exactly the unsettled offsets. A due time can be early or missing, and a retry count can be too low.
	Dense
	// Joined is like Dense, but some runs include settled offsets.
	Joined
)

// LossWindow is how long health and status report a loss after a consumer has found it.
const LossWindow = 5 * time.Minute

// Loss counts the offsets that Kafka deleted before they were settled. A commit past them would otherwise leave no
// evidence of the loss.
type Loss struct {
	Offsets int64
	// At is when a consumer last found such offsets. Encoding rounds it down to a second.
	At time.Time
}

// Recent returns the number of offsets within [LossWindow], and 0 after it.
func (l Loss) Recent(now time.Time) int64 {
	if now.Sub(l.At) >= LossWindow {
		return 0
	}
	return l.Offsets
}

// Add counts offsets that a consumer has just found deleted.
func (l *Loss) Add(offsets int64, now time.Time) {
	if offsets > 0 {
		*l = Loss{l.Recent(now) + offsets, now}
	}
}

// Run is a range of unsettled offsets, [From, To). Some of them may have no record.
type Run struct {
	From, To int64
	History
}

// continuesIn reports whether one run can stand for r and the next.
func (r Run) continuesIn(next Run) bool { return r.To == next.From && r.History == next.History }

// History holds the retry state of an unsettled record.
type History struct {
	// Retries is its retry count.
	Retries int
	// Crashes counts its handler calls that began and have not ended.
	Crashes int
	// Due is when its wait ends; zero if it does not wait. Encoding rounds it up to a tenth of a second.
	Due time.Time
}

// Offset is the offset to commit: the lowest unsettled offset.
func (s State) Offset() int64 {
	if len(s.Unsettled) > 0 {
		return s.Unsettled[0].From
	}
	return s.Mark
}

// firstRunAbove returns the index of the first run that ends above an offset.
func (s State) firstRunAbove(offset int64) int {
	return sort.Search(len(s.Unsettled), func(i int) bool { return s.Unsettled[i].To > offset })
}

// Next returns the lowest unsettled offset that is not below the given offset, and its history.
func (s State) Next(offset int64) (int64, History) {
	if i := s.firstRunAbove(offset); i < len(s.Unsettled) {
		return max(offset, s.Unsettled[i].From), s.Unsettled[i].History
	}
	return max(offset, s.Mark), History{}
}

// Settled reports whether an offset is settled.
func (s State) Settled(offset int64) bool {
	next, _ := s.Next(offset)
	return next != offset
}

// Count returns the number of unsettled offsets in [start, end).
func (s State) Count(start, end int64) int64 {
	n := max(0, end-max(start, s.Mark))
	for _, r := range s.Unsettled {
		n += max(0, min(end, r.To)-max(start, r.From))
	}
	return n
}

// Append adds unsettled offsets at or above the mark, and moves the mark to their end. It settles the offsets between
// the old mark and r.From.
func (s *State) Append(r Run) {
	if r.From >= r.To {
		return
	}
	s.Mark = r.To
	if n := len(s.Unsettled); n > 0 && s.Unsettled[n-1].continuesIn(r) {
		s.Unsettled[n-1].To = r.To
		return
	}
	s.Unsettled = append(s.Unsettled, r)
}

// WithoutHistory returns the same offsets without their counts and due times.
func (s State) WithoutHistory() State {
	result := State{Open: s.Open}
	for _, r := range s.Unsettled {
		result.Append(Run{From: r.From, To: r.To})
	}
	result.Mark = s.Mark
	return result
}

// Settle settles the offsets in [from, to). It changes Unsettled in place.
func (s *State) Settle(from, to int64) {
	if from >= to {
		return
	}
	s.Append(Run{From: s.Mark, To: from})
	s.Mark = max(s.Mark, to)
	first := s.firstRunAbove(from)
	last := first
	var remainders []Run
	for ; last < len(s.Unsettled) && s.Unsettled[last].From < to; last++ {
		r := s.Unsettled[last]
		if r.From < from {
			remainders = append(remainders, Run{r.From, from, r.History})
		}
		if r.To > to {
			remainders = append(remainders, Run{to, r.To, r.History})
		}
	}
	s.Unsettled = slices.Replace(s.Unsettled, first, last, remainders...)
}
