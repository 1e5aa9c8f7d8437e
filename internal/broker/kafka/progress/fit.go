package progress

import (
	"cmp"
	"math"
	"slices"
)

// Fit returns the most exact metadata for s that fits into limit characters, and the number of settled offsets that its
// reader would repeat. It takes the first of these that fits:
//
//  1. The plain form, which every release reads, with as many due times as fit.
//  2. The dense form, with due times as exact as fit.
//  3. The same with lower retry counts for the last runs.
//  4. Joined neighbours. The largest settled ranges stay, and the others become unsettled. A lower mark would instead
//     unsettle all later offsets, however many they are.
//
// A reader then repeats scattered records, so Fit is not for a partition whose order matters.
func (s State) Fit(limit int) (metadata string, repeats int64) {
	if s.fitsPlain(limit) {
		metadata, _ = s.Encode(limit)
		return metadata, 0
	}

	if s.countGaps() < MaxDenseRuns {
		if metadata, ok := s.encodeDense(limit, Dense); ok {
			return metadata, 0
		}
		if metadata, ok := s.encodeWithLowerCounts(limit); ok {
			return metadata, 0
		}
	}
	return s.encodeJoined(limit)
}

// countGaps counts the settled ranges between the runs.
func (s State) countGaps() (n int) {
	for i := 1; i < len(s.Unsettled); i++ {
		if s.Unsettled[i-1].To < s.Unsettled[i].From {
			n++
		}
	}
	return n
}

func (s State) fitsPlain(limit int) bool {
	_, loweredBy := s.encode(limit, 0)
	return loweredBy == 0
}

func (s State) fitsDense(limit int) bool {
	_, ok := s.denseFields(s.ranges(), limit, Dense)
	return ok
}

// encodeWithLowerCounts keeps as many exact retry counts as fit. The first records keep theirs, because they are
// nearest to their last attempt.
func (s State) encodeWithLowerCounts(limit int) (metadata string, ok bool) {
	s.Unsettled = s.withExactCounts(MaxDenseRuns).ranges()
	if !s.withExactCounts(0).fitsDense(limit) {
		return "", false
	}

	exact := mostThatFit(len(s.Unsettled), func(n int) bool {
		return s.withExactCounts(n).fitsDense(limit - dueTimeReserve)
	})
	return s.withExactCounts(exact).encodeDense(limit, Dense)
}

// withExactCounts returns the state with the retry counts of only its first n runs. The later runs that have been
// retried get the lowest count among them.
func (s State) withExactCounts(n int) State {
	if n >= len(s.Unsettled) {
		return s
	}

	lowest := math.MaxInt
	for _, r := range s.Unsettled[n:] {
		if r.Retries > 0 {
			lowest = min(lowest, r.Retries)
		}
	}

	s.Unsettled = slices.Clone(s.Unsettled)
	for i := n; i < len(s.Unsettled); i++ {
		s.Unsettled[i].Retries = min(s.Unsettled[i].Retries, lowest)
	}
	return s
}

// encodeJoined keeps as many borders between runs as fit.
func (s State) encodeJoined(limit int) (metadata string, repeats int64) {
	fits := func(s State) bool { return s.fitsDense(limit-dueTimeReserve) || s.fitsPlain(limit) }

	// First join the runs that cannot fit in any case. That makes the search short. A border rarely takes less than a
	// character.
	stored := s
	for n := max(1, limit); n < len(s.Unsettled); n *= 2 {
		if candidate := s.joined(s.rankBorders(n)); !fits(candidate) {
			stored = candidate
			break
		}
	}

	borders := stored.rankBorders(len(stored.Unsettled))
	kept := mostThatFit(len(borders), func(n int) bool { return fits(stored.joined(borders[:n])) })
	stored = stored.joined(borders[:kept])

	unsettled := s.Count(0, s.Mark)
	repeats = stored.Count(0, s.Mark) - unsettled
	form := Dense
	if repeats > 0 {
		form = Joined
	}
	if metadata, ok := stored.encodeDense(limit, form); ok {
		return metadata, repeats
	}

	// The broker allows so little metadata that the tables of the dense form cost more than they save.
	metadata, loweredBy := stored.Encode(limit)
	return metadata, stored.Count(0, s.Mark-loweredBy) + loweredBy - unsettled
}

// mostThatFit returns the largest number up to most that fits, or else 0. Each try compresses a list, so it accepts a
// number that is 2% too low.
func mostThatFit(most int, fits func(int) bool) int {
	best := 0
	for tooMany := most + 1; tooMany-best > 1+best/50; {
		if n := (best + tooMany) / 2; fits(n) {
			best = n
		} else {
			tooMany = n
		}
	}
	return best
}

// MayBeJoined reports whether [State.Fit] may have added settled offsets to the run.
func (r Run) MayBeJoined() bool { return r.To-r.From > 1 && r.History == History{} }

// CountCertain returns the number of offsets in [start, end) that the runs list, and that were surely unsettled.
func (s State) CountCertain(start, end int64) (n int64) {
	for _, r := range s.Unsettled[s.firstRunAbove(start):] {
		if r.From >= end {
			break
		}
		if !r.MayBeJoined() {
			n += min(end, r.To) - max(start, r.From)
		}
	}
	return n
}

// border lies between the run with this index and the run before it.
type border struct {
	index int
	worth int64
}

// rankBorders returns the n borders that are most worth keeping, best first. Among equals, the earlier is better.
func (s State) rankBorders(n int) []border {
	best := make([]border, 0, 2*n+1)
	trim := func() {
		slices.SortFunc(best, func(a, b border) int {
			return cmp.Or(cmp.Compare(b.worth, a.worth), cmp.Compare(a.index, b.index))
		})
		best = best[:min(n, len(best))]
	}

	// A border that is worth no more than floor has n better ones.
	floor := int64(-1)
	for i := 1; i < len(s.Unsettled) && n > 0; i++ {
		if worth := worthBetween(s.Unsettled[i-1], s.Unsettled[i]); worth > floor {
			best = append(best, border{i, worth})
		}
		if len(best) == cap(best) {
			trim()
			floor = best[n-1].worth
		}
	}

	trim()
	return best
}

// worthBetween estimates the handler calls that a reader repeats if two runs are joined.
func worthBetween(left, right Run) int64 {
	// Without its crash count, a record could crash the process forever.
	if left.Crashes > 0 || right.Crashes > 0 {
		return math.MaxInt64
	}

	settled := right.From - left.To
	if settled == 0 {
		return 0
	}

	// Both runs also lose their retry counts. A repeated ack is worse than an extra retry, so it counts twice.
	worth := 2 * settled
	for _, r := range [...]Run{left, right} {
		if r.Retries > 0 {
			worth += r.To - r.From
		}
	}
	return worth
}

// joined returns the state with only the given borders between its runs.
func (s State) joined(borders []border) State {
	isKept := make([]bool, len(s.Unsettled))
	for _, b := range borders {
		isKept[b.index] = true
	}

	runs := make([]Run, 0, len(borders)+1)
	for i, r := range s.Unsettled {
		if i == 0 || isKept[i] {
			runs = append(runs, r)
			continue
		}

		// No record may get a higher count than its own, because it would be dead-lettered early.
		last := &runs[len(runs)-1]
		if last.To < r.From {
			last.History = History{}
		}
		last.Retries = min(last.Retries, r.Retries)
		last.Crashes = min(last.Crashes, r.Crashes)
		if r.Due.Before(last.Due) {
			last.Due = r.Due
		}
		last.To = r.To
	}

	s.Unsettled = runs
	return s
}
