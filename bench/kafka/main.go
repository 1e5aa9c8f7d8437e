// Command kafka measures the consumer on a private Kafka node: compared with plain franz-go loops, with one record in
// twenty always failing, and while an earlier record waits for a retry. Each run reads the same backlog with a new
// group. Its time starts at the first record, so joining the group does not count.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

type options struct {
	output                                    string
	messages, partitions, memoryRecords, runs int
	handlerTime, timeLimit                    time.Duration
}

func main() {
	var o options
	flag.IntVar(&o.messages, "messages", 200_000, "records in each run")
	flag.IntVar(&o.partitions, "partitions", 6, "partitions of their topic")
	flag.IntVar(&o.memoryRecords, "passing", 1_000_000, "records that pass the one that waits")
	flag.IntVar(&o.runs, "runs", 9, "runs of each case")
	flag.DurationVar(&o.handlerTime, "work", 0, "time that a handler sleeps for each record")
	flag.DurationVar(&o.timeLimit, "limit", 90*time.Second, "start no further round after this time")
	flag.StringVar(&o.output, "o", "", "write the figures to this JSON file")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	err := run(ctx, o)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	if min(o.messages, o.memoryRecords) < failingEvery || o.partitions < 1 || o.runs < 1 {
		return fmt.Errorf("use positive numbers, and at least %d records; see -help", failingEvery)
	}
	cluster, err := kafkatest.Start(ctx, kafkatest.Options{Benchmark: true})
	if err != nil {
		return err
	}
	defer cluster.Close()
	figures, err := measureThroughput(ctx, cluster, o)
	if err != nil {
		return err
	}
	printFigures(figures...)
	heap, err := measureMemory(ctx, cluster, o.memoryRecords)
	if err != nil {
		return err
	}
	printFigures(heap...)
	if o.output == "" {
		return nil
	}
	return results.Write(o.output, append(figures, heap...))
}

func printFigures(figures ...results.Figure) {
	for _, f := range figures {
		fmt.Printf("%-62s %8.0f / %8.0f %s = %.2f\n", f.Name, f.Value, f.Baseline, f.Unit, f.Ratio)
	}
}

// loop consumes a backlog, and returns the records per second.
type loop func(context.Context) (float64, error)

// comparison is two loops that take turns.
type comparison struct {
	name           string
	ours, baseline loop
}

func measureThroughput(ctx context.Context, cluster *kafkatest.Cluster, o options) ([]results.Figure, error) {
	b, err := newBacklog(ctx, cluster, "backlog", o.partitions, o.messages)
	if err != nil {
		return nil, err
	}
	b.handlerTime = o.handlerTime
	const inPlace, republish = topology.InPlace, topology.Republish
	comparisons := []comparison{
		{"library / bare, commit after each fetch", b.libraryLoop, b.bareLoop(0)},
		{"library / bare, commit after 500 records", b.libraryLoop, b.bareLoop(500)},
		{
			"healthy records, in_place: 5 % failing / none", b.healthyRateLoop(inPlace, true), b.healthyRateLoop(inPlace, false),
		},
		{
			"healthy records, republish: 5 % failing / none", b.healthyRateLoop(republish, true),
			b.healthyRateLoop(republish, false),
		},
	}
	if _, err := b.bareLoop(0)(ctx); err != nil { // warms the broker up
		return nil, err
	}
	rates, deadline := make([][2][]float64, len(comparisons)), time.Now().Add(o.timeLimit)
	for round := 0; round < o.runs && (round == 0 || time.Now().Before(deadline)); round++ {
		for i, c := range comparisons {
			for _, side := range []int{round % 2, 1 - round%2} {
				rate, err := [2]loop{c.ours, c.baseline}[side](ctx)
				if err = errors.Join(err, ctx.Err()); err != nil {
					return nil, fmt.Errorf("%s: %w", c.name, err)
				}
				rates[i][side] = append(rates[i][side], rate)
			}
		}
	}
	fmt.Printf("kafka: medians of %d runs of %d records, %s of work each; load average %s\n",
		len(rates[0][0]), o.messages, o.handlerTime, results.LoadAverage())
	figures := make([]results.Figure, len(comparisons))
	for i, c := range comparisons {
		figures[i] = results.Compare(c.name, rates[i][0], rates[i][1])
	}
	return figures, nil
}
