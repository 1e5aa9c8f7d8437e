package applysearch

import (
	"bytes"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/testtier"
)

const (
	// fixedSteps is the number of Terraform edits in a scenario with a fixed seed.
	fixedSteps = 4
	// exploredSteps is the number of edits in a scenario in "make explore".
	exploredSteps = 10
)

// Test runs the subtests for a broker. "coverage" checks that each configurable attribute has a value generator or an
// exemption. "cases" runs fixed scenarios, "shifts" edits lists that resources use with count, and "search" runs
// generated scenarios. "cluster" has cases and a search with a node away.
func Test(t *testing.T, d Driver) {
	t.Parallel()
	t.Run("coverage", func(t *testing.T) {
		t.Parallel()
		d.checkCoverage(t)
	})
	t.Run("cases", func(t *testing.T) {
		t.Parallel()
		requireServers(t)
		d.runCases(t)
	})
	t.Run("shifts", func(t *testing.T) {
		t.Parallel()
		requireServers(t)
		d.checkShifts(t)
	})
	t.Run("search", func(t *testing.T) {
		t.Parallel()
		requireServers(t)
		d.search(t, readOptions(t))
	})
	if d.Cluster != nil {
		t.Run("cluster", func(t *testing.T) {
			t.Parallel()
			requireServers(t)
			d.testCluster(t)
		})
	}
}

func (d Driver) runCases(t *testing.T) {
	cases, pattern := map[string]Scenario{}, os.Getenv("REDELIVER_SEARCH_REPLAY")
	if pattern == "" {
		maps.Copy(cases, d.Cases)
		pattern = "testdata/*.json"
	}
	files, err := filepath.Glob(pattern)
	if err != nil || len(files)+len(cases) == 0 && os.Getenv("REDELIVER_SEARCH_REPLAY") != "" {
		t.Fatalf("no file matches %s: %v", pattern, err)
	}
	for _, file := range files {
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		var scenario Scenario
		if err := json.Unmarshal(text, &scenario); err != nil {
			t.Fatalf("%s: %v", file, err)
		}
		if slices.ContainsFunc(scenario.Steps, Step.hasOutage) == d.isOnCluster {
			cases[strings.TrimSuffix(filepath.Base(file), ".json")] = scenario
		}
	}
	for _, name := range slices.Sorted(maps.Keys(cases)) {
		t.Run(name, func(t *testing.T) {
			if !d.isOnCluster {
				t.Parallel()
			}
			counts := newTally()
			for _, f := range d.replay(t, cases[name], counts) {
				t.Error(f)
			}
			t.Log(counts.reasons)
		})
	}
}

// options are the settings of a search. See the package's documentation.
type options struct {
	edits, seed, workers int
	duration, shrinkTime time.Duration
	outDir               string
}

func (o options) isExploring() bool { return o.edits > 0 || o.duration > 0 }

func readOptions(t *testing.T) options {
	o := options{
		edits:      envSetting(t, "EDITS", strconv.Atoi, 0),
		workers:    envSetting(t, "WORKERS", strconv.Atoi, 4),
		duration:   envSetting(t, "TIME", time.ParseDuration, 0),
		shrinkTime: envSetting(t, "SHRINK", time.ParseDuration, 0),
		outDir:     os.Getenv("REDELIVER_SEARCH_OUT"),
		seed:       1,
	}
	if o.isExploring() {
		o.seed = envSetting(t, "SEED", strconv.Atoi, rand.IntN(1_000_000_000))
	}
	return o
}

func envSetting[T any](t *testing.T, name string, parse func(string) (T, error), fallback T) T {
	text := os.Getenv("REDELIVER_SEARCH_" + name)
	if text == "" {
		return fallback
	}
	value, err := parse(text)
	if err != nil {
		t.Fatalf("REDELIVER_SEARCH_%s: %v", name, err)
	}
	return value
}

// search runs generated scenarios, several at once, and continues after a failure.
func (d Driver) search(t *testing.T, o options) {
	counts, start := newTally(), time.Now()
	// The variable attempts counts generated configurations and edits. Limiting it ends the search even if every
	// initial configuration fails, so that no edit is ever tried.
	var scenarioCount, attempts atomic.Int64
	var isAborted atomic.Bool
	reachedLimit := func() bool {
		done := counts.total(editTried) >= o.edits || int(attempts.Load()) > 10*o.edits+50
		return o.edits > 0 && done || o.duration > 0 && time.Since(start) > o.duration
	}
	steps := fixedSteps
	if o.isExploring() {
		steps = exploredSteps
	}
	var workers sync.WaitGroup
	for range o.workers {
		workers.Go(func() {
			for !reachedLimit() && !isAborted.Load() {
				n := int(scenarioCount.Add(1)) - 1
				if !o.isExploring() && n >= testtier.Size(1, 2) {
					return
				}
				seed, isFinished := o.seed+n, false
				attempts.Add(1)
				t.Run(fmt.Sprint("seed=", seed), func(t *testing.T) {
					scenario := Scenario{Estate: d.drawEstate(seed), MayRefuseEstate: o.isExploring()}
					failures := d.runScenario(t, scenario, counts, func(index int, e Estate) (Step, bool) {
						attempts.Add(1)
						return d.drawStep(e, seed, index), index < steps && !reachedLimit()
					})
					for _, f := range failures {
						d.reportFailure(t, d.shrink(t, f, o.shrinkTime), seed, o, counts)
					}
					isFinished = true
				})
				if !isFinished {
					isAborted.Store(true) // The driver skipped the test, or could not open a broker.
				}
			}
		})
	}
	workers.Wait()
	t.Logf("%s, from seed %d, in %s:\n%s", d.Name, o.seed, time.Since(start).Round(time.Second), counts.report())
	started := counts.total(editApplied, applyInterrupted, applyFailed, outageTried)
	if counts.total(editDropped, estateRefused) > 3*started+fixedSteps {
		t.Error("more than three in four plans were refused, so the search shows little")
	}
}

// reportFailure fails the test, and saves the scenario and its report.
func (d Driver) reportFailure(t *testing.T, f *failure, seed int, o options, counts *tally) {
	for _, v := range f.violations {
		counts.count(promiseViolated, v.kind())
	}
	t.Error(f)
	var err error
	dir := o.outDir
	if dir == "" {
		dir, err = os.MkdirTemp("", "counterexample-") //nolint:usetesting // The files must outlive the test.
	} else {
		err = os.MkdirAll(dir, 0o750)
	}
	if err != nil {
		t.Fatal(err)
	}
	var scenario bytes.Buffer
	encoder := json.NewEncoder(&scenario)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	if err := encoder.Encode(f.scenario); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, fmt.Sprintf("%s-%d-%d", d.Name, seed, len(f.scenario.Steps)))
	for extension, content := range map[string][]byte{".json": scenario.Bytes(), ".txt": []byte(f.String())} {
		if err := os.WriteFile(path+extension, content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	t.Logf("saved as %s.json", path)
}

// requireServers skips a test that cannot run Terraform or start a driver's broker.
func requireServers(t *testing.T) {
	t.Helper()
	testtier.Require(t, testtier.Terraform)
	testtier.Require(t, testtier.Server)
}
