package actionlog

import (
	"cmp"
	"maps"
	"slices"
)

// withEarlier returns a run's line with the results of the earlier runs of its batch added. A batch is done only if
// all its runs are.
func withEarlier(line, earlier Line) Line {
	if earlier.Run == "" {
		return line
	}

	line.Confirmed += earlier.Confirmed
	line.Error = cmp.Or(line.Error, earlier.Error)
	line.Counts = sumCounts(line.Counts, earlier.Counts)

	groups := map[string]string{}
	maps.Copy(groups, earlier.Groups)
	maps.Copy(groups, line.Groups)
	line.Groups = groups

	// A run that has not ended has no result.
	worstFirst := []string{"", resultStopped, resultPartial, resultDone}
	if slices.Index(worstFirst, earlier.Result) < slices.Index(worstFirst, line.Result) {
		line.Result = earlier.Result
	}
	return line
}

func sumCounts(a, b *Counts) *Counts {
	if a == nil || b == nil {
		return cmp.Or(a, b)
	}
	return &Counts{
		Done:        a.Done + b.Done,
		Failed:      a.Failed + b.Failed,
		Unconfirmed: a.Unconfirmed + b.Unconfirmed,
		Missed:      a.Missed + b.Missed,
		Lost:        a.Lost + b.Lost,
	}
}
