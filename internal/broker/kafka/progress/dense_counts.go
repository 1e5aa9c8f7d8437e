package progress

import "math"

// appendCounts appends the retry and crash counts of the dense form.
//
// Under steady traffic, older records have more retries, so a count is best stored as a change from the previous run.
// After a burst, a few counts are mixed at random, and their changes vary more than they do. It takes the shorter way.
func appendCounts(b []byte, runs []Run) []byte {
	best := encodeCounts(runs, false)
	if isNegligible := len(best) < 64; !isNegligible {
		if changes := encodeCounts(runs, true); len(changes) < len(best) {
			best = changes
		}
	}
	return append(b, best...)
}

func encodeCounts(runs []Run, isRelative bool) []byte {
	column := make([]byte, 0, len(runs))
	previous := 0
	for _, r := range runs {
		if r.MayBeJoined() {
			continue
		}

		column = appendFlagged(column, zigzag(int64(r.Retries-previous)), r.Crashes > 0)
		if r.Crashes > 0 {
			column = appendNumber(column, int64(r.Crashes))
		}
		if isRelative {
			previous = r.Retries
		}
	}
	return appendColumn(appendFlag(nil, isRelative), column)
}

// readCounts reads the counts of the dense form into the runs with these indexes.
func readCounts(in *reader, runs []Run, indexes []int) {
	isRelative := in.number(1) == 1
	column := in.column()

	previous := int64(0)
	for _, i := range indexes {
		change, hasCrashes := column.flagged(2 * math.MaxInt32)
		retries := previous + signed(change)
		if retries < 0 || retries > math.MaxInt32 {
			in.hasFailed = true
			return
		}

		runs[i].Retries = int(retries)
		if hasCrashes {
			runs[i].Crashes = int(column.number(math.MaxInt32))
		}
		if isRelative {
			previous = retries
		}
	}
	in.hasFailed = in.hasFailed || !column.isDone()
}
