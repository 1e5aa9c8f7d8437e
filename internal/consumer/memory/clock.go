package memory

import (
	"container/heap"
	"sync"
	"time"
)

// clock is the broker's time. Only the step method moves it.
type clock struct {
	mu     sync.Mutex
	now    time.Time
	events eventHeap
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
	// index is the event's place in the heap, -1 when it is no longer there.
	index int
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
		return &event{index: -1}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.sequence++
	e := &event{at: at, sequence: c.sequence, fire: fire}
	heap.Push(&c.events, e)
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
	if e == nil || e.index < 0 {
		return false
	}
	heap.Remove(&c.events, e.index)
	return true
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
	e := heap.Pop(&c.events).(*event)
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

// eventHeap orders events; it implements heap.Interface.
type eventHeap []*event

func (h eventHeap) Len() int { return len(h) }
func (h eventHeap) Less(i, j int) bool {
	if h[i].at.Equal(h[j].at) {
		return h[i].sequence < h[j].sequence
	}
	return h[i].at.Before(h[j].at)
}

func (h eventHeap) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i, j
}

// Push implements heap.Interface.
func (h *eventHeap) Push(x any) {
	e := x.(*event)
	e.index = len(*h)
	*h = append(*h, e)
}

// Pop implements heap.Interface.
func (h *eventHeap) Pop() any {
	old := *h
	e := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	e.index = -1
	return e
}
