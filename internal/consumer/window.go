package consumer

import (
	"math"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// maxWaitingBytes bounds the bodies of the messages that wait here, unless the configuration bounds their number.
	maxWaitingBytes = 64 << 20
	// widenBy is how many deliveries there may be beyond Config.Prefetch while messages wait, so that the window is not
	// widened for each of them.
	widenBy = 128
	// provingMost bounds the time in which suspects come one at a time, so that slow handlers do not hold up all others.
	provingMost = 10 * time.Second
)

// window is how many deliveries the broker may have sent that are not settled. Messages that wait for a retry keep their
// places in it. So it grows while they do, or they would keep others from being delivered.
type window struct {
	// grows: the configuration leaves it open how many messages wait.
	grows bool
	// proving: an earlier process may have died of what is delivered again. So one delivery comes at a time, until there is a
	// new one. Otherwise the neighbours of a message that ends the process would spend a delivery with every restart.
	proving  atomic.Bool
	suspects atomic.Int64
}

// first is the prefetch of a session.
func (w *window) first(prefetch int) int {
	if w.proving.Load() {
		return 1
	}
	return prefetch
}

// suspect looks at a message before its handler is called, if it may be what an earlier process died of.
func (c *Consumer) suspect(t *task) {
	switch n := c.window.suspects.Add(1); {
	case !t.Message.Redelivered, !c.window.grows && n > int64(c.cfg.Prefetch): // an earlier process had no more
		c.prove(t.session)
	case n == 1:
		s := t.session
		time.AfterFunc(provingMost, func() { c.prove(s) })
	}
}

// prove ends the time in which one delivery comes at a time.
func (c *Consumer) prove(s *session) {
	if c.window.proving.CompareAndSwap(true, false) {
		c.transport.(Widener).Widen(s.Session, c.cfg.Prefetch, c.cfg.Prefetch)
	}
}

// waits makes up for the place of a message that waits.
func (c *Consumer) waits(s *session) {
	switch proving := c.window.proving.Load(); {
	case !c.window.grows:
		if proving {
			c.prove(s) // the next delivery would come after the wait
		}
	case c.full():
		c.tellFull()
	case proving:
		c.transport.(Widener).Widen(s.Session, 1, 1)
	default:
		c.transport.(Widener).Widen(s.Session, c.cfg.Prefetch, c.cfg.Prefetch+widenBy)
	}
}

// waited goes on with a task whose wait is over. If the window had stopped growing at the bound, it grows again: the
// slot of this task may belong to a consumer that was replaced.
func (c *Consumer) waited(t *task, a Action) {
	s := t.session
	c.finish(t, a)
	if c.window.grows && !c.window.proving.Load() && !c.full() {
		c.transport.(Widener).Widen(s.Session, c.cfg.Workers, c.cfg.Prefetch+widenBy)
	}
}

// seekNew asks for more deliveries in an outage, when all that are ready have failed before. Retries return to the head
// of the queue and fill the window, and a new message behind them may well succeed.
func (c *Consumer) seekNew(s *session) {
	if c.window.grows && !c.full() && c.ready.len() < redeliver.DefaultMaxWaiting {
		c.transport.(Widener).Widen(s.Session, math.MaxInt, c.cfg.Prefetch)
	}
}

// full says that as many messages wait as may, where the configuration does not bound them.
func (c *Consumer) full() bool {
	if !c.window.grows {
		return false
	}
	n, size := c.holds.size()
	return n >= redeliver.DefaultMaxWaiting || size >= maxWaitingBytes
}
