package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/kafkatopology"
)

const (
	// waitingDelay outlasts a run, so that no retry becomes due.
	waitingDelay = 10 * time.Minute
	waitingWork  = time.Millisecond
	// healthyBehindLarge is the healthy backlog behind large bodies. These messages are counted, not timed.
	healthyBehindLarge = 20
	// sqsMostFailing is a limit of the fake, which reads its whole queue for each request.
	sqsMostFailing = 10_000
)

// These are the numbers of failing messages without -failing.
var (
	smallFailing = []int{0, 1000, 10_000, 100_000}
	largeFailing = map[string][]int{"rabbitmq": {3000}, "kafka": {1000}}
)

// waitingScene is a healthy backlog behind messages that fail and wait for their retry.
type waitingScene struct {
	broker          string
	failing, bodyKB int
}

func (s waitingScene) String() string {
	return fmt.Sprintf("%s, %d waiting of %d KB", s.broker, s.failing, s.bodyKB)
}

func (s waitingScene) isLarge() bool { return s.bodyKB >= largeKB }

// measureWaiting measures the healthy messages on loopback, while failing ones wait.
func (o *options) measureWaiting(ctx context.Context, contenders []contender) (r harness.Report, failures error) {
	r.Setting = fmt.Sprintf("on loopback, a handler of %s and a delay of %s, up to %s of warm-up and %s measured",
		waitingWork, waitingDelay, o.warmUp, o.time)

	for name := range strings.SplitSeq(o.brokers, ",") {
		scenes, err := o.waitingScenes(name)
		if err != nil {
			return r, err
		}

		figures, err := o.measureWaitingOn(ctx, name, scenes, contenders)
		r.Figures = append(r.Figures, figures...)
		failures = errors.Join(failures, err)
	}
	return r, failures
}

// measureWaitingOn continues after a failed run, so that the other figures are printed.
func (o *options) measureWaitingOn(
	ctx context.Context, name string, scenes []waitingScene, contenders []contender,
) (figures []harness.Figure, failures error) {
	if len(scenes) == 0 {
		return nil, nil
	}

	b, err := o.start(ctx, name)
	if err != nil {
		return nil, fmt.Errorf("starting %s: %w", name, err)
	}
	defer b.Close()

	for _, c := range contenders {
		if !c.runsOn(name) {
			continue
		}

		// The key is the size of a body.
		ratesWithoutFailures := make(map[int]float64)
		for _, s := range scenes {
			got, err := c.runWaiting(ctx, b, s, o.waitingJob(s, c))
			if ctx.Err() != nil {
				return figures, ctx.Err()
			}
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s, %s: %w", s, c.name, err))
				continue
			}

			if s.failing == 0 {
				ratesWithoutFailures[s.bodyKB] = got.Rate()
			}
			figures = append(figures, waitingFigures(s, got, ratesWithoutFailures[s.bodyKB])...)
		}
	}
	return figures, failures
}

// runWaiting fills a backlog, and measures the contender without a proxy.
func (c contender) runWaiting(ctx context.Context, b broker, scene waitingScene, job child.Job) (s sample, err error) {
	start := time.Now()

	queue, err := b.fill(ctx, newRunName(), job)
	if err != nil {
		return s, fmt.Errorf("publishing the backlog: %w", err)
	}
	defer func() { err = errors.Join(err, queue.remove()) }()

	job.Manifest = queue.manifest.Encode()
	job.URL = queue.url
	job.Proxy = queue.address()

	if s, err = c.execute(ctx, job, queue); err != nil {
		return s, err
	}
	harness.Logf("%s, %s: %.0f MiB, %s; %.0f s with the filling",
		scene, c.name, s.PeakMiB, s.progress(), time.Since(start).Seconds())

	needsRate := !scene.isLarge() && !s.IsStalled
	if needsRate && s.Handled == 0 {
		return s, errors.New("the healthy backlog ended before the last failing message was tried: raise -time")
	}
	return s, nil
}

// waitingScenes returns a broker's scenes. For each size, the scene without failures is the first.
func (o *options) waitingScenes(brokerName string) (scenes []waitingScene, _ error) {
	bodies, err := parseNumbers("-body", o.bodies, 1)
	if err != nil {
		return nil, err
	}

	for _, bodyKB := range bodies {
		counts, err := o.failingCounts(brokerName, bodyKB)
		if err != nil {
			return nil, err
		}
		for _, failing := range counts {
			scenes = append(scenes, waitingScene{broker: brokerName, failing: failing, bodyKB: bodyKB})
		}
	}
	return scenes, nil
}

func (o *options) failingCounts(brokerName string, bodyKB int) ([]int, error) {
	switch {
	case o.failing != "":
		return parseNumbers("-failing", o.failing, 0)
	case bodyKB >= largeKB:
		return largeFailing[brokerName], nil
	case brokerName == "sqs":
		return slices.DeleteFunc(slices.Clone(smallFailing), func(n int) bool { return n > sqsMostFailing }), nil
	default:
		return smallFailing, nil
	}
}

// parseNumbers returns the numbers of a flag in ascending order.
func parseNumbers(flagName, list string, lowest int) (numbers []int, _ error) {
	for item := range strings.SplitSeq(list, ",") {
		number, err := strconv.Atoi(item)
		if err != nil || number < lowest {
			return nil, harness.UsageError(fmt.Sprintf("%s %s is not valid: use numbers from %d", flagName, list, lowest))
		}
		numbers = append(numbers, number)
	}

	slices.Sort(numbers)
	return numbers, nil
}

// waitingJob returns a run without its topic and its addresses.
func (o *options) waitingJob(s waitingScene, c contender) child.Job {
	job := o.job(s.broker, scene{work: waitingWork, bodyKB: s.bodyKB, workers: contest.Workers}, c)
	job.Failing = s.failing
	job.RetryDelay = waitingDelay
	job.StallTime = o.stall

	healthy := job.Messages
	switch {
	case s.isLarge():
		healthy = healthyBehindLarge
	case s.broker == "kafka":
		// All partitions but one can use up their healthy messages before the measurement starts.
		healthy *= kafkatopology.DefaultPartitions
	case s.broker == "sqs":
		// The fake's speed depends on the length of its queue, so all scenes get the same length.
		healthy += max(0, sqsMostFailing-s.failing)
	}

	job.Messages = s.failing + healthy
	return job
}
