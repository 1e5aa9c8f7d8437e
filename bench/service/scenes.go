package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// The goals are upper limits for the lateness of a retry, and for the pause during a deploy. Amazon SQS has a higher
// limit, because it delays in whole seconds.
const (
	goalLateness    = 250 * time.Millisecond
	goalLatenessSQS = 1500 * time.Millisecond
	goalPause       = 2 * time.Second
)

type scenario struct {
	topic, figure string
	// run runs the scenario. It returns a function that computes the result, and is called after every message has
	// finished.
	run func(context.Context, *service) func() measurement
}

type measurement struct {
	value, baseline time.Duration
	detail          string
}

var scenarios = []scenario{
	{"retries", "lateness of a retry, 99th percentile / goal", halfLoad},
	{"deploy", "longest pause in a rolling deploy / goal", rollingDeploy},
	{"jobs", "64 jobs on 4 replicas / ideal", scaleOut},
}

// halfLoad keeps half of a replica's workers busy with calls of 200 ms. Every third message fails once, and waits 2 s.
func halfLoad(ctx context.Context, s *service) func() measurement {
	const work, failingEvery = 200 * time.Millisecond, 3
	const callEvery = work / (redeliver.DefaultWorkers / 2)
	s.start(ctx)
	s.publishAndAwait(ctx, newJob(ackAfter(work)))
	stop := s.stream(ctx, callEvery*(failingEvery+1)/failingEvery, func(i int) *job {
		if i%failingEvery == 0 {
			return newJob(retryAfter(work, 2*s.second), ackAfter(work))
		}
		return newJob(ackAfter(work))
	})
	s.sleepSeconds(ctx, 120)
	jobs := stop()
	return func() measurement {
		lateness := sortedWaits(jobs, 1)
		m := measurement{lateness[len(lateness)*99/100], goalLateness, describe(lateness, "retries")}
		if s.brokerName == "sqs" {
			m.baseline = goalLatenessSQS
		}
		return m
	}
}

// rollingDeploy starts a new replica and then stops the old replica, while 200 messages wait for a retry and a job of
// 30 s waits for its third retry. It starts no further replicas, because they would hide a stall. It measures the
// pause: the longest time from publishing a healthy message (one that never fails) to the start of its handler. On
// Kafka the pause includes the rebalances.
func rollingDeploy(ctx context.Context, s *service) func() measurement {
	const interval = 100 * time.Millisecond
	quickAck, shortRetry, longRetry := ackAfter(10*time.Millisecond), retryAfter(0, s.second), retryAfter(0, 20*s.second)
	newHealthyJob := func(int) *job { return newJob(quickAck) }
	stopOld := s.start(ctx)
	stop := s.stream(ctx, interval, newHealthyJob)
	s.sleepSeconds(ctx, 10)
	slowJob := newJob(shortRetry, shortRetry, longRetry, ackAfter(30*s.second))
	waitingJobs := newJobs(200, longRetry, quickAck)
	s.publish(ctx, slowJob)
	s.await(ctx, 1, slowJob)
	// Mix healthy jobs in, so that the consumer does not take the series of failures for an outage.
	for chunk := range slices.Chunk(waitingJobs, 10) {
		s.publish(ctx, append(chunk, newJob(quickAck))...)
	}
	s.await(ctx, 1, waitingJobs...)
	stop()

	stop = s.stream(ctx, interval, newHealthyJob)
	s.start(ctx)
	s.sleepSeconds(ctx, 5)
	stopOld()
	s.await(ctx, 0, append(waitingJobs, slowJob)...)
	jobs := stop()
	return func() measurement {
		waits := sortedWaits(jobs, 0)
		return measurement{slices.Max(waits), goalPause, describe(waits, "healthy messages")}
	}
}

// scaleOut gives a replica one quick Reject and then 64 jobs of 10 s. Three more replicas start a second later.
func scaleOut(ctx context.Context, s *service) func() measurement {
	const count, replicas = 64, 4
	work := 10 * s.second
	s.start(ctx)
	s.publishAndAwait(ctx, newJob(step{outcome: redeliver.Reject(errScripted)}))
	s.sleepSeconds(ctx, 1)
	jobs, start := newJobs(count, ackAfter(work)), time.Now()
	s.publish(ctx, jobs...)
	s.sleepSeconds(ctx, 1)
	var starts sync.WaitGroup
	for range replicas - 1 {
		starts.Go(func() { s.start(ctx) })
	}
	starts.Wait()
	s.await(ctx, 0, jobs...)
	elapsed := time.Since(start)
	return func() measurement {
		var shares [replicas]int
		for _, j := range jobs {
			shares[j.replica]++
		}
		return measurement{elapsed, work * count / (replicas * redeliver.DefaultWorkers), fmt.Sprint("shares ", shares)}
	}
}

// sortedWaits returns how late each of the jobs' handler calls began, from the call with index firstStep on.
func sortedWaits(jobs []*job, firstStep int) (waits []time.Duration) {
	for _, j := range jobs {
		waits = append(waits, j.waits[firstStep:]...)
	}
	slices.Sort(waits)
	return waits
}

func describe(sorted []time.Duration, noun string) string {
	return fmt.Sprintf("median %d ms of %d %s", sorted[len(sorted)/2].Milliseconds(), len(sorted), noun)
}
