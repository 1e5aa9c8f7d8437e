// Command kafka measures the consumer on a private Kafka node: compared with plain franz-go loops, with one record in
// twenty always failing, and while an earlier record waits for a retry. Each run reads the same backlog with a new
// group. Its time starts at the first record, so joining the group does not count.
package main

import (
	"context"
	"flag"
	"fmt"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

type options struct {
	harness.Options
	partitions, memoryRecords int
	handlerTime               time.Duration
}

func main() {
	o := options{Options: harness.Options{Messages: 200_000, Runs: 9, Limit: 90 * time.Second}}
	flag.IntVar(&o.partitions, "partitions", 6, "partitions of the topic")
	flag.IntVar(&o.memoryRecords, "passing", 1_000_000, "records that pass the one that waits")
	flag.DurationVar(&o.handlerTime, "work", 0, "time that a handler sleeps for each record")
	harness.Main(&o.Options, o.measure)
}

func (o *options) measure(ctx context.Context) (r harness.Report, _ error) {
	if min(o.Messages, o.memoryRecords) < failingEvery || o.partitions < 1 {
		return r, harness.UsageError(fmt.Sprintf("use at least one partition and %d records", failingEvery))
	}
	cluster, err := kafkatest.Start(ctx, kafkatest.Options{Benchmark: true})
	if err != nil {
		return r, err
	}
	defer cluster.Close()
	r.Setting = fmt.Sprintf("Kafka, runs of %d records, %s of work each", o.Messages, o.handlerTime)
	if r.Figures, err = o.measureThroughput(ctx, cluster); err != nil {
		return r, err
	}
	heap, err := measureMemory(ctx, cluster, o.memoryRecords)
	r.Figures = append(r.Figures, heap...)
	return r, err
}

func (o *options) measureThroughput(ctx context.Context, cluster *kafkatest.Cluster) ([]harness.Figure, error) {
	b, err := newBacklog(ctx, cluster, "backlog", o.partitions, o.Messages)
	if err != nil {
		return nil, err
	}
	b.handlerTime = o.handlerTime
	if _, err := b.bareLoop(0)(ctx); err != nil { // warms the broker up
		return nil, err
	}
	pairs := []harness.Pair{
		{Name: "library / bare, commit after each fetch", Ours: b.libraryLoop, Baseline: b.bareLoop(0)},
		{Name: "library / bare, commit after 500 records", Ours: b.libraryLoop, Baseline: b.bareLoop(500)},
	}
	for _, s := range []topology.Strategy{topology.InPlace, topology.Republish} {
		pairs = append(pairs, harness.Pair{
			Name: fmt.Sprintf("healthy records, %s: 5 %% failing / none", s),
			Ours: b.healthyRateLoop(s, true), Baseline: b.healthyRateLoop(s, false),
		})
	}
	return harness.CompareRates(ctx, o.Options, pairs...)
}
