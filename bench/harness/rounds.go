package harness

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/internal/util/sleep"
)

// Case is one side of a comparison. Run does the work once, and returns what it measured.
type Case[T any] struct {
	Name string
	Run  func(context.Context) (T, error)
}

// Rounds runs each case once in a round, and returns the samples by case and round. It stops after o.Runs rounds, or
// after the round in which o.Limit passes. Every second round runs backwards, because the broker's leftover work from
// one run slows down the next. List cases that are compared side by side, so that they meet the same load.
func Rounds[T any](ctx context.Context, o Options, cases ...Case[T]) ([][]T, error) {
	samples, start := make([][]T, len(cases)), time.Now()
	for round := range o.Runs {
		for i := range cases {
			if round%2 == 1 {
				i = len(cases) - 1 - i
			}
			sample, err := cases[i].Run(ctx)
			if err := cmp.Or(err, ctx.Err()); err != nil {
				return nil, fmt.Errorf("measuring %s: %w", cases[i].Name, err)
			}
			samples[i] = append(samples[i], sample)
		}
		Logf("%s: round %d of %d", cases[0].Name, round+1, o.Runs)
		if o.Limit > 0 && time.Since(start) >= o.Limit {
			break
		}
	}
	return samples, nil
}

// Sized returns a case whose runs last at least o.MinTime. The first run has o.Messages messages. A run that is too
// short is discarded, and repeated with more messages. Later rounds keep that size.
func Sized[T any](o Options, name string, run func(ctx context.Context, n int) (T, time.Duration, error)) Case[T] {
	n := o.Messages
	return Case[T]{name, func(ctx context.Context) (T, error) {
		for {
			sample, elapsed, err := run(ctx, n)
			if err != nil {
				return sample, err
			}
			Logf("%s: %d messages in %.2f s", name, n, elapsed.Seconds())
			if elapsed >= o.MinTime {
				return sample, nil
			}
			n = nextSize(n, elapsed, o.MinTime)
		}
	}}
}

// nextSize aims a third above minTime, so that few runs are repeated. A very short run predicts the rate badly, so a
// longer trial follows it.
func nextSize(n int, elapsed, minTime time.Duration) int {
	const maxGrowth = 100
	target := minTime * 4 / 3
	if elapsed < minTime/8 {
		target = minTime / 4
	}
	return 1 + int(float64(n)*min(maxGrowth, target.Seconds()/elapsed.Seconds()))
}

// Rate returns the messages a second of a run.
type Rate = func(context.Context) (float64, error)

// Pair is a rate and its baseline.
type Pair struct {
	Name           string
	Ours, Baseline Rate
}

// CompareRates runs the pairs in common rounds, and returns a figure for each.
func CompareRates(ctx context.Context, o Options, pairs ...Pair) ([]Figure, error) {
	var cases []Case[float64]
	for _, p := range pairs {
		cases = append(cases, Case[float64]{p.Name, p.Ours}, Case[float64]{p.Name + " (baseline)", p.Baseline})
	}
	rates, err := Rounds(ctx, o, cases...)
	if err != nil {
		return nil, err
	}
	figures := make([]Figure, len(pairs))
	for i, p := range pairs {
		figures[i] = Compare(p.Name, MessagesPerSecond, rates[2*i], rates[2*i+1])
	}
	return figures, nil
}

// Until checks a condition at an interval until it holds, or returns the context's error.
func Until(ctx context.Context, interval time.Duration, holds func() bool) error {
	for !holds() {
		if err := sleep.For(ctx, interval); err != nil {
			return err
		}
	}
	return nil
}
