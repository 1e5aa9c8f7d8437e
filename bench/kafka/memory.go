package main

import (
	"context"
	"fmt"
	"runtime"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/results"
	"github.com/redeliver/terraform-provider-redeliver/internal/testkit/kafkatest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// samples is how often a run measures its heap.
const samples = 20

// memory measures the live heap while records pass the first one of their partition, which waits for an hour. The heap
// is bounded if it is no larger than without that wait, and no larger at the end than at the start.
func memory(ctx context.Context, cluster *kafkatest.Cluster, passing int) ([]results.Figure, error) {
	b, err := fill(ctx, cluster, "passing", 1, 1+passing)
	if err != nil {
		return nil, err
	}
	plain, err := b.heap(ctx, false)
	if err != nil {
		return nil, err
	}
	behind, err := b.heap(ctx, true)
	if err != nil {
		return nil, err
	}
	peaks := func(name string, values, baselines []float64) results.Figure {
		value, baseline := slices.Max(values), slices.Max(baselines)
		return results.Figure{Name: name, Unit: "KiB", Value: value, Baseline: baseline, Ratio: value / baseline}
	}
	return []results.Figure{
		peaks(fmt.Sprintf("peak heap, %d records: one waiting / none", passing), behind, plain),
		peaks("peak heap behind the waiting record: second half / first half", behind[samples/2:], behind[:samples/2]),
	}, nil
}

// heap consumes the backlog, and returns the live heap in KiB at even steps.
func (b backlog) heap(ctx context.Context, firstWaits bool) ([]float64, error) {
	heap, step, n := make([]float64, samples), uint64(b.records/samples), b.records
	if firstWaits {
		n--
	}
	_, err := b.consume(ctx, topology.InPlace, n, func(body []byte) (redeliver.Outcome, bool) {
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
