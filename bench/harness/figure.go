package harness

import (
	"fmt"
	"math"
	"slices"
)

// MessagesPerSecond is the unit of a rate.
const MessagesPerSecond = "messages/s"

// Figure is one number.
type Figure struct {
	Name string `json:"name"`
	// Value is this module's measurement, and Baseline is the measurement that it is compared with, in the same unit.
	Value    float64 `json:"value"`
	Unit     string  `json:"unit"`
	Baseline float64 `json:"baseline"`
	// Ratio is Value divided by Baseline, or 0 without a baseline. Of several rounds, it is the median of their ratios.
	Ratio  float64 `json:"ratio"`
	Rounds int     `json:"rounds"`
	// Load is the machine's load average when the figure was computed.
	Load float64 `json:"load"`
	// Goal states a goal and whether it was reached.
	Goal string `json:"goal,omitempty"`
	Note string `json:"note,omitempty"`
}

// Single returns the figure of one run. A baseline of 0 is none.
func Single(name, unit string, value, baseline float64) Figure {
	f := Figure{Name: name, Unit: unit, Value: value, Baseline: baseline, Rounds: 1, Load: loadAverage()}
	if baseline != 0 {
		f.Ratio = value / baseline
	}
	return f
}

// Compare returns the figure of several rounds, each with a value and a baseline. It takes the median of the rounds'
// ratios, so that a change in the machine's load cancels out.
func Compare(name, unit string, values, baselines []float64) Figure {
	f := Single(name, unit, median(values), median(baselines))
	ratios := combine(values, baselines, func(value, baseline float64) float64 { return value / baseline })
	f.Ratio, f.Rounds = median(ratios), len(ratios)
	f.Note = fmt.Sprintf("ratios %.3f to %.3f", slices.Min(ratios), slices.Max(ratios))
	return f
}

// Difference is like Compare, but the figure's value is the median of the rounds' differences.
func Difference(name, unit string, values, baselines []float64) Figure {
	f := Compare(name, unit, values, baselines)
	f.Value = median(combine(values, baselines, func(value, baseline float64) float64 { return value - baseline }))
	return f
}

// AtMost adds an upper limit for the value. 0 is no goal.
func (f Figure) AtMost(limit float64) Figure { return f.withGoal("at most", limit, f.Value <= limit) }

// RatioAtLeast adds a lower limit for the ratio. 0 is no goal.
func (f Figure) RatioAtLeast(limit float64) Figure {
	return f.withGoal("ratio at least", limit, f.Ratio >= limit)
}

func (f Figure) withGoal(kind string, limit float64, isReached bool) Figure {
	verdict := "MISSED"
	if isReached {
		verdict = "reached"
	}
	if limit != 0 {
		f.Goal = fmt.Sprintf("%s %s: %s", kind, formatNumber(limit), verdict)
	}
	return f
}

func combine(values, baselines []float64, f func(value, baseline float64) float64) []float64 {
	list := make([]float64, len(values))
	for i := range list {
		list[i] = f(values[i], baselines[i])
	}
	return list
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// formatNumber keeps three digits, or all before the point. It shows 0 as a dash.
func formatNumber(f float64) string {
	switch {
	case f == 0:
		return "-"
	case math.Abs(f) >= 100:
		return fmt.Sprintf("%.0f", f)
	default:
		return fmt.Sprintf("%.3g", f)
	}
}
