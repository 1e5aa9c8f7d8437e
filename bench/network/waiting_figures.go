package main

import (
	"fmt"

	"github.com/redeliver/terraform-provider-redeliver/bench/harness"
)

// The goals of our consumer while failing messages wait.
const (
	// waitingRateGoal is a share of the rate without failures.
	waitingRateGoal   = 0.9
	waitingMemoryGoal = 256 // MiB
)

// progress says how far a run got.
func (s sample) progress() string {
	text := fmt.Sprintf("%d failed, %d succeeded", s.Failed, s.Succeeded)
	if s.Handled > healthyBehindLarge {
		text += fmt.Sprintf(", %.0f a second", s.Rate())
	}
	if s.consumers > 0 {
		text += fmt.Sprintf(", %d consumers", s.consumers)
	}
	if s.IsStalled {
		text += ", stalled"
	}
	return text
}

// waitingFigures returns the figures of a run. The baseline is the contender's rate without failures, or 0.
func waitingFigures(scene waitingScene, s sample, baseline float64) []harness.Figure {
	title := fmt.Sprintf("%s, %s: ", scene, s.name)
	hasGoals := s.name == defaults

	healthy := harness.Single(title+"healthy rate", harness.MessagesPerSecond, s.Rate(), baseline)
	if scene.isLarge() {
		healthy = harness.Single(title+"healthy handled", "messages", float64(s.Succeeded), healthyBehindLarge)
	}
	healthy.Note = s.progress()

	switch {
	case hasGoals && scene.isLarge():
		healthy = healthy.RatioAtLeast(1)
	case hasGoals && baseline > 0:
		healthy = healthy.RatioAtLeast(waitingRateGoal)
	}

	memory := harness.Single(title+"peak memory", "MiB", s.PeakMiB, 0)
	if hasGoals {
		memory = memory.AtMost(waitingMemoryGoal)
	}

	figures := []harness.Figure{healthy, memory}
	if s.consumers > 0 {
		figures = append(figures, harness.Single(title+"consumers", "consumers", float64(s.consumers), 0))
	}
	return figures
}
