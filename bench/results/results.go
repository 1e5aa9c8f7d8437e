// Package results writes benchmark results, such as bench/results.json and bench/provider.json, and reads the machine's
// load.
package results

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
)

// Figure is one number.
type Figure struct {
	Name string `json:"name"`
	// Value is this module's measurement, and Baseline is the measurement that it is compared with, in the same unit.
	Value    float64 `json:"value"`
	Unit     string  `json:"unit"`
	Baseline float64 `json:"baseline"`
	// Ratio is Value divided by Baseline. If several pairs were measured, it is the median of their ratios.
	Ratio float64 `json:"ratio"`
}

// Compare builds a figure from one value and one baseline per round. It takes the median of the rounds' ratios, so that
// a change in the machine's load cancels out.
func Compare(name string, values, baselines []float64) Figure {
	ratios := make([]float64, len(values))
	for i := range values {
		ratios[i] = values[i] / baselines[i]
	}
	return Figure{
		Name: name, Unit: "messages/s", Value: median(values), Baseline: median(baselines), Ratio: median(ratios),
	}
}

func median(values []float64) float64 {
	sorted := slices.Sorted(slices.Values(values))
	return (sorted[(len(sorted)-1)/2] + sorted[len(sorted)/2]) / 2
}

// Write writes figures to a file.
func Write(path string, figures []Figure) error {
	text, err := json.MarshalIndent(figures, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding the results: %w", err)
	}
	if err := os.WriteFile(path, append(text, '\n'), 0o644); err != nil {
		return fmt.Errorf("writing the results: %w", err)
	}
	return nil
}

// LoadAverage returns the machine's one-minute load average, or "?" if it is unknown.
func LoadAverage() string {
	text, err := os.ReadFile("/proc/loadavg")
	if err != nil {
		return "?"
	}
	first, _, _ := strings.Cut(string(text), " ")
	return first
}
