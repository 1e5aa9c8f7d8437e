package progress

import (
	"cmp"
	"math"
	"slices"
	"sort"
	"time"
)

// minRunBytes is the size of the shortest encoded run.
const minRunBytes = 2

// MaxRuns bounds the number of runs that metadata of this many characters can list.
func MaxRuns(limit int) int { return base64Encoding.DecodedLen(limit) / minRunBytes }

// Fit returns a state that [State.Encode] can store in limit characters without lowering its mark, if there is one. If
// s has too many runs, Fit joins neighbours. It keeps the largest settled ranges, and the others become unsettled. A
// lower mark would instead unsettle all later offsets, however many they are.
//
// A reader then repeats scattered records, so Fit is not for a partition whose order matters.
func (s State) Fit(limit int) State {
	fits := func(s State) bool {
		_, loweredBy := s.encode(limit, 0)
		return loweredBy == 0
	}
	if fits(s) {
		return s
	}

	// Join the runs that cannot fit in any case. That makes the search short.
	s = s.joined(s.rankBorders(MaxRuns(limit)))

	borders := s.rankBorders(len(s.Unsettled))
	tooMany := sort.Search(len(borders)+1, func(n int) bool { return !fits(s.joined(borders[:n])) })
	return s.joined(borders[:max(0, tooMany-1)])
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

// joined returns the state without due times, and with only the given borders between its runs.
func (s State) joined(borders []border) State {
	isKept := make([]bool, len(s.Unsettled))
	for _, b := range borders {
		isKept[b.index] = true
	}

	runs := make([]Run, 0, len(borders)+1)
	for i, r := range s.Unsettled {
		if i == 0 || isKept[i] {
			r.Due = time.Time{}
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
		last.To = r.To
	}

	s.Unsettled = runs
	return s
}
