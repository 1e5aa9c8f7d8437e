package memory

import (
	"cmp"
	"slices"
	"sync"
	"time"
)

// clock is the broker's time. Only the step method moves it.
type clock struct {
	mu     sync.Mutex
	now    time.Time
	events []*event // sorted by compareEvents
	// sequence is the latest event's sequence number. Events that are due at the same time fire in that order.
	sequence uint64
	// isRealTime is true if the clock delegates to package time, which a test may have replaced with testing/synctest.
	isRealTime bool
	// scheduled signals a new event. It is nil unless the broker takes turns.
	scheduled chan struct{}
}

// event is a scheduled call.
type event struct {
	at       time.Time
	sequence uint64
	fire     func()
}

func compareEvents(a, b *event) int {
	return cmp.Or(a.at.Compare(b.at), cmp.Compare(a.sequence, b.sequence))
}

func (c *clock) Now() time.Time {
	if c.isRealTime {
		return time.Now()
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.now
}

// at schedules a call of fire.
func (c *clock) at(at time.Time, fire func()) *event {
	if c.isRealTime && !c.takesTurns() {
		time.AfterFunc(time.Until(at), fire)
		return &event{}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sequence++
	e := &event{at: at, sequence: c.sequence, fire: fire}
	i, _ := slices.BinarySearchFunc(c.events, e, compareEvents)
	c.events = slices.Insert(c.events, i, e)
	select {
	case c.scheduled <- struct{}{}:
	default:
	}
	return e
}

// cancel removes an event, and reports whether it had not happened yet.
func (c *clock) cancel(e *event) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	i, isPending := slices.BinarySearchFunc(c.events, e, compareEvents)
	if isPending {
		c.events = slices.Delete(c.events, i, i+1)
	}
	return isPending
}

// step moves the clock to the next event and fires it. If no event is due by limit, it moves the clock to limit and
// returns false.
func (c *clock) step(limit time.Time) bool {
	c.mu.Lock()
	if len(c.events) == 0 || c.events[0].at.After(limit) {
		if limit.After(c.now) {
			c.now = limit
		}
		c.mu.Unlock()
		return false
	}
	e := c.events[0]
	c.events[0], c.events = nil, c.events[1:]
	if e.at.After(c.now) {
		c.now = e.at
	}
	c.mu.Unlock()
	e.fire()
	return true
}

// next is when the next event happens.
func (c *clock) next() (at time.Time, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.events) == 0 {
		return time.Time{}, false
	}
	return c.events[0].at, true
}

// AfterFunc implements consumer.Clock. f runs in the goroutine that moves the clock.
func (c *clock) AfterFunc(d time.Duration, f func()) (stop func() bool) {
	e := c.at(c.Now().Add(d), f)
	return func() bool { return c.cancel(e) }
}
