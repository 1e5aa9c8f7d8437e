package statmetrics

import (
	"slices"
	"sync"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

// Queue sums all current and past consumers of one queue. The zero value has none.
type Queue struct {
	mu          sync.Mutex
	open        []*redeliver.Watched
	closedStats redeliver.Stats
}

// QueueReading has the values of a queue's metrics.
type QueueReading struct {
	Stats redeliver.Stats
	// IsOpen is false if all consumers have ended. Only the counters are then reported.
	IsOpen bool
	// Health is the worst level of the consumers. Paused is 1 if any is paused.
	Health, Paused int
	// Policies has each digest in use once.
	Policies []string
}

// Add includes an open consumer.
func (r *QueueReading) Add(stats redeliver.Stats, health redeliver.Health) {
	r.IsOpen = true
	r.Stats = r.Stats.Add(stats)
	r.Health = max(r.Health, health.Status.Level())

	if health.Paused {
		r.Paused = 1
	}
	if !slices.Contains(r.Policies, health.Policy) {
		r.Policies = append(r.Policies, health.Policy)
	}
}

// Watch adds a consumer. unwatch removes it, but keeps its counts. Otherwise the counts since the last collection would
// be lost, and the queue's next consumer would look like a counter reset. unwatch may be called more than once.
func (q *Queue) Watch(c redeliver.Watched) (unwatch func()) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open = append(q.open, &c)

	return sync.OnceFunc(func() { q.unwatch(&c) })
}

func (q *Queue) unwatch(c *redeliver.Watched) {
	stats := c.Stats()
	stats.Held = 0
	stats.Waiting = 0
	stats.Prefetched = 0
	stats.Running = 0
	stats.InFlight = 0
	stats.LastDeliveries = 0

	q.mu.Lock()
	defer q.mu.Unlock()
	q.open = slices.DeleteFunc(q.open, func(other *redeliver.Watched) bool { return other == c })
	q.closedStats = q.closedStats.Add(stats)
}

// Read returns the current values.
func (q *Queue) Read() QueueReading {
	q.mu.Lock()
	reading := QueueReading{Stats: q.closedStats}
	open := slices.Clone(q.open)
	q.mu.Unlock() // Stats and Health take the consumers' own locks

	for _, c := range open {
		reading.Add(c.Stats(), c.Health())
	}
	return reading
}
