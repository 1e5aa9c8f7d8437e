package main

import (
	"fmt"
	"io"
	"runtime"
	"slices"
	"strconv"
	"text/tabwriter"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
)

// row is a figure with its value in each run. The field ours has the values of the code under test, and bare the values
// of its baseline. The runs with the same index form a pair.
type row struct {
	figure
	ours, bare []float64
	load       string // the load average when the first run began
}

// mapPairs applies f to each pair of runs.
func (r row) mapPairs(f func(ours, bare float64) float64) []float64 {
	list := make([]float64, len(r.ours))
	for i := range list {
		list[i] = f(r.ours[i], r.bare[i])
	}
	return list
}

func (r row) ratios() []float64 {
	return r.mapPairs(func(ours, bare float64) float64 { return ours / bare })
}

// value returns the median of our runs or, with isDifference, of their differences from the bare runs.
func (r row) value() float64 {
	if r.isDifference {
		return median(r.mapPairs(func(ours, bare float64) float64 { return ours - bare }))
	}
	return median(r.ours)
}

// verdict states the goal and whether it was reached, or returns "" if there is no goal.
func (r row) verdict() string {
	switch {
	case r.goal == 0:
		return ""
	case r.isDifference:
		return "at most " + formatNumber(r.goal) + ": " + goalStatus(r.value() <= r.goal)
	default:
		return "at least " + strconv.FormatFloat(r.goal, 'f', 2, 64) + ": " + goalStatus(median(r.ratios()) >= r.goal)
	}
}

func goalStatus(isReached bool) string {
	if isReached {
		return "reached"
	}
	return "MISSED"
}

func median(list []float64) float64 {
	sorted := slices.Sorted(slices.Values(list))
	middle := len(sorted) / 2
	if len(sorted)%2 == 1 {
		return sorted[middle]
	}
	return (sorted[middle-1] + sorted[middle]) / 2
}

// formatNumber formats a figure with two decimals, or with none from a magnitude of 100.
func formatNumber(f float64) string {
	if f >= 100 || f <= -100 {
		return strconv.FormatFloat(f, 'f', 0, 64)
	}
	return strconv.FormatFloat(f, 'f', 2, 64)
}

// printTable prints the figures for people.
func printTable(out io.Writer, p *testbed, loadBefore string, rows []row) error {
	fmt.Fprintf(out, "\nRabbitMQ %s, %s %s/%s, %d CPUs. Each run: %d messages of %d bytes, persistent, in a quorum queue. Medians of pairs of runs, by turns.\n",
		p.version, runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.NumCPU(), p.messages, bodySize)
	fmt.Fprintf(out, "Load average before the benchmark: %s\n", loadBefore)
	if isBusy(loadBefore) {
		fmt.Fprintln(out, "THE MACHINE WAS BUSY: take none of these figures for more than a hint.")
	}
	fmt.Fprintln(out)
	w := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	fmt.Fprintln(w, "figure\tvalue\tbare\tunit\tratio\tpairs\tratios of the pairs\tload\tgoal")
	for _, r := range rows {
		ratios := r.ratios()
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%.3f\t%d\t%.3f to %.3f\t%s\t%s\n",
			r.name, formatNumber(r.value()), formatNumber(median(r.bare)), r.unit,
			median(ratios), len(ratios), slices.Min(ratios), slices.Max(ratios), r.load, r.verdict())
	}
	return w.Flush()
}

// writeResults writes the figures for programs. The value of a figure whose unit says "above the bare loop" is the median
// of the pairs' differences.
func writeResults(path string, rows []row) error {
	figures := make([]results.Figure, len(rows))
	for i, r := range rows {
		figures[i] = results.Figure{Name: r.name, Value: r.value(), Unit: r.unit, Baseline: median(r.bare), Ratio: median(r.ratios())}
	}
	return results.Write(path, figures)
}
