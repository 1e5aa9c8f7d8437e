package main

import (
	"context"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
)

// A service consumes many topics with large messages, and its database is down.
const (
	jobOutage = "outage"

	outageTopics   = 20
	outageBacklog  = 200
	outageKB       = 100
	outageDuration = 12 * time.Second
	outageGoal     = 256 // MiB
	// outageTimeout ends a process that does not handle every message.
	outageTimeout = 90 * time.Second
)

// jobBatches is a service on Kafka whose workers are busy, while each partition has a full batch.
const (
	jobBatches = "full batches"

	batchPartitions = 16
	// ordersInBatch nearly fill a batch of 1 MB.
	ordersInBatch = 900
	batchesGoal   = 160 // MiB
)

// outageScene is a process on topics of its own.
type outageScene struct {
	name    string
	goal    float64
	prepare func(ctx context.Context, topic string, n int) (topology.Manifest, error)
	backlog int
	run     program
	load    workload
}

// measureOutage measures one broker after another. It continues after a failure, so that the other figures are printed.
func measureOutage(ctx context.Context, o options) (r harness.Report, failures error) {
	r.Setting = fmt.Sprintf("default settings and %d topics, on %s", outageTopics, o.brokers)

	for name := range strings.SplitSeq(o.brokers, ",") {
		b, err := startBroker(ctx, name, o)
		if err != nil {
			return r, errors.Join(failures, err)
		}

		figures, err := b.measureOutage(ctx, name, o)
		b.stop()
		r.Figures = append(r.Figures, figures...)
		failures = errors.Join(failures, err)
	}

	if failures == nil && len(r.Figures) == 0 {
		return r, harness.UsageError(fmt.Sprintf("no case's name has %q", o.only))
	}
	return r, failures
}

// measureOutage runs a broker's scenes at the same time, because their processes mostly wait.
func (b broker) measureOutage(ctx context.Context, name string, o options) (figures []harness.Figure, failures error) {
	var (
		wg sync.WaitGroup
		mu sync.Mutex
	)
	for i, s := range b.outageScenes() {
		if !strings.Contains(s.name, o.only) {
			continue
		}

		wg.Go(func() {
			title := fmt.Sprintf("%s, %s", name, s.name)
			figure, err := s.measure(ctx, o, title, fmt.Sprintf("scene%d-", i))

			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s: %w", title, err))
				return
			}
			figures = append(figures, figure)
		})
	}

	wg.Wait()

	slices.SortFunc(figures, func(a, b harness.Figure) int { return strings.Compare(a.Name, b.Name) })
	return figures, failures
}

func (b broker) outageScenes() []outageScene {
	fill := func(ctx context.Context, topic string, n int) (topology.Manifest, error) {
		return b.fillWith(ctx, topic, n, largeBody)
	}
	outage := workload{job: jobOutage, calls: outageBacklog}

	scenes := []outageScene{
		{"library in an outage", outageGoal, fill, outageBacklog, b.runLibrary, outage},
		{"sidecar in an outage", outageGoal, fill, outageBacklog, b.runSidecar, outage},
	}
	if b.fillBatches != nil {
		scenes = append(scenes, outageScene{
			name: "library on " + jobBatches, goal: batchesGoal, prepare: b.fillBatches,
			backlog: batchPartitions * ordersInBatch, run: b.runLibrary, load: workload{job: jobTopics, calls: callsPerTopic},
		})
	}
	return scenes
}

func (s outageScene) measure(ctx context.Context, o options, title, topicPrefix string) (harness.Figure, error) {
	dir, err := os.MkdirTemp("", "redeliver-bench-")
	if err != nil {
		return harness.Figure{}, err
	}
	defer os.RemoveAll(dir)

	start := time.Now()
	manifests, err := fillTopics(ctx, dir, outageTopics, func(ctx context.Context, i int) (topology.Manifest, error) {
		return s.prepare(ctx, fmt.Sprint(topicPrefix, i), s.backlog)
	})
	if err != nil {
		return harness.Figure{}, fmt.Errorf("publishing the backlogs: %w", err)
	}
	filledAt := time.Now()

	ctx, cancel := context.WithTimeout(ctx, outageTimeout)
	defer cancel()
	peak, err := s.run(ctx, o, manifests, s.load)
	if err != nil {
		return harness.Figure{}, fmt.Errorf("at a peak of %.0f MiB: %w", peak, errors.Join(ctx.Err(), err))
	}

	f := harness.Single(title+": peak memory", "MiB", peak, 0).AtMost(s.goal)
	f.Note = fmt.Sprintf("%d handled in %.0f s", outageTopics*s.load.calls, time.Since(filledAt).Seconds())
	harness.Logf("%s: %.0f MiB, %s, after %.0f s of filling", title, peak, f.Note, filledAt.Sub(start).Seconds())
	return f, nil
}

// largeBody is random, so that it cannot be compressed, and its start identifies the message.
func largeBody(int) []byte {
	random := make([]byte, base64.StdEncoding.DecodedLen(outageKB*1000))
	_, _ = rand.Read(random) // it never fails
	return base64.StdEncoding.AppendEncode(nil, random)
}
