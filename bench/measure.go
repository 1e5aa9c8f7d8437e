package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"runtime"
	"runtime/pprof"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
)

// runner runs one workload once, on a newly declared topic, and returns its measurements.
type runner func(ctx context.Context, p *testbed) (sample, error)

// sample holds the measurements of a run. Which fields are set depends on the runner.
type sample struct {
	rate       float64 // messages a second
	allocs     float64 // allocations a message
	cpu        float64 // microseconds of this process's CPU time a message
	memory     float64 // bytes
	goroutines float64
}

// fewRuns is the number of runs if no rate is compared with a goal. Allocations and memory vary little.
const fewRuns = 5

// measure runs the code under test (c.ours) and its baseline (c.bare) in pairs. The order alternates, because the
// broker's leftover work from one run slows down the next.
func (c comparison) measure(ctx context.Context, p *testbed, progress io.Writer) ([]row, error) {
	rows := make([]row, len(c.figures))
	for i, f := range c.figures {
		rows[i] = row{figure: f, load: results.LoadAverage()}
	}
	name := c.figures[0].name
	runs := p.runs
	if !slices.ContainsFunc(c.figures, func(f figure) bool { return f.goal > 0 && !f.isDifference }) {
		runs = min(runs, fewRuns)
	}
	for n := range runs {
		var ours, bare sample
		turns := []struct {
			label  string
			run    runner
			result *sample
		}{{"ours", c.ours, &ours}, {"bare", c.bare, &bare}}
		if n%2 == 1 {
			slices.Reverse(turns)
		}
		for _, turn := range turns {
			p.setProfilePath(n == runs-1, name, turn.label)
			var err error
			if *turn.result, err = turn.run(ctx, p); err != nil {
				return nil, fmt.Errorf("measuring %s (%s): %w", name, turn.label, err)
			}
		}
		for i := range rows {
			a, b := rows[i].valueOf(ours), rows[i].valueOf(bare)
			rows[i].ours, rows[i].bare = append(rows[i].ours, a), append(rows[i].bare, b)
			fmt.Fprintf(progress, "bench: %s, %d of %d: ours %s, bare %s, ratio %.3f; load average %s\n",
				rows[i].name, n+1, runs, formatNumber(a), formatNumber(b), a/b, results.LoadAverage())
		}
	}
	return rows, nil
}

// setProfilePath sets the file for the next run's CPU profile, if a profile is wanted.
func (p *testbed) setProfilePath(isWanted bool, figure, loop string) {
	p.profilePath = ""
	if isWanted && p.cpuProfile != "" {
		p.profilePath = p.cpuProfile + "." + figure + "." + loop
	}
}

// withProfile calls do, and records a CPU profile if the run has a file for it.
func (p *testbed) withProfile(do func() error) (err error) {
	collectGarbage()
	if p.profilePath == "" {
		return do()
	}
	f, err := os.Create(p.profilePath)
	if err != nil {
		return fmt.Errorf("creating the CPU profile: %w", err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	if err := pprof.StartCPUProfile(f); err != nil {
		return fmt.Errorf("starting the CPU profile: %w", err)
	}
	defer pprof.StopCPUProfile()
	return do()
}

// reading is the process's resource usage at one moment.
type reading struct {
	at      time.Time
	mallocs uint64
	cpu     time.Duration
}

func readUsage() reading {
	var mem runtime.MemStats
	runtime.ReadMemStats(&mem)
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails for invalid arguments only
	return reading{
		at: time.Now(), mallocs: mem.Mallocs,
		cpu: time.Duration(usage.Utime.Nano() + usage.Stime.Nano()),
	}
}

// sampleBetween computes a sample from two readings. The rate counts settled messages; allocations and CPU time are per
// handled message.
func sampleBetween(from, to reading, settled, handled int) sample {
	return sample{
		rate:   float64(settled) / to.at.Sub(from.at).Seconds(),
		allocs: float64(to.mallocs-from.mallocs) / float64(handled),
		cpu:    float64((to.cpu - from.cpu).Microseconds()) / float64(handled),
	}
}

// meter counts and times the deliveries of a run.
type meter struct {
	count                  atomic.Int64
	timedCount, totalCount int64 // the counts at which the timing and the run end
	begin, end             reading
	// timedDone and allDone are closed when count reaches timedCount and totalCount, respectively.
	timedDone, allDone chan struct{}
}

func newMeter(timedCount, totalCount int) *meter {
	return &meter{
		timedCount: int64(timedCount), totalCount: int64(totalCount), timedDone: make(chan struct{}),
		allDone: make(chan struct{}),
	}
}

// countDelivery counts a delivery. It is the only work that the handlers of both loops do.
func (m *meter) countDelivery() {
	switch m.count.Add(1) {
	case 1:
		m.begin = readUsage()
	case m.timedCount:
		m.end = readUsage()
		close(m.timedDone)
	case m.totalCount:
		close(m.allDone)
	}
}

// isBusy says whether a load average means that other processes were using the machine.
func isBusy(load string) bool {
	n, err := strconv.ParseFloat(load, 64)
	return err == nil && n > 3
}
