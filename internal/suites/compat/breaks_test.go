package compat_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

// deliberateBreak is a difference from the release's interface that users gain from.
type deliberateBreak struct {
	// pin names the comparison, and difference starts each line that it reports for the break.
	pin, difference string
	// step is a phrase of the break's upgrade step in CHANGELOG.md.
	step string
}

var deliberateBreaks = []deliberateBreak{
	{"flags.txt", `no redeliver consume --follow, bool, default "false"`, "--follow=false"},
}

func TestEachBreakHasAnUpgradeStep(t *testing.T) {
	t.Parallel()
	_, steps, _ := strings.Cut(string(read(t, "../../../CHANGELOG.md")), "\n### Upgrade steps\n")
	steps, _, _ = strings.Cut(steps, "\n## ")

	for _, b := range deliberateBreaks {
		if b.step == "" || !strings.Contains(steps, b.step) {
			t.Errorf("the upgrade steps in CHANGELOG.md lack %q, for the break %q", b.step, b.difference)
		}
	}
}

// expectListed fails unless the differences from a pin are exactly its deliberate breaks.
func expectListed(t *testing.T, pin string, differences []string) {
	t.Helper()
	for _, problem := range unlisted(pin, differences) {
		t.Error(problem)
	}
}

// unlisted describes each difference from a pin that is no deliberate break, and each break that is no difference.
func unlisted(pin string, differences []string) (problems []string) {
	rest := slices.Clone(differences)
	for _, b := range deliberateBreaks {
		if b.pin != pin {
			continue
		}

		isListed := func(difference string) bool { return strings.HasPrefix(difference, b.difference) }
		if !slices.ContainsFunc(differences, isListed) {
			problems = append(problems, fmt.Sprintf("%q breaks nothing: remove it from deliberateBreaks", b.difference))
		}
		rest = slices.DeleteFunc(rest, isListed)
	}

	for _, difference := range rest {
		problems = append(problems, fmt.Sprintf("this breaks programs for %s: undo it, or add {%q, %q} to "+
			"deliberateBreaks and a step to CHANGELOG.md", latest, pin, difference))
	}
	return problems
}

// gone returns a difference for each pinned line that today's lines lack.
func gone(pinned, now []string) (differences []string) {
	for _, line := range pinned {
		if !slices.Contains(now, line) {
			differences = append(differences, "no "+line)
		}
	}
	return differences
}
