// Package contest has the rule by which consumers are compared on RabbitMQ, NATS, Redis and Kafka:
//
//   - The library has its default settings. A peer is another library, and a bare loop uses the broker's client.
//   - Each has at most [Workers] handler calls and [Prefetch] unsettled messages at a time. The unbounded loop shows
//     the limit.
//   - The library's publisher writes the backlog, unless a peer reads only its own format.
//   - Each backlog is sized so that its run lasts at least two seconds, from the first handler call.
//   - The handler is empty, or sleeps for [Work].
package contest

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/topics"
	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// Workers is the library's default number of concurrent handler calls.
	Workers = redeliver.DefaultWorkers
	// Prefetch is the library's default bound on unsettled messages while its workers are busy.
	Prefetch = redeliver.DefaultWorkers + redeliver.DefaultMaxHeld
	// Unbounded replaces Prefetch in an unbounded loop, if the broker needs a number.
	Unbounded = 2000
	// Work is how long the handler sleeps, unless it is empty.
	Work = time.Millisecond

	// runTimeout ends a run that is stuck.
	runTimeout = 2 * time.Minute
)

// Window returns the library's largest default number of unsettled messages for a number of workers.
func Window(workers int) int {
	const perWorker = 4
	return workers + max(redeliver.DefaultMaxHeld, perWorker*workers)
}

// Defaults returns the defaults of the common flags.
func Defaults() harness.Options {
	return harness.Options{Messages: 2000, Runs: 3, MinTime: 2 * time.Second}
}

// Setting describes the rule for a report.
func Setting(broker string, o harness.Options) string {
	return fmt.Sprintf("%s, runs of at least %s, %d bytes a message, %d workers, prefetch %d",
		broker, o.MinTime, topics.BodySize, Workers, Prefetch)
}

// Loop consumes a backlog, and calls the meter's Handle for each message.
type Loop func(context.Context, *Meter) error

// Consumer is one side of a comparison.
type Consumer struct {
	Name string
	// Fill provides a backlog of n messages. It is neither timed nor profiled.
	Fill func(ctx context.Context, n int) error
	Loop Loop
}

// Ratio compares two consumers whose handlers sleep for Work.
type Ratio struct {
	Work           time.Duration
	Ours, Baseline Consumer
}

func (r Ratio) name() string { return r.Ours.caseName(r.Work) + " / " + r.Baseline.Name }

// Ratios returns the comparisons that every broker has.
func Ratios(library, peer, bare, unbounded Consumer) []Ratio {
	return []Ratio{
		{Work, library, peer}, {Work, library, bare}, {0, library, bare}, {0, library, peer}, {0, library, unbounded},
	}
}

// Measure returns a figure for each selected ratio. Ratios that have a consumer and a handler in common share its runs.
func Measure(ctx context.Context, o harness.Options, ratios []Ratio) ([]harness.Figure, error) {
	var cases []harness.Case[float64]
	index := map[string]int{}
	ratios = slices.DeleteFunc(slices.Clone(ratios), func(r Ratio) bool { return !o.Selects(r.name()) })
	if len(ratios) == 0 {
		return nil, nil
	}
	for _, r := range ratios {
		for _, c := range []Consumer{r.Baseline, r.Ours} {
			if _, isListed := index[c.caseName(r.Work)]; !isListed {
				index[c.caseName(r.Work)] = len(cases)
				cases = append(cases, c.Case(o, r.Work))
			}
		}
	}
	rates, err := harness.Rounds(ctx, o, cases...)
	if err != nil {
		return nil, err
	}
	figures := make([]harness.Figure, len(ratios))
	for i, r := range ratios {
		ours, baseline := index[r.Ours.caseName(r.Work)], index[r.Baseline.caseName(r.Work)]
		figures[i] = harness.Compare(r.name(), harness.MessagesPerSecond, rates[ours], rates[baseline])
	}
	return figures, nil
}

func (c Consumer) caseName(work time.Duration) string {
	if work == 0 {
		return "empty: " + c.Name
	}
	return work.String() + ": " + c.Name
}

// Case measures the healthy messages a second. A run fails unless it handles as many messages as its backlog has.
func (c Consumer) Case(o harness.Options, work time.Duration) harness.Case[float64] {
	name := c.caseName(work)
	return harness.Sized(o, name, func(ctx context.Context, n int) (float64, time.Duration, error) {
		if err := c.Fill(ctx, n); err != nil {
			return 0, 0, fmt.Errorf("publishing the backlog: %w", err)
		}
		ctx, cancel := context.WithTimeout(ctx, runTimeout)
		defer cancel()
		runtime.GC()
		m := NewMeter(n, work)
		err := o.Profile(name, func() error { return c.Loop(ctx, m) })
		switch handled := m.handled.Load(); {
		case err != nil:
			return 0, 0, fmt.Errorf("after %d of %d messages: %w", handled, n, err)
		case handled != int64(n):
			return 0, 0, fmt.Errorf("%d handler calls for %d messages", handled, n)
		}
		elapsed := m.end.Load().Sub(*m.start.Load())
		return float64(int64(n)-m.failed.Load()) / elapsed.Seconds(), elapsed, nil
	})
}

// AwaitSettled waits until the broker reports no unsettled message.
func AwaitSettled(ctx context.Context, countUnsettled func() (int64, error)) error {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	for {
		n, err := countUnsettled()
		if err != nil || n == 0 {
			return err
		}
		if err := sleep.For(ctx, 20*time.Millisecond); err != nil {
			return fmt.Errorf("%d messages are not settled: %w", n, err)
		}
	}
}
