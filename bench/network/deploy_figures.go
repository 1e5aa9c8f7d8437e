package main

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
)

// lowerBound is the note of a figure whose measurement was cut short. internal/gen/benchtables reads it.
const lowerBound = "lower bound"

// deployResult is the outcome of a rolling deploy.
type deployResult struct {
	tally
	// isStalled says that the old instance stopped short of the backlog's end, so that there was no deploy.
	isStalled bool
	// isWaitCut says that a probe still waited when the timing ended.
	isWaitCut bool
	// isCountCut says that a probe still waited when the run ended, so that more repeats may follow.
	isCountCut bool
}

// progress says how far a run got.
func (r deployResult) progress() string {
	text := fmt.Sprintf("%d failed, %d succeeded", r.failed, r.succeeded)
	if r.isStalled {
		return text + ", stalled"
	}
	return fmt.Sprintf("%s, %d of %d probes handled, %d retries ran early",
		text, r.probes-r.unhandledProbes, r.probes, r.retried)
}

// figures has only the number of waiting messages if the contender stalled.
func (r deployResult) figures(title string, failing int) []harness.Figure {
	waiting := harness.Single(title+": waiting", "messages", float64(r.failed), float64(failing))
	waiting.Note = r.progress()
	if r.isStalled {
		return []harness.Figure{waiting}
	}

	wait := harness.Single(title+": longest wait", "s", r.longestWait.Seconds(), 0)
	if r.isWaitCut {
		wait.Note = lowerBound
	}

	repeated := harness.Single(title+": repeated", "messages", float64(r.repeated), 0)
	if r.isCountCut {
		repeated.Note = lowerBound
	}
	return []harness.Figure{waiting, wait, repeated}
}
