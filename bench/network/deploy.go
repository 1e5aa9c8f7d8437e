package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
)

const (
	// deployOverlap is the time from the start of the new instance to the old one's SIGTERM.
	deployOverlap = 2 * time.Second
	// deployAftermath is how long probes are still published after the old instance has ended.
	deployAftermath = 5 * time.Second
	probeInterval   = 20 * time.Millisecond
	// deployFailure is the duration of a failing call in the new instance.
	deployFailure = 100 * time.Millisecond
)

// deployFailing has the numbers of failing messages without -failing.
var deployFailing = []int{10_000, 100_000}

// measureDeploys measures a rolling deploy on loopback, while failing messages wait.
func (o *options) measureDeploys(ctx context.Context, contenders []contender) (r harness.Report, failures error) {
	counts := deployFailing
	if o.failing != "" {
		var err error
		if counts, err = parseNumbers("-failing", o.failing, 1); err != nil {
			return r, err
		}
	}

	r.Setting = fmt.Sprintf("on loopback, a success of %s, a failure of %s and a delay of %s, waits of up to %s",
		waitingWork, deployFailure, waitingDelay, o.patience)

	for name := range strings.SplitSeq(o.brokers, ",") {
		figures, err := o.measureDeploysOn(ctx, name, counts, contenders)
		r.Figures = append(r.Figures, figures...)
		failures = errors.Join(failures, err)
	}
	return r, failures
}

// measureDeploysOn continues after a failed run, so that the other figures are printed.
func (o *options) measureDeploysOn(
	ctx context.Context, name string, counts []int, contenders []contender,
) (figures []harness.Figure, failures error) {
	if name == "sqs" {
		counts = slices.DeleteFunc(slices.Clone(counts), func(n int) bool { return n > sqsMostFailing })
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

		for _, failing := range counts {
			title := fmt.Sprintf("%s, %d waiting, %s", name, failing, c.name)
			start := time.Now()

			got, err := o.runDeploy(ctx, b, c, o.deployJob(name, failing, c))
			if ctx.Err() != nil {
				return figures, ctx.Err()
			}
			if err != nil {
				failures = errors.Join(failures, fmt.Errorf("%s: %w", title, err))
				continue
			}

			harness.Logf("%s: %s; %.0f s with the filling", title, got.progress(), time.Since(start).Seconds())
			figures = append(figures, got.figures(title, failing)...)
		}
	}
	return figures, failures
}

// deployJob returns a run without its topic and its addresses. Half of its backlog fails, at random: a commit on Kafka
// must then tell the finished records from the waiting ones.
func (o *options) deployJob(brokerName string, failing int, c contender) child.Job {
	job := o.job(brokerName, scene{bodyKB: 1, workers: contest.Workers}, c)
	job.Messages = 2 * failing
	job.Failing = failing
	job.IsShuffled = true
	job.RetryDelay = waitingDelay
	return job
}

// deploy is one run.
type deploy struct {
	contender contender
	job       child.Job
	queue     backlog
	calls     *ledger
	// stall is the time without a call after which a consumer has nothing more to do.
	stall time.Duration
	// patience is the longest wait that is measured.
	patience time.Duration
}

func (o *options) runDeploy(ctx context.Context, b broker, c contender, job child.Job) (_ deployResult, err error) {
	queue, err := b.fill(ctx, newRunName(), job)
	if err != nil {
		return deployResult{}, fmt.Errorf("publishing the backlog: %w", err)
	}
	defer func() { err = errors.Join(err, queue.remove()) }()

	job.Manifest = queue.manifest.Encode()
	job.URL = queue.url
	job.Proxy = queue.address()

	d := deploy{
		contender: c,
		job:       job,
		queue:     queue,
		calls:     newLedger(job.Failing, job.Messages),
		stall:     o.stall,
		patience:  o.patience,
	}
	return d.run(ctx)
}

func (d deploy) run(ctx context.Context) (r deployResult, err error) {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)

	// The old instance is not timed, so its calls take no time.
	d.job.Role = child.OldInstance
	old, err := d.contender.startInstance(ctx, d.job, d.calls, fail)
	if err != nil {
		return r, err
	}
	defer old.kill()

	r.tally, err = d.awaitBacklog(ctx)
	r.isStalled = r.failed < d.job.Failing || r.succeeded < d.job.Healthy()
	if err != nil || r.isStalled {
		return r, err
	}

	probes, err := d.queue.connect(ctx)
	if err != nil {
		return r, fmt.Errorf("opening the publisher: %w", err)
	}
	defer probes.close()

	d.job.Role = child.NewInstance
	d.job.Pace = child.Pace{Success: waitingWork, Failure: deployFailure}
	successor, err := d.contender.startInstance(ctx, d.job, d.calls, fail)
	if err != nil {
		return r, err
	}
	defer successor.kill()

	if err := d.replace(ctx, old, probes); err != nil {
		return r, errors.Join(err, context.Cause(ctx))
	}
	return d.awaitProbes(ctx, successor)
}

// awaitBacklog waits until the old instance has tried every message, or stalls.
func (d deploy) awaitBacklog(ctx context.Context) (tally, error) {
	isOver := func(t tally) bool { return t.failed+t.succeeded == d.job.Messages || t.silence > d.stall }

	limit := startTimeout + time.Duration(d.job.Messages)*time.Millisecond
	t, err := d.await(ctx, limit, isOver)
	if err == nil && !isOver(t) {
		err = fmt.Errorf("the old instance tried %d of %d messages in %s: lower -failing, or use an idle machine",
			t.failed+t.succeeded, d.job.Messages, limit)
	}
	return t, err
}

// replace ends the old instance while it publishes probes.
func (d deploy) replace(ctx context.Context, old *instance, probes sender) error {
	group, ctx := errgroup.WithContext(ctx)

	isOver := make(chan struct{})
	group.Go(func() error {
		defer close(isOver)
		time.Sleep(deployOverlap)
		err := old.terminate()
		time.Sleep(deployAftermath)
		return err
	})

	// A slow confirm must not delay the next probe, which would hide the wait.
	ticks := time.Tick(probeInterval)
	for {
		select {
		case <-isOver:
			return group.Wait()
		case <-ticks:
			number := d.calls.newProbe(time.Now())
			group.Go(func() error { return probes.send(ctx, number) })
		}
	}
}

// awaitProbes measures the longest wait, and then the repeats. Brokers redeliver before they deliver the probes, so the
// repeats are complete once the probes are.
func (d deploy) awaitProbes(ctx context.Context, successor *instance) (deployResult, error) {
	timed, err := d.await(ctx, d.patience, func(t tally) bool {
		return t.unhandledProbes == 0 || t.longestWait > d.patience
	})
	if err != nil {
		return deployResult{}, err
	}

	// Slow failures could hide the remaining repeats for minutes.
	if err := successor.setPace(child.Pace{}); err != nil {
		return deployResult{}, err
	}
	counted, err := d.await(ctx, d.patience, func(t tally) bool { return t.unhandledProbes == 0 })

	r := deployResult{
		tally:      counted,
		isWaitCut:  timed.unhandledProbes > 0,
		isCountCut: counted.unhandledProbes > 0,
	}
	r.longestWait = timed.longestWait
	return r, err
}

// await returns the ledger's tally once it meets a condition, or after a limit.
func (d deploy) await(ctx context.Context, limit time.Duration, isOver func(tally) bool) (tally, error) {
	deadline := time.Now().Add(limit)
	for {
		now := time.Now()
		t := d.calls.tally(now)
		if isOver(t) || now.After(deadline) {
			return t, nil
		}

		select {
		case <-ctx.Done():
			return t, context.Cause(ctx)
		case <-time.After(probeInterval):
		}
	}
}
