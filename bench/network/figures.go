package main

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
	"github.com/redeliver/terraform-provider-redeliver/bench/network/child"
)

// busyGoal is the share of the best fixed prefetch's busy workers that the default should reach.
const busyGoal = 0.9

// sample is the result of a contender in a scene.
type sample struct {
	contender
	child.Result
	// requestsPerMessage is 0 except on SQS.
	requestsPerMessage float64
	// consumers is the broker's count at the end of the run. It is 0 except on RabbitMQ.
	consumers int
}

func (s sample) note() string {
	note := fmt.Sprintf("%.1f busy, %.0f MiB, %d messages in %.2f s",
		s.BusyWorkers(), s.PeakMiB, s.Handled, s.Elapsed.Seconds())
	if s.requestsPerMessage > 0 {
		note += fmt.Sprintf(", %.3f requests a message", s.requestsPerMessage)
	}
	return note
}

// figuresOf returns the figures of a scene. The default's rate is the baseline of all rates.
func figuresOf(title string, samples []sample) (figures []harness.Figure) {
	var defaultRate, defaultBusy, bestFixedBusy float64
	for _, s := range samples {
		if s.name == defaults {
			defaultRate = s.Rate()
			defaultBusy = s.BusyWorkers()
		}
		if s.prefetch > 0 {
			bestFixedBusy = max(bestFixedBusy, s.BusyWorkers())
		}
	}

	for _, s := range samples {
		f := harness.Single(title+": "+s.name, harness.MessagesPerSecond, s.Rate(), defaultRate)
		f.Note = s.note()
		figures = append(figures, f)
	}

	if defaultBusy > 0 && bestFixedBusy > 0 {
		f := harness.Single(title+": default / best fixed", "busy workers", defaultBusy, bestFixedBusy)
		figures = append(figures, f.RatioAtLeast(busyGoal))
	}
	return figures
}
