package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// samples is how often a run measures its heap.
const samples = 20

// measureMemory measures the live heap while a partition's first record waits an hour for its retry, and the later
// records are handled. The heap is bounded if it is no larger than without that wait, and no larger at the end than at
// the start.
func measureMemory(ctx context.Context, cluster *kafkatest.Cluster, records int) ([]harness.Figure, error) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Minute)
	defer cancel()
	b, err := newBacklog(ctx, cluster, "passing", 1)
	if err != nil {
		return nil, err
	}
	defer b.close()
	if err := b.grow(ctx, 1+records); err != nil {
		return nil, err
	}
	withoutWait, err := b.heap(ctx, false)
	if err != nil {
		return nil, err
	}
	withWait, err := b.heap(ctx, true)
	if err != nil {
		return nil, err
	}
	comparePeaks := func(name string, values, baselines []float64) harness.Figure {
		return harness.Single(name, "KiB", slices.Max(values), slices.Max(baselines))
	}
	return []harness.Figure{
		comparePeaks(fmt.Sprintf("peak heap, %d records: one waiting / none", records), withWait, withoutWait),
		comparePeaks("peak heap behind the waiting record: second half / first half", withWait[samples/2:],
			withWait[:samples/2]),
	}, nil
}

// heap consumes the backlog, and returns the live heap in KiB at even steps.
func (b *backlog) heap(ctx context.Context, firstWaits bool) ([]float64, error) {
	heap, step := make([]float64, samples), uint64(b.records/samples)
	m := contest.NewMeter(b.records, 0)
	_, err := b.consume(ctx, m, topology.InPlace, func(body []byte) (redeliver.Outcome, bool) {
		number := numberOf(body)
		if number > 0 && number%step == 0 && number/step <= samples {
			var stats runtime.MemStats
			runtime.GC()
			runtime.ReadMemStats(&stats)
			heap[number/step-1] = float64(stats.HeapAlloc) / 1024
		}
		return redeliver.RetryAfter(time.Hour, errFailed), firstWaits && number == 0
	})
	return heap, err
}
