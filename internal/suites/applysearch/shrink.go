package applysearch

import (
	"slices"
	"testing"
	"time"
)

// shrink reruns ever simpler versions of a failed scenario. It returns the failure of the simplest version that still
// has a violation of the same kind as f.violations[0]. It starts no rerun after the time limit.
func (d Driver) shrink(t *testing.T, f *failure, limit time.Duration) *failure {
	deadline, kind := time.Now().Add(limit), f.violations[0].kind()
	for candidates := f.simplerScenarios(); len(candidates) > 0 && time.Now().Before(deadline); {
		var failures []*failure
		t.Run("shrink", func(t *testing.T) { failures = d.replay(t, candidates[0], newTally()) })
		candidates = candidates[1:]
		for _, smaller := range failures {
			if slices.ContainsFunc(smaller.violations, func(v violation) bool { return v.kind() == kind }) {
				f, candidates = smaller, smaller.simplerScenarios()
				break
			}
		}
	}
	return f
}

// simplerScenarios returns variants of the scenario, the largest reduction first.
func (f *failure) simplerScenarios() (variants []Scenario) {
	s := f.scenario
	if len(s.Steps) == 0 {
		return nil
	}
	earlierSteps, lastStep := s.Steps[:len(s.Steps)-1], s.Steps[len(s.Steps)-1]
	add := func(e Estate, earlierSteps []Step, lastStep Step) {
		steps := append(slices.Clone(earlierSteps), lastStep)
		variants = append(variants, Scenario{Estate: e, Steps: steps, MayRefuseEstate: true})
	}
	if len(earlierSteps) > 0 {
		add(f.estateBefore, nil, lastStep)
		add(s.Estate, nil, lastStep)
	}
	for i := 0; len(earlierSteps) > 1 && i < len(earlierSteps); i++ {
		add(s.Estate, slices.Delete(slices.Clone(earlierSteps), i, i+1), lastStep)
	}
	if lastStep.Interruption.Signal != "" {
		add(s.Estate, earlierSteps, Step{Changes: lastStep.Changes, Load: lastStep.Load})
	}
	for i := 0; len(lastStep.Changes) > 1 && i < len(lastStep.Changes); i++ {
		smallerStep := lastStep
		smallerStep.Changes = slices.Delete(slices.Clone(lastStep.Changes), i, i+1)
		add(s.Estate, earlierSteps, smallerStep)
	}
	if lastStep.Load != Empty {
		add(s.Estate, earlierSteps,
			Step{Changes: lastStep.Changes, Load: Empty, Interruption: lastStep.Interruption, Outage: lastStep.Outage})
	}
	return variants
}
