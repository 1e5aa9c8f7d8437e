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

// comparison is two runners that alternate, and the figures computed from their samples.
type comparison struct {
	ours, bare runner
	figures    []figure
}

// figure is a number that is reported.
type figure struct {
	name, unit string
	of         func(sample) float64
	// excess reports the figure as our value minus the bare loop's.
	excess bool
	// goal is the minimum ratio or, with excess, the maximum value. 0 means no goal.
	goal float64
}

func rate(name string, goal float64) figure {
	return figure{name: name, unit: "messages/s", of: func(s sample) float64 { return s.rate }, goal: goal}
}

func allocs(name string, goal float64) figure {
	return figure{
		name: name, unit: "allocations/message above the bare loop", of: func(s sample) float64 { return s.allocs },
		excess: true, goal: goal,
	}
}

func cpu(name string) figure {
	return figure{name: name, unit: "µs of CPU/message, client", of: func(s sample) float64 { return s.cpu }}
}

const (
	// bareHandlers is how many goroutines handle and acknowledge in the bare loop that acknowledges each message.
	bareHandlers = 8
	// window is how many publishings the bare loops have in flight.
	window = 256
	// retryPrefetch and retryWorkers configure the consumer that retries every message.
	retryPrefetch, retryWorkers = 1000, 8
	// One in failingEvery messages always fails and waits for a retry. failingWindow exceeds the number of other
	// messages that a consumer then holds.
	failingEvery, failingWindow = 20, 300
	// heldDeliveries is how many deliveries are held at a time, and heldWorkers is the number of workers or goroutines.
	heldDeliveries, heldWorkers = 10_000, 8
	// longHold is a delay that does not pass while the benchmark runs.
	longHold = 15 * time.Minute
)

// inPlace and republished set the retry schedules of the consumed topics.
func inPlace(s *rmqtopology.Spec) { s.Retry.Delays = []time.Duration{longHold} }

func republished(s *rmqtopology.Spec) {
	s.Retry.Strategy = topology.Republish
	s.HoldDelays = []time.Duration{longHold}
}

// comparisons returns all comparisons, in the order in which they run.
func comparisons() []comparison {
	list := []comparison{{
		ours:    settling(inPlace, failingWindow, consumer(redeliver.Config{}, redeliver.Ack())),
		bare:    settling(inPlace, failingWindow, ackMultiple(redeliver.DefaultWorkers+redeliver.DefaultMaxHeld)),
		figures: []figure{rate("default_settings", 0.95)},
	}}
	for _, prefetch := range []int{100, 1000} {
		for _, workers := range []int{1, 8, 64} {
			list = append(list, coalesced(prefetch, workers))
		}
	}
	for _, prefetch := range []int{100, 1000} {
		cfg := redeliver.Config{Workers: 8, Prefetch: prefetch, AckEach: true}
		each := comparison{
			ours:    settling(inPlace, prefetch, consumer(cfg, redeliver.Ack())),
			bare:    settling(inPlace, prefetch, ackEach(prefetch)),
			figures: []figure{rate(fmt.Sprintf("ack_each_p%d_w8", prefetch), 0.95)},
		}
		if prefetch == 1000 {
			each.figures = append(each.figures, allocs("allocs_per_message_ack_each", 3), cpu("cpu_per_message_ack_each"))
		}
		list = append(list, each)
	}
	list = append(list, comparison{
		ours: settling(inPlace, 1000, watched(redeliver.Config{Workers: 8, Prefetch: 1000})),
		bare: settling(inPlace, 1000, ackMultiple(1000)),
		figures: []figure{
			rate("ack_coalesced_p1000_w8_telemetry", 0), allocs("allocs_per_message_telemetry", 8), cpu("cpu_per_message_telemetry"),
		},
	})
	list = append(list, comparison{
		ours:    settling(inPlace, failingWindow, consumerOf(redeliver.Config{}, someFail)),
		bare:    settling(inPlace, failingWindow, consumer(redeliver.Config{}, redeliver.Ack())),
		figures: []figure{rate("healthy_among_failing", 0.7)},
	}, comparison{
		ours:    settling(inPlace, failingWindow, leaveSomeUnacked),
		bare:    settling(inPlace, failingWindow, ackMultiple(redeliver.DefaultWorkers+redeliver.DefaultMaxHeld)),
		figures: []figure{rate("bare_among_failing", 0)},
	}, comparison{
		ours:    settling(inPlace, failingWindow, consumerOf(redeliver.Config{}, someFail)),
		bare:    settling(inPlace, failingWindow, leaveSomeUnacked),
		figures: []figure{rate("both_among_failing", 0)},
	})
	retry := settling(republished, retryPrefetch, consumer(
		redeliver.Config{Workers: retryWorkers, Prefetch: retryPrefetch}, redeliver.Retry(nil)))
	return append(list,
		comparison{ours: retry, bare: publishing(republished), figures: []figure{rate("republish_retry", 0.85)}},
		comparison{
			ours: retry, bare: settling(republished, retryPrefetch, publishThenAck(retryPrefetch)),
			figures: []figure{rate("republish_retry_same_work", 0), cpu("cpu_per_message_republish")},
		},
		comparison{
			ours:    settling(inPlace, guardPrefetch, guarded(guardConfig)),
			bare:    settling(inPlace, guardPrefetch, consumer(guardConfig, redeliver.Ack())),
			figures: []figure{rate("duplicate_guard", 0), cpu("cpu_per_message_duplicate_guard")},
		},
		comparison{ours: publishingOurs(1), bare: publishingBare, figures: []figure{rate("publish_batch", 0.9)}},
		comparison{ours: publishingOurs(window), bare: publishingBare, figures: []figure{rate("publish_concurrent", 0.9), cpu("cpu_per_message_publish")}},
		comparison{ours: holding(holdOurs), bare: holding(holdBare), figures: []figure{
			{
				name: "held_10000_bytes", unit: "bytes above the bare loop", of: func(s sample) float64 { return s.memory },
				excess: true, goal: 10 << 20,
			},
			{name: "held_10000_goroutines", unit: "goroutines", of: func(s sample) float64 { return s.goroutines }},
		}},
	)
}

// coalesced compares the default way of acknowledging with the bare loop that
// does the same in one goroutine.
func coalesced(prefetch, workers int) comparison {
	cfg := redeliver.Config{Workers: workers, Prefetch: prefetch}
	c := comparison{
		ours:    settling(inPlace, prefetch, consumer(cfg, redeliver.Ack())),
		bare:    settling(inPlace, prefetch, ackMultiple(prefetch)),
		figures: []figure{rate(fmt.Sprintf("ack_coalesced_p%d_w%d", prefetch, workers), 0.95)},
	}
	if prefetch == 1000 && workers == 8 {
		c.figures = append(c.figures, allocs("allocs_per_message", 3), cpu("cpu_per_message"))
	}
	return c
}

// selectCases are the comparisons with the figures that were asked for.
func selectCases(only *regexp.Regexp) []comparison {
	var list []comparison
	for _, c := range comparisons() {
		c.figures = slices.DeleteFunc(c.figures, func(f figure) bool { return only != nil && !only.MatchString(f.name) })
		if len(c.figures) > 0 {
			list = append(list, c)
		}
	}
	return list
}
