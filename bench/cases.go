package main

import (
	"fmt"
	"regexp"
	"slices"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/harness/contest"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology"
	"github.com/redeliver/terraform-provider-redeliver/internal/topology/rmqtopology"
	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// comparison is two runners that alternate, and the figures computed from their samples. The field ours is the runner
// under test. The field bare is its baseline, usually a "bare loop" that uses amqp091-go directly.
type comparison struct {
	ours, bare runner
	figures    []figure
}

// figure is a number that is reported.
type figure struct {
	name, unit string
	valueOf    func(sample) float64
	// isDifference reports the figure as our value minus the bare loop's.
	isDifference bool
	// goal is the minimum ratio or, with isDifference, the maximum value. 0 means no goal.
	goal float64
}

func rateFigure(name string, goal float64) figure {
	return figure{
		name: name, unit: harness.MessagesPerSecond, valueOf: func(s sample) float64 { return s.rate }, goal: goal,
	}
}

// costFigures returns the allocations of a message, with their goal, and its CPU time.
func costFigures(suffix string, allocsGoal float64) []figure {
	return []figure{{
		name: "allocs_per_message" + suffix, unit: "allocations/message above the bare loop",
		valueOf: func(s sample) float64 { return s.allocs }, isDifference: true, goal: allocsGoal,
	}, cpuFigure(suffix)}
}

func cpuFigure(suffix string) figure {
	return figure{
		name: "cpu_per_message" + suffix, unit: "µs of CPU/message, client", valueOf: func(s sample) float64 { return s.cpu },
	}
}

const (
	// bareHandlers is how many goroutines handle and acknowledge in the bare loop that acknowledges each message.
	bareHandlers = contest.Workers
	// publishWindow is how many publishings the bare loops have in flight.
	publishWindow = 256
	// One in failingEvery messages always fails and waits for a retry. failingWindow is passed to settleRunner in place
	// of the prefetch. It exceeds the number of unacked messages that a consumer has, apart from the failing messages.
	failingEvery, failingWindow = 20, 300
	// heldDeliveries is how many deliveries the memory comparison keeps unacked at a time, and heldWorkers is its
	// number of workers or goroutines.
	heldDeliveries, heldWorkers = 10_000, 8
	// longHold is a delay that does not pass while the benchmark runs.
	longHold = 15 * time.Minute
)

// retryInPlace and retryByRepublish set the retry schedules of the consumed topics.
func retryInPlace(s *rmqtopology.Spec) { s.Retry.Delays = []time.Duration{longHold} }

func retryByRepublish(s *rmqtopology.Spec) {
	s.Retry.Strategy = topology.Republish
	s.HoldDelays = []time.Duration{longHold}
}

// inPlace measures a loop on a topic that retries in place.
func inPlace(prefetch int, l loop) runner { return settleRunner(retryInPlace, prefetch, l) }

// acking measures our consumer with a fixed prefetch and a handler that acks.
func acking(cfg redeliver.Config) runner {
	return inPlace(cfg.Prefetch, consumer(cfg, redeliver.Ack()))
}

// comparisons returns all comparisons, in the order in which they run.
func comparisons() (list []comparison) {
	// add compares two rates.
	add := func(name string, goal float64, ours, bare runner, others ...figure) {
		list = append(list, comparison{ours, bare, append([]figure{rateFigure(name, goal)}, others...)})
	}
	library, peer := consumer(redeliver.Config{}, redeliver.Ack()), watermillLoop(contest.Workers, contest.Prefetch)
	defaults, bareDefaults := inPlace(failingWindow, library), inPlace(failingWindow, ackMultiple(contest.Prefetch))
	add("default_settings", 0.95, defaults, bareDefaults)
	add("default_settings_watermill", 0, defaults, inPlace(failingWindow, peer))
	add("default_settings_unbounded", 0, inPlace(contest.Unbounded, library),
		inPlace(contest.Unbounded, ackMultiple(contest.Unbounded)))
	busy := inPlace(contest.Prefetch, working(library))
	add("default_settings_1ms", 0, busy, inPlace(contest.Prefetch, working(ackEach(contest.Prefetch))))
	add("default_settings_1ms_watermill", 0, busy, inPlace(contest.Prefetch, working(peer)))

	add("watermill_default_settings", 0, defaults, inPlace(watermillPrefetch, watermillLoop(1, watermillPrefetch)))
	add("watermill_equal_prefetch", 0, acking(redeliver.Config{Prefetch: equalPrefetch}),
		inPlace(equalPrefetch, watermillLoop(1, equalPrefetch)))

	// By default, the consumer combines many acks into one multiple ack. The bare loop does that in one goroutine.
	for _, prefetch := range []int{100, 1000} {
		for _, workers := range []int{1, 8, 64} {
			var costs []figure
			if prefetch == 1000 && workers == 8 {
				costs = costFigures("", 3)
			}
			add(fmt.Sprintf("ack_coalesced_p%d_w%d", prefetch, workers), 0.95,
				acking(redeliver.Config{Workers: workers, Prefetch: prefetch}), inPlace(prefetch, ackMultiple(prefetch)), costs...)
		}
	}
	add("ack_each_p100_w8", 0.95, acking(redeliver.Config{Workers: 8, Prefetch: 100, AckEach: true}),
		inPlace(100, ackEach(100)))
	add("ack_each_p1000_w8", 0.95, acking(redeliver.Config{Workers: 8, Prefetch: 1000, AckEach: true}),
		inPlace(1000, ackEach(1000)), costFigures("_ack_each", 3)...)
	wide := redeliver.Config{Workers: 8, Prefetch: 1000}
	add("ack_coalesced_p1000_w8_telemetry", 0, inPlace(wide.Prefetch, consumerWithTelemetry(wide)),
		inPlace(wide.Prefetch, ackMultiple(wide.Prefetch)), costFigures("_telemetry", 8)...)

	failing := inPlace(failingWindow, consumerOf(redeliver.Config{}, someFail))
	bareFailing := inPlace(failingWindow, leaveSomeUnacked)
	add("healthy_among_failing", 0.7, failing, defaults)
	add("bare_among_failing", 0, bareFailing, bareDefaults)
	add("both_among_failing", 0, failing, bareFailing)

	retry := settleRunner(retryByRepublish, wide.Prefetch, consumer(wide, redeliver.Retry(nil)))
	add("republish_retry", 0.85, retry, onTopic(retryByRepublish, runHoldPublisher))
	add("republish_retry_same_work", 0, retry,
		settleRunner(retryByRepublish, wide.Prefetch, publishThenAck(wide.Prefetch)), cpuFigure("_republish"))
	add("duplicate_guard", 0, inPlace(wide.Prefetch, consumerWithGuard(wide)), acking(wide), cpuFigure("_duplicate_guard"))

	barePublisher := onTopic(retryInPlace, runBarePublisher)
	add("publish_batch", 0.9, publisherRunner(1), barePublisher)
	add("publish_concurrent", 0.9, publisherRunner(publishWindow), barePublisher, cpuFigure("_publish"))
	return append(list, comparison{ours: holdRunner(holdOurs), bare: holdRunner(holdBare), figures: []figure{
		{
			name: "held_10000_bytes", unit: "bytes above the bare loop", valueOf: func(s sample) float64 { return s.memory },
			isDifference: true, goal: 10 << 20,
		},
		{name: "held_10000_goroutines", unit: "goroutines", valueOf: func(s sample) float64 { return s.goroutines }},
	}})
}

// selectCases returns the comparisons, with only the figures whose names match filter. A nil filter matches all.
func selectCases(filter *regexp.Regexp) []comparison {
	var list []comparison
	for _, c := range comparisons() {
		c.figures = slices.DeleteFunc(c.figures, func(f figure) bool { return filter != nil && !filter.MatchString(f.name) })
		if len(c.figures) > 0 {
			list = append(list, c)
		}
	}
	return list
}
