package consumersearch

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
)

// play runs and judges a scenario. isVirtual is true on the clock of testing/synctest.
func play(s Scenario, b Broker, isVirtual bool) *run {
	r := &run{
		Scenario: s, broker: b, byID: map[string]*entry{}, deadLetterIDs: map[string]bool{}, violations: map[string]string{},
	}
	limit := 10 * 24 * time.Hour
	if !isVirtual {
		limit, r.slack = 30*time.Minute, 20*time.Second
	}
	if err := r.play(limit); err != nil {
		r.violations = map[string]string{"the search failed": err.Error()}
		return r
	}
	r.judge()
	return r
}

// Seeds returns the seeds 1 to count. If REDELIVER_SEARCH_SCENARIOS is set, it returns that many seeds instead,
// starting at REDELIVER_SEARCH_SEED or at a random seed.
func Seeds(t *testing.T, count int) []int {
	t.Helper()
	envInt := func(name string, fallback int) int {
		text := os.Getenv("REDELIVER_SEARCH_" + name)
		if text == "" {
			return fallback
		}
		n, err := strconv.Atoi(text)
		if err != nil {
			t.Fatalf("REDELIVER_SEARCH_%s: %v", name, err)
		}
		return n
	}
	first := 1
	if n := envInt("SCENARIOS", 0); n > 0 {
		first, count = envInt("SEED", rand.IntN(1_000_000_000)), n
		t.Logf("%d scenarios from seed %d", n, first)
	}
	seeds := make([]int, count)
	for i := range seeds {
		seeds[i] = first + i
	}
	return seeds
}

// Shrink returns a reduced scenario. It removes faults and messages for as long as the callback fails returns true.
func Shrink(s Scenario, fails func(Scenario) bool) Scenario {
	for {
		i := slices.IndexFunc(smallerScenarios(s), fails)
		if i < 0 {
			return s
		}
		s = smallerScenarios(s)[i]
	}
}

func smallerScenarios(s Scenario) (all []Scenario) {
	addCandidate := func(change func(*Scenario)) {
		next := s
		next.Bursts, next.Faults = slices.Clone(s.Bursts), slices.Clone(s.Faults)
		change(&next)
		all = append(all, next)
	}
	for i := range s.Faults {
		addCandidate(func(s *Scenario) { s.Faults = slices.Delete(s.Faults, i, i+1) })
	}
	for i, b := range s.Bursts {
		addCandidate(func(s *Scenario) { s.Bursts = slices.Delete(s.Bursts, i, i+1) })
		if b.N > 1 {
			addCandidate(func(s *Scenario) { s.Bursts[i].N /= 2 })
		}
	}
	return all
}

// Describe describes a scenario and its violations.
func Describe(s Scenario, violations map[string]string) string {
	var text strings.Builder
	for _, kind := range slices.Sorted(maps.Keys(violations)) {
		fmt.Fprintf(&text, "%s (%s)\n", kind, violations[kind])
	}
	topic := s.Topic
	fmt.Fprintf(&text, "%s %s %s %s %s, max_retries %d, %d instances\n",
		topic.Broker, s.Version, topic.QueueType, topic.Strategy, topic.DeadLetterVia, s.maxRetries(), s.Instances)
	fmt.Fprintf(&text, "scaled at %s, sequenced: %t, round trip %s\n", s.ScaleAt, topic.Sequenced, s.RoundTrip)
	if s.WorkersPerKey > 0 {
		fmt.Fprintf(&text, "%d workers for each key\n", s.WorkersPerKey)
	}
	for _, b := range s.Bursts {
		fmt.Fprintf(&text, "%+v\n", b)
	}
	for _, f := range s.Faults {
		fmt.Fprintf(&text, "%+v\n", f)
	}
	return text.String()
}
