package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// The goals. Amazon SQS delays in whole seconds.
const (
	goalLateness    = 250 * time.Millisecond
	goalLatenessSQS = 1500 * time.Millisecond
	goalPause       = 2 * time.Second
)

type scene struct {
	topic, figure string
	// play returns a function that is called after every message has finished.
	play func(context.Context, *service) func() measurement
}

type measurement struct {
	value, baseline time.Duration
	detail          string
}

var scenes = []scene{
	{"retries", "lateness of a retry, 99th percentile / goal", halfLoad},
	{"deploy", "longest pause in a rolling deploy / goal", rollingDeploy},
	{"jobs", "64 jobs on 4 replicas / ideal", scaleOut},
}

// halfLoad keeps half of a replica's workers busy with calls of 200 ms. Every third message fails once, and waits 2 s.
func halfLoad(ctx context.Context, s *service) func() measurement {
	const work, failingEvery = 200 * time.Millisecond, 3
	const callEvery = work / (redeliver.DefaultWorkers / 2)
	s.start(ctx)
	s.finish(ctx, newJob(ackAfter(work)))
	stop := s.stream(ctx, callEvery*(failingEvery+1)/failingEvery, func(i int) *job {
		if i%failingEvery == 0 {
			return newJob(retryAfter(work, 2*s.second), ackAfter(work))
		}
		return newJob(ackAfter(work))
	})
	s.pass(ctx, 120)
	jobs := stop()
	return func() measurement {
		late := sortedWaits(jobs, 1)
		m := measurement{late[len(late)*99/100], goalLateness, describe(late, "retries")}
		if s.brokerName == "sqs" {
			m.baseline = goalLatenessSQS
		}
		return m
	}
}

// rollingDeploy starts a new replica and then stops the old one, while 200 messages wait for a retry and a job of 30 s
// waits for its third. Further replicas would hide a stall. The pause is the longest time from the publishing of a
// healthy message to its handler. On Kafka it includes the rebalances.
func rollingDeploy(ctx context.Context, s *service) func() measurement {
	const every = 100 * time.Millisecond
	quick, short, long := ackAfter(10*time.Millisecond), retryAfter(0, s.second), retryAfter(0, 20*s.second)
	healthy := func(int) *job { return newJob(quick) }
	stopOld := s.start(ctx)
	stop := s.stream(ctx, every, healthy)
	s.pass(ctx, 10)
	slow, waiting := newJob(short, short, long, ackAfter(30*s.second)), newJobs(200, long, quick)
	s.publish(ctx, slow)
	s.await(ctx, 1, slow)
	for some := range slices.Chunk(waiting, 10) { // successes between the failures show that this is no outage
		s.publish(ctx, append(some, newJob(quick))...)
	}
	s.await(ctx, 1, waiting...)
	stop()

	stop = s.stream(ctx, every, healthy)
	s.start(ctx)
	s.pass(ctx, 5)
	stopOld()
	s.await(ctx, 0, append(waiting, slow)...)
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
	s.finish(ctx, newJob(step{outcome: redeliver.Reject(errScripted)}))
	s.pass(ctx, 1)
	jobs, began := newJobs(count, ackAfter(work)), time.Now()
	s.publish(ctx, jobs...)
	s.pass(ctx, 1)
	var starting sync.WaitGroup
	for range replicas - 1 {
		starting.Go(func() { s.start(ctx) })
	}
	starting.Wait()
	s.await(ctx, 0, jobs...)
	took := time.Since(began)
	return func() measurement {
		var shares [replicas]int
		for _, j := range jobs {
			shares[j.replica]++
		}
		return measurement{took, work * count / (replicas * redeliver.DefaultWorkers), fmt.Sprint("shares ", shares)}
	}
}

// sortedWaits returns the waits of the jobs' steps, from a step on.
func sortedWaits(jobs []*job, from int) (waits []time.Duration) {
	for _, j := range jobs {
		waits = append(waits, j.waits[from:]...)
	}
	slices.Sort(waits)
	return waits
}

func describe(sorted []time.Duration, what string) string {
	return fmt.Sprintf("median %d ms of %d %s", sorted[len(sorted)/2].Milliseconds(), len(sorted), what)
}
