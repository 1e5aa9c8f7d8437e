package main

import (
	"encoding/json"
	"fmt"
	"io/fs"
	"math"
	"slices"
	"strconv"
	"strings"
)

// figure is an element of a results file, which package bench/harness writes.
type figure struct {
	Name, Note, Setting, Machine string
	Value, Baseline, Ratio       float64
	Rounds                       int
}

// results has the figures of all steps.
type results struct {
	// StepsByMachine lists the steps that each machine has measured.
	StepsByMachine map[string][]string
	// byFile has the files' names without .json.
	byFile map[string][]figure
}

func loadResults(dir fs.FS) (results, error) {
	r := results{StepsByMachine: map[string][]string{}, byFile: map[string][]figure{}}

	names, _ := fs.Glob(dir, "*.json") // the pattern is valid
	for _, name := range names {
		text, err := fs.ReadFile(dir, name)
		if err != nil {
			return r, err
		}
		var figures []figure
		if err := json.Unmarshal(text, &figures); err != nil {
			return r, fmt.Errorf("reading bench/%s: %w", name, err)
		}

		step := strings.TrimSuffix(name, ".json")
		if len(figures) > 0 {
			r.StepsByMachine[figures[0].Machine] = append(r.StepsByMachine[figures[0].Machine], step)
		}
		r.byFile[step] = figures
	}
	return r, nil
}

// figure returns the figure whose name consists of these parts.
func (r results) figure(file string, parts ...string) (figure, error) {
	name := strings.Join(parts, "")

	i := slices.IndexFunc(r.byFile[file], func(f figure) bool { return f.Name == name })
	if i < 0 {
		return figure{}, missingError(file, name)
	}
	return r.byFile[file][i], nil
}

// highest returns the highest value and the highest baseline of the figures whose names start with these parts.
func (r results) highest(file string, parts ...string) (figure, error) {
	prefix := strings.Join(parts, "")

	var top figure
	for _, f := range r.byFile[file] {
		if strings.HasPrefix(f.Name, prefix) {
			top.Value = max(top.Value, f.Value)
			top.Baseline = max(top.Baseline, f.Baseline)
		}
	}
	if top.Value == 0 {
		return top, missingError(file, prefix)
	}
	return top, nil
}

// networkRun is a contender's run with 64 workers behind the proxy.
type networkRun struct{ Rate, Busy, MiB float64 }

func (r results) network(broker, roundTrip, bodyKB, contender string) (networkRun, error) {
	f, err := r.figure("network", fmt.Sprintf("%s, round trip %s ms, %s KB, 64 workers at 10 ms: %s",
		strings.ToLower(broker), roundTrip, bodyKB, contender))
	if err != nil {
		return networkRun{}, err
	}

	run := networkRun{Rate: f.Value}
	_, err = fmt.Sscanf(f.Note, "%f busy, %f MiB", &run.Busy, &run.MiB)
	return run, err
}

func missingError(file, name string) error {
	return fmt.Errorf("bench/%s.json has no figure %q: run make bench-all ONLY=%[1]s", file, name)
}

// formatNumber rounds to a whole number with commas, or to one decimal below 10.
func formatNumber(value float64) string {
	if value < 10 {
		return fmt.Sprintf("%.1f", value)
	}
	return formatCount(value)
}

// formatCount rounds to a whole number with commas.
func formatCount(value float64) string {
	text := strconv.Itoa(int(math.Round(value)))
	for i := len(text) - 3; i > 0; i -= 3 {
		text = text[:i] + "," + text[i:]
	}
	return text
}
