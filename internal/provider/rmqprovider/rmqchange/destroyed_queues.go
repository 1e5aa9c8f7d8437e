package rmqchange

import (
	"maps"
	"slices"
	"sync"
)

// DestroyedQueues lets policies tell each other which of their queues a plan destroys. A policy that leaves that
// question with another resource returns before the answer, so the other resource carries the answer to the apply. The
// queues are named by [Object.Key].
type DestroyedQueues struct {
	mu   sync.Mutex
	keys map[string]bool
}

// Add records queues.
func (d *DestroyedQueues) Add(keys ...string) {
	d.mu.Lock()
	defer d.mu.Unlock()

	if d.keys == nil {
		d.keys = map[string]bool{}
	}
	for _, key := range keys {
		d.keys[key] = true
	}
}

// Has reports whether a queue is recorded.
func (d *DestroyedQueues) Has(key string) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.keys[key]
}

// Take returns the recorded queues, and forgets them.
func (d *DestroyedQueues) Take() []string {
	d.mu.Lock()
	defer d.mu.Unlock()

	keys := slices.Sorted(maps.Keys(d.keys))
	clear(d.keys)
	return keys
}
