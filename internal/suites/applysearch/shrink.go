package applysearch

import (
	"slices"
	"testing"
	"time"
)

// shrink returns a smaller scenario that has the failure's first kind of violation. It starts no run after the limit.
func (d Driver) shrink(t *testing.T, f *failure, limit time.Duration) *failure {
	deadline, kind := time.Now().Add(limit), f.violations[0].kind()
	for candidates := f.simpler(); len(candidates) > 0 && time.Now().Before(deadline); {
		var again []*failure
		t.Run("shrink", func(t *testing.T) { again = d.replay(t, candidates[0], newTally()) })
		candidates = candidates[1:]
		for _, smaller := range again {
			if slices.ContainsFunc(smaller.violations, func(v violation) bool { return v.kind() == kind }) {
				f, candidates = smaller, smaller.simpler()
				break
			}
		}
	}
	return f
}

// simpler returns variants of the scenario, the largest reduction first.
func (f *failure) simpler() (variants []Scenario) {
	s := f.scenario
	if len(s.Steps) == 0 {
		return nil
	}
	earlier, last := s.Steps[:len(s.Steps)-1], s.Steps[len(s.Steps)-1]
	add := func(e Estate, earlier []Step, last Step) {
		steps := append(slices.Clone(earlier), last)
		variants = append(variants, Scenario{Estate: e, Steps: steps, MayRefuseEstate: true})
	}
	if len(earlier) > 0 {
		add(f.before, nil, last)
		add(s.Estate, nil, last)
	}
	for i := 0; len(earlier) > 1 && i < len(earlier); i++ {
		add(s.Estate, slices.Delete(slices.Clone(earlier), i, i+1), last)
	}
	if last.Interruption.Signal != "" {
		add(s.Estate, earlier, Step{Changes: last.Changes, Load: last.Load})
	}
	for i := 0; len(last.Changes) > 1 && i < len(last.Changes); i++ {
		fewer := last
		fewer.Changes = slices.Delete(slices.Clone(last.Changes), i, i+1)
		add(s.Estate, earlier, fewer)
	}
	if last.Load != Empty {
		add(s.Estate, earlier, Step{Changes: last.Changes, Load: Empty, Interruption: last.Interruption})
	}
	return variants
}
