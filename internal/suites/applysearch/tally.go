package applysearch

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// outcome is a result of a Terraform edit, or of a scenario: an initial configuration (an estate) and its edits. Its
// value is the label in the report.
type outcome string

const (
	editTried         outcome = "edits"
	adviceFollowed    outcome = "pieces of advice followed"
	editDropped       outcome = "refused edits dropped"
	revertPlanned     outcome = "reverts planned"
	editApplied       outcome = "applied"
	applyInterrupted  outcome = "interrupted"
	applyFailed       outcome = "failed in the apply"
	planRefused       outcome = "refused in the plan"
	applyRefused      outcome = "refused in the apply, because of traffic that the plan could not see"
	planEmpty         outcome = "planned no change"
	recoveryRefused   outcome = "recoveries refused until the queues were drained"
	oldObjectKept     outcome = "old objects kept for their remaining users"
	estateRefused     outcome = "estates refused"
	scenarioAbandoned outcome = "scenarios abandoned"
	summaryChecked    outcome = "summaries compared with the ledger"
	promiseViolated   outcome = "violations"

	// These are counted by [Fault].
	outageTried        outcome = "edits with a node away"
	outageApplied      outcome = "applied with a node away"
	outagePlanRefused  outcome = "refused in the plan, with a node away"
	outageApplyRefused outcome = "refused in the apply, with a node away"
	outageFailed       outcome = "failed as a node left"
	outageMessages     outcome = "messages in edits with a node away"
)

// quotedName matches the names in a diagnostic's summary, which would split one reason into many.
var quotedName = regexp.MustCompile(`"[^"]*"`)

// tally counts the outcomes of a search, by reason.
type tally struct {
	mu       sync.Mutex
	reasons  map[outcome]map[string]int
	messages int
}

func newTally() *tally { return &tally{reasons: map[outcome]map[string]int{}} }

func (t *tally) count(o outcome, reason string) { t.add(o, reason, 1) }

func (t *tally) add(o outcome, reason string, n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reasons[o] == nil {
		t.reasons[o] = map[string]int{}
	}
	t.reasons[o][quotedName.ReplaceAllString(reason, "NAME")] += n
}

func (t *tally) countMessages(n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.messages += n
}

func (t *tally) total(outcomes ...outcome) (n int) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, o := range outcomes {
		for _, count := range t.reasons[o] {
			n += count
		}
	}
	return n
}

// report formats the counts. It must not be called while scenarios run.
func (t *tally) report() string {
	var b strings.Builder
	for _, o := range []outcome{
		editTried, planRefused, applyRefused, adviceFollowed, editDropped, editApplied, applyInterrupted, applyFailed,
		planEmpty, summaryChecked, revertPlanned, recoveryRefused,
		outageTried, outageApplied, outagePlanRefused, outageApplyRefused, outageFailed, outageMessages,
		oldObjectKept, estateRefused, scenarioAbandoned, promiseViolated,
	} {
		formatCount := func(n int) string {
			if o != planRefused && o != applyRefused {
				return fmt.Sprintf("%5d", n)
			}
			return fmt.Sprintf("%5d (%.1f%%)", n, 100*float64(n)/float64(max(1, t.total(editTried))))
		}
		fmt.Fprintf(&b, "%s %s\n", formatCount(t.total(o)), o)
		for _, reason := range slices.Sorted(maps.Keys(t.reasons[o])) {
			if reason != "" {
				fmt.Fprintf(&b, "      %s %s\n", formatCount(t.reasons[o][reason]), reason)
			}
		}
	}
	fmt.Fprintf(&b, "%5d messages checked\n", t.messages)
	return b.String()
}
