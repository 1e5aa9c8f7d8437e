package main

import (
	"fmt"
	"strings"
	"testing"
	"testing/fstest"
)

func TestResultsNameTheirMachines(t *testing.T) {
	t.Parallel()
	dir := fstest.MapFS{
		"a.json": {Data: []byte(`[{"name": "rate", "value": 2, "machine": "Xeon"}]`)},
		"b.json": {Data: []byte(`[{"name": "rate", "value": 3, "machine": "Xeon"}]`)},
	}

	r, err := loadResults(dir)
	if f, _ := r.figure("b", "rate"); err != nil || f.Value != 3 {
		t.Errorf("got %v and %v, want the value 3", f, err)
	}

	dir["c.json"] = &fstest.MapFile{Data: []byte(`[{"machine": "EPYC"}]`)}
	r, err = loadResults(dir)
	if got := fmt.Sprint(r.StepsByMachine); err != nil || got != "map[EPYC:[c] Xeon:[a b]]" {
		t.Errorf("got %s and %v", got, err)
	}
}

func TestMissingFigureIsNotZero(t *testing.T) {
	t.Parallel()
	firstSteps := map[string]string{"performance.md": "waiting", "headlines.md": "bulk", "network.svg": "network"}
	for page, step := range firstSteps {
		if _, err := render(page, results{}); err == nil || !strings.Contains(err.Error(), "ONLY="+step) {
			t.Errorf("%s: got %v, want the command that measures it", page, err)
		}
	}
}

func TestStalledRunIsNotMissing(t *testing.T) {
	t.Parallel()
	r := results{byFile: map[string][]figure{"waiting": {
		{Name: "kafka, 1000 waiting of 1 KB, peer: healthy rate", Baseline: 4000},
		{Name: "kafka, 1000 waiting of 1 KB, peer: peak memory", Value: 29},
	}}}

	if run, err := r.waiting("Kafka", "1,000", "1", "peer"); err != nil || run.Healthy.Value != 0 || run.MiB != 29 {
		t.Errorf("got %+v and %v, want the rate 0 and 29 MiB", run, err)
	}
	if _, err := r.waiting("Kafka", "10,000", "1", "peer"); err == nil {
		t.Error("a missing run is no error")
	}
}

func TestDeployShowsItsBounds(t *testing.T) {
	t.Parallel()
	r := results{byFile: map[string][]figure{"deploy": {
		{Name: "kafka, 10 waiting, default: waiting", Value: 10},
		{Name: "kafka, 10 waiting, default: longest wait", Value: 0.577},
		{Name: "kafka, 10 waiting, default: repeated"},
		{Name: "kafka, 1000 waiting, default: waiting", Value: 1000},
		{Name: "kafka, 1000 waiting, default: longest wait", Value: 20.9, Note: lowerBound},
		{Name: "kafka, 1000 waiting, default: repeated", Value: 1234, Note: lowerBound},
		{Name: "kafka, 2000 waiting, default: waiting", Value: 6, Note: "6 failed, 6 succeeded, stalled"},
	}}}

	for failing, want := range map[string]deployRun{
		"10":    {Wait: "0.58 s", Repeated: "0"},
		"1,000": {Wait: "over 20 s", Repeated: "at least 1,234"},
		"2,000": {Wait: "stalls at 6", Repeated: "not run"},
	} {
		if got, err := r.deploy("Kafka", failing, "default"); err != nil || got != want {
			t.Errorf("%s: got %+v and %v, want %+v", failing, got, err, want)
		}
	}
}

func TestFormatNumber(t *testing.T) {
	t.Parallel()
	for value, want := range map[float64]string{0.26: "0.3", 17: "17", 999.6: "1,000", 1234567: "1,234,567"} {
		if got := formatNumber(value); got != want {
			t.Errorf("%v is %q, want %q", value, got, want)
		}
	}
}
