// Command kafka measures the consumer on a private Kafka node: compared with Watermill and with bare franz-go loops by
// the rule of package contest, with one record in twenty always failing, and while an earlier record waits for a retry.
//
// Each run reads the end of the same topic with a new group. It is timed from its first record to its last, so joining
// and leaving the group do not count. A record is settled when it may be committed. All consumers commit in the
// background, and their clients fetch ahead by bytes.
package main

import (
	"context"
	"flag"
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

type options struct {
	harness.Options
	partitions, memoryRecords int
}

func main() {
	o := options{Options: contest.Defaults()}
	flag.IntVar(&o.partitions, "partitions", contest.Workers, "partitions; Watermill needs one for each worker")
	flag.IntVar(&o.memoryRecords, "passing", 1_000_000, "records that pass the one that waits")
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
	r.Setting = contest.Setting(fmt.Sprintf("Kafka, %d partitions", o.partitions), o.Options)
	if r.Figures, err = o.measureThroughput(ctx, cluster); err != nil || !o.Selects("peak heap") {
		return r, err
	}
	heap, err := measureMemory(ctx, cluster, o.memoryRecords)
	r.Figures = append(r.Figures, heap...)
	return r, err
}

func (o *options) measureThroughput(ctx context.Context, cluster *kafkatest.Cluster) ([]harness.Figure, error) {
	b, err := newBacklog(ctx, cluster, "backlog", o.partitions)
	if err != nil {
		return nil, err
	}
	defer b.close()
	consumer := func(name string, loop contest.Loop) contest.Consumer {
		return contest.Consumer{Name: name, Fill: b.grow, Loop: loop}
	}
	library := consumer("library", b.libraryLoop(topology.InPlace))
	ratios := contest.Ratios(library, consumer("Watermill", b.watermillLoop),
		consumer("bare", b.bareLoop(contest.Prefetch)), consumer("unbounded", b.bareLoop(0)))
	republish := consumer("republish", b.libraryLoop(topology.Republish))
	failingInPlace := consumer("in_place, 5% failing", b.failingLoop(topology.InPlace))
	failingRepublish := consumer("republish, 5% failing", b.failingLoop(topology.Republish))
	// With an empty handler, in_place could reach its bound on waiting retries, and stop fetching.
	ratios = append(ratios, contest.Ratio{Ours: failingRepublish, Baseline: republish},
		contest.Ratio{Work: contest.Work, Ours: failingInPlace, Baseline: library},
		contest.Ratio{Work: contest.Work, Ours: failingRepublish, Baseline: republish})
	return contest.Measure(ctx, o.Options, ratios)
}
