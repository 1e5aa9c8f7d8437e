package topology

import (
	"fmt"
	"regexp"
	"slices"
	"time"
)

// Sandbox turns a production manifest into one for a test. The zero value only ends a pause.
type Sandbox struct {
	// Prefix separates the topic from those of other tests on the same broker.
	Prefix string
	// MaxDelay is the longest retry delay; 0 keeps the delays.
	MaxDelay time.Duration
}

var sandboxPrefix = regexp.MustCompile(`^([A-Za-z0-9][A-Za-z0-9_-]*)?$`)

// Rename returns a name with the prefix. An empty name stays empty.
func (s Sandbox) Rename(name string) string {
	if s.Prefix == "" || name == "" {
		return name
	}
	return s.Prefix + "-" + name
}

// Sandbox returns the manifest for a test. The topic's name and its number of retries stay the same.
func (b Brokers) Sandbox(original Manifest, s Sandbox) (Manifest, error) {
	if !sandboxPrefix.MatchString(s.Prefix) {
		return Manifest{}, fmt.Errorf(`the prefix %q is invalid: use letters and digits, and "_" or "-" after the first`,
			s.Prefix)
	}
	m, err := b.Decode(original.Encode()) // a deep copy
	if err != nil {
		return Manifest{}, err
	}
	broker, _ := b.Find(m.Broker)
	m.Paused = false
	if s.MaxDelay > 0 {
		m.shortenDelays(max(time.Millisecond, s.MaxDelay.Truncate(time.Millisecond)))
	}
	broker.Sandbox(&m, s)
	m.Fingerprint = m.Digest()
	return b.Decode(m.Encode())
}

// shortenDelays spreads the delays evenly up to limit, if the longest exceeds it. Tiers stay distinct, and each retry
// waits in the same place as before.
func (m *Manifest) shortenDelays(limit time.Duration) {
	r := &m.Retry
	r.DelayMin, r.DelayMax = min(r.DelayMin, Duration(limit)), min(r.DelayMax, Duration(limit))
	sorted := slices.Compact(slices.Sorted(slices.Values(r.Delays)))
	if len(sorted) == 0 || sorted[len(sorted)-1] <= Duration(limit) {
		return
	}
	step := max(time.Millisecond, (limit / time.Duration(len(sorted))).Truncate(time.Millisecond))
	shorten := func(d Duration) Duration {
		rank, _ := slices.BinarySearch(sorted, d)
		return min(d, Duration(step)*Duration(rank+1))
	}
	r.HoldFrom = shorten(r.HoldFrom)
	for i, delay := range r.Delays {
		r.Delays[i] = shorten(delay)
	}
	for i, q := range m.HoldQueues {
		m.HoldQueues[i].Delay = r.Delays[q.Tier]
	}
}
