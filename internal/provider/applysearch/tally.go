package applysearch

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
)

// outcome is what became of an edit, or of a scenario.
type outcome string

const (
	applied         outcome = "applied"
	interrupted     outcome = "interrupted"
	failed          outcome = "failed in the apply"
	refused         outcome = "refused"
	refusedLate     outcome = "refused in the apply, because traffic started after the plan"
	unchanged       outcome = "planned no change"
	recoveryRefused outcome = "recoveries refused until the queues were drained"
	pending         outcome = "old objects kept for their remaining users"
	estateRefused   outcome = "estates refused"
	abandoned       outcome = "scenarios abandoned"
	violated        outcome = "violations"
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

func (t *tally) count(o outcome, reason string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.reasons[o] == nil {
		t.reasons[o] = map[string]int{}
	}
	t.reasons[o][quotedName.ReplaceAllString(reason, "NAME")]++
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

// report must not be called while scenarios run.
func (t *tally) report() string {
	var b strings.Builder
	for _, o := range []outcome{
		applied, interrupted, failed, refused, refusedLate, unchanged, recoveryRefused, pending, estateRefused, abandoned, violated,
	} {
		fmt.Fprintf(&b, "%5d %s\n", t.total(o), o)
		for _, reason := range slices.Sorted(maps.Keys(t.reasons[o])) {
			if reason != "" {
				fmt.Fprintf(&b, "      %5d %s\n", t.reasons[o][reason], reason)
			}
		}
	}
	fmt.Fprintf(&b, "%5d messages checked\n", t.messages)
	return b.String()
}
