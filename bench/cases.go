package main

import (
	"fmt"
	"regexp"
	"slices"
	"time"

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
	return figure{name: name, unit: "messages/s", valueOf: func(s sample) float64 { return s.rate }, goal: goal}
}

func allocsFigure(name string, goal float64) figure {
	return figure{
		name: name, unit: "allocations/message above the bare loop", valueOf: func(s sample) float64 { return s.allocs },
		isDifference: true, goal: goal,
	}
}

func cpuFigure(name string) figure {
	return figure{name: name, unit: "µs of CPU/message, client", valueOf: func(s sample) float64 { return s.cpu }}
}

const (
	// bareHandlers is how many goroutines handle and acknowledge in the bare loop that acknowledges each message.
	bareHandlers = 8
	// publishWindow is how many publishings the bare loops have in flight.
	publishWindow = 256
	// retryPrefetch and retryWorkers configure the consumer that retries every message.
	retryPrefetch, retryWorkers = 1000, 8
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

// comparisons returns all comparisons, in the order in which they run.
func comparisons() []comparison {
	list := []comparison{{
		ours:    settleRunner(retryInPlace, failingWindow, consumer(redeliver.Config{}, redeliver.Ack())),
		bare:    settleRunner(retryInPlace, failingWindow, ackMultiple(redeliver.DefaultWorkers+redeliver.DefaultMaxHeld)),
		figures: []figure{rateFigure("default_settings", 0.95)},
	}}
	for _, prefetch := range []int{100, 1000} {
		for _, workers := range []int{1, 8, 64} {
			list = append(list, compareCoalescedAcks(prefetch, workers))
		}
	}
	for _, prefetch := range []int{100, 1000} {
		cfg := redeliver.Config{Workers: 8, Prefetch: prefetch, AckEach: true}
		ackEachCase := comparison{
			ours:    settleRunner(retryInPlace, prefetch, consumer(cfg, redeliver.Ack())),
			bare:    settleRunner(retryInPlace, prefetch, ackEach(prefetch)),
			figures: []figure{rateFigure(fmt.Sprintf("ack_each_p%d_w8", prefetch), 0.95)},
		}
		if prefetch == 1000 {
			ackEachCase.figures = append(ackEachCase.figures, allocsFigure("allocs_per_message_ack_each", 3),
				cpuFigure("cpu_per_message_ack_each"))
		}
		list = append(list, ackEachCase)
	}
	list = append(list, comparison{
		ours: settleRunner(retryInPlace, 1000, consumerWithTelemetry(redeliver.Config{Workers: 8, Prefetch: 1000})),
		bare: settleRunner(retryInPlace, 1000, ackMultiple(1000)),
		figures: []figure{
			rateFigure("ack_coalesced_p1000_w8_telemetry", 0), allocsFigure("allocs_per_message_telemetry", 8),
			cpuFigure("cpu_per_message_telemetry"),
		},
	})
	list = append(list, comparison{
		ours:    settleRunner(retryInPlace, failingWindow, consumerOf(redeliver.Config{}, someFail)),
		bare:    settleRunner(retryInPlace, failingWindow, consumer(redeliver.Config{}, redeliver.Ack())),
		figures: []figure{rateFigure("healthy_among_failing", 0.7)},
	}, comparison{
		ours:    settleRunner(retryInPlace, failingWindow, leaveSomeUnacked),
		bare:    settleRunner(retryInPlace, failingWindow, ackMultiple(redeliver.DefaultWorkers+redeliver.DefaultMaxHeld)),
		figures: []figure{rateFigure("bare_among_failing", 0)},
	}, comparison{
		ours:    settleRunner(retryInPlace, failingWindow, consumerOf(redeliver.Config{}, someFail)),
		bare:    settleRunner(retryInPlace, failingWindow, leaveSomeUnacked),
		figures: []figure{rateFigure("both_among_failing", 0)},
	})
	retry := settleRunner(retryByRepublish, retryPrefetch, consumer(
		redeliver.Config{Workers: retryWorkers, Prefetch: retryPrefetch}, redeliver.Retry(nil)))
	return append(list,
		comparison{
			ours: retry, bare: holdPublishRunner(retryByRepublish), figures: []figure{rateFigure("republish_retry", 0.85)},
		},
		comparison{
			ours: retry, bare: settleRunner(retryByRepublish, retryPrefetch, publishThenAck(retryPrefetch)),
			figures: []figure{rateFigure("republish_retry_same_work", 0), cpuFigure("cpu_per_message_republish")},
		},
		comparison{
			ours:    settleRunner(retryInPlace, guardPrefetch, consumerWithGuard(guardConfig)),
			bare:    settleRunner(retryInPlace, guardPrefetch, consumer(guardConfig, redeliver.Ack())),
			figures: []figure{rateFigure("duplicate_guard", 0), cpuFigure("cpu_per_message_duplicate_guard")},
		},
		comparison{ours: publisherRunner(1), bare: runBarePublisher, figures: []figure{rateFigure("publish_batch", 0.9)}},
		comparison{
			ours: publisherRunner(publishWindow), bare: runBarePublisher,
			figures: []figure{rateFigure("publish_concurrent", 0.9), cpuFigure("cpu_per_message_publish")},
		},
		comparison{ours: holdRunner(holdOurs), bare: holdRunner(holdBare), figures: []figure{
			{
				name: "held_10000_bytes", unit: "bytes above the bare loop", valueOf: func(s sample) float64 { return s.memory },
				isDifference: true, goal: 10 << 20,
			},
			{name: "held_10000_goroutines", unit: "goroutines", valueOf: func(s sample) float64 { return s.goroutines }},
		}},
	)
}

// compareCoalescedAcks compares the consumer's default, which combines many acks into one multiple ack, with the bare
// loop that does the same in one goroutine.
func compareCoalescedAcks(prefetch, workers int) comparison {
	cfg := redeliver.Config{Workers: workers, Prefetch: prefetch}
	c := comparison{
		ours:    settleRunner(retryInPlace, prefetch, consumer(cfg, redeliver.Ack())),
		bare:    settleRunner(retryInPlace, prefetch, ackMultiple(prefetch)),
		figures: []figure{rateFigure(fmt.Sprintf("ack_coalesced_p%d_w%d", prefetch, workers), 0.95)},
	}
	if prefetch == 1000 && workers == 8 {
		c.figures = append(c.figures, allocsFigure("allocs_per_message", 3), cpuFigure("cpu_per_message"))
	}
	return c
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
