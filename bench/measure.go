package main

import (
	"cmp"
	"context"
	"errors"
	"runtime"
	"slices"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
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
	elapsed    time.Duration
}

// fewRuns is the number of runs if no rate is compared with a goal. Allocations and memory vary little.
const fewRuns = 5

// measure runs the code under test (c.ours) and its baseline (c.bare) in turns.
func (c comparison) measure(ctx context.Context, p *testbed) ([]harness.Figure, error) {
	o := p.Options
	if !slices.ContainsFunc(c.figures, func(f figure) bool { return f.goal > 0 && !f.isDifference }) {
		o.Runs = min(o.Runs, fewRuns)
	}
	name := c.figures[0].name
	samples, err := harness.Rounds(ctx, o, p.caseOf(name+".ours", c.ours), p.caseOf(name+".bare", c.bare))
	if err != nil {
		return nil, err
	}
	figures := make([]harness.Figure, len(c.figures))
	for i, f := range c.figures {
		if ours, bare := f.values(samples[0]), f.values(samples[1]); f.isDifference {
			figures[i] = harness.Difference(f.name, f.unit, ours, bare).AtMost(f.goal)
		} else {
			figures[i] = harness.Compare(f.name, f.unit, ours, bare).RatioAtLeast(f.goal)
		}
	}
	return figures, nil
}

func (f figure) values(samples []sample) (values []float64) {
	for _, s := range samples {
		values = append(values, f.valueOf(s))
	}
	return values
}

// caseOf binds a runner to the testbed, and sizes its runs.
func (p *testbed) caseOf(name string, run runner) harness.Case[sample] {
	return harness.Sized(p.Options, name, func(ctx context.Context, n int) (sample, time.Duration, error) {
		p.caseName, p.runSize = name, n
		s, err := run(ctx, p)
		return s, cmp.Or(s.elapsed, p.MinTime), err // a run that measures only memory is long enough
	})
}

// onTopic returns a runner that declares a topic for each run. Afterwards it ends the run's context, which closes
// its connections, and removes the topic.
func onTopic(schedule func(*rmqtopology.Spec), run func(context.Context, *testbed, *topic) (sample, error)) runner {
	return func(ctx context.Context, p *testbed) (sample, error) {
		t, err := p.topic(schedule)
		if err != nil {
			return sample{}, err
		}
		ctx, cancel := context.WithTimeoutCause(ctx, runTimeout, errors.New("it stands still"))
		s, err := run(ctx, p, t)
		cancel()
		return s, errors.Join(err, t.remove())
	}
}

// withProfile calls do, and records a CPU profile if the flags ask for one.
func (p *testbed) withProfile(do func() error) error {
	collectGarbage()
	return p.Profile(p.caseName, do)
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
		elapsed: to.at.Sub(from.at),
		rate:    float64(settled) / to.at.Sub(from.at).Seconds(),
		allocs:  float64(to.mallocs-from.mallocs) / float64(handled),
		cpu:     float64((to.cpu - from.cpu).Microseconds()) / float64(handled),
	}
}

// meter counts and times the deliveries of a run.
type meter struct {
	work                   time.Duration // how long a handler sleeps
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

// countDelivery sleeps for m.work, and counts a delivery. It is the only work that the handlers of both loops do.
func (m *meter) countDelivery() {
	time.Sleep(m.work)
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
