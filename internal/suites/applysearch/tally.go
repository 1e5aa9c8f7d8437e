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
	tried           outcome = "edits"
	advised         outcome = "pieces of advice followed"
	dropped         outcome = "refused edits dropped"
	reverted        outcome = "reverts planned"
	applied         outcome = "applied"
	interrupted     outcome = "interrupted"
	failed          outcome = "failed in the apply"
	refused         outcome = "refused in the plan"
	refusedLate     outcome = "refused in the apply, because of traffic that the plan could not see"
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
		tried, refused, refusedLate, advised, dropped, applied, interrupted, failed, unchanged, reverted, recoveryRefused,
		pending, estateRefused, abandoned, violated,
	} {
		share := func(n int) string {
			if o != refused && o != refusedLate {
				return fmt.Sprintf("%5d", n)
			}
			return fmt.Sprintf("%5d (%.1f%%)", n, 100*float64(n)/float64(max(1, t.total(tried))))
		}
		fmt.Fprintf(&b, "%s %s\n", share(t.total(o)), o)
		for _, reason := range slices.Sorted(maps.Keys(t.reasons[o])) {
			if reason != "" {
				fmt.Fprintf(&b, "      %s %s\n", share(t.reasons[o][reason]), reason)
			}
		}
	}
	fmt.Fprintf(&b, "%5d messages checked\n", t.messages)
	return b.String()
}
