package progress

import (
	"math"
	"math/bits"
	"sort"
	"time"
)

// maxShift makes one step longer than maxTicks.
const maxShift = 40

// dueTimeReserve is how many characters suffice to give all runs the earliest due time.
const dueTimeReserve = 80

// lastSteps has the steps of the last due time for each retry count. A due time is stored as a change from the previous
// run with the same count, because that run has failed at about the same time, and has the same delay.
type lastSteps [16]int64

func (l *lastSteps) of(r Run) *int64 { return &l[min(r.Retries, len(l)-1)] }

// encodeDueTimes returns the due times of the dense form, in the shortest steps that fit into space bytes. It returns
// nothing if none fit.
//
// It rounds down, because a restart may end a wait early, but must not delay a retry that is due. A step is a power of
// two, so the next owner does not round the same times again.
func encodeDueTimes(runs []Run, space int) []byte {
	ticks := make([]int64, len(runs))
	earliest := int64(math.MaxInt64)
	latest := int64(0)
	for i, r := range runs {
		if !r.Due.IsZero() {
			ticks[i] = ticksOf(r.Due)
			earliest = min(earliest, ticks[i])
			latest = max(latest, ticks[i])
		}
	}
	if latest == 0 {
		return nil
	}

	encode := func(shift int) []byte {
		var last lastSteps
		column := make([]byte, 0, len(runs))
		for i, r := range runs {
			if ticks[i] == 0 {
				column = append(column, 0)
				continue
			}
			steps := (ticks[i] - earliest) >> shift
			column = appendNumber(column, 1+zigzag(steps-*last.of(r)))
			*last.of(r) = steps
		}

		fields := appendNumber(nil, earliest)
		fields = appendNumber(fields, int64(shift))
		return appendColumn(fields, column)
	}

	// With the longest step, all runs get the earliest due time. Each shift that fits is lower than those before it.
	var best []byte
	longest := bits.Len64(uint64(latest - earliest)) //nolint:gosec // it is not negative
	sort.Search(longest+1, func(shift int) bool {
		fields := encode(shift)
		if len(fields) > space {
			return false
		}
		best = fields
		return true
	})
	return best
}

// readDueTimes reads the due times of the dense form into the runs with these indexes.
func readDueTimes(in *reader, runs []Run, indexes []int) {
	earliest := in.number(maxTicks)
	shift := in.number(maxShift)
	column := in.column()

	var last lastSteps
	for _, i := range indexes {
		r := runs[i]
		change := column.number(2*maxTicks + 1)
		if change == 0 {
			continue
		}

		steps := *last.of(r) + signed(change-1)
		if steps < 0 || steps > (maxTicks-earliest)>>shift {
			in.hasFailed = true
			return
		}
		*last.of(r) = steps
		runs[i].Due = time.UnixMilli((earliest + steps<<shift) * tickMillis)
	}
	in.hasFailed = in.hasFailed || earliest == 0 || !column.isDone()
}
