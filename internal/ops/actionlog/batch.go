package actionlog

import (
	"cmp"
	"maps"
	"slices"
)

// batch is the runs of one replay of all topics, which can overlap.
type batch struct {
	// ended sums up the runs that have ended. running has the start lines of the others, by run.
	ended   Line
	running map[string]Line
}

// add notes the start line or the end line of a run.
func (b *batch) add(line Line) {
	if line.Event == eventEnd {
		delete(b.running, line.Run)
		b.ended = withEarlier(line, b.ended)
		return
	}

	if b.running == nil {
		b.running = map[string]Line{}
	}
	b.running[line.Run] = line
}

// sum returns one line for the whole batch.
func (b *batch) sum() Line {
	sum := b.ended
	for _, line := range slices.SortedFunc(maps.Values(b.running), func(x, y Line) int { return x.Time.Compare(y.Time) }) {
		sum = withEarlier(line, sum)
	}
	if sum.Preview == nil { // an older release wrote the lines
		return sum
	}

	// The runs that never started have no lines.
	sum.Confirmed = sum.Preview.Selected
	return sum.withPreview()
}

// withEarlier returns a run's line with the results of the earlier runs of its batch added. A batch is done only if
// all its runs are.
func withEarlier(line, earlier Line) Line {
	if earlier.Run == "" {
		return line
	}

	line.Confirmed += earlier.Confirmed
	line.Error = cmp.Or(line.Error, earlier.Error)
	line.CancelledBy = cmp.Or(line.CancelledBy, earlier.CancelledBy)
	line.Counts = sumCounts(line.Counts, earlier.Counts)
	line.Errors = appendNew(earlier.Errors, line.Errors...)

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

// appendNew returns the list with the texts that it lacks, unless they are empty. It does not write to the list.
func appendNew(list []string, texts ...string) []string {
	for _, text := range texts {
		if text != "" && !slices.Contains(list, text) {
			list = append(slices.Clip(list), text)
		}
	}
	return list
}
