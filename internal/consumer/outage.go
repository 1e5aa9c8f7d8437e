package consumer

import (
	"errors"
	"sync"
	"sync/atomic"
	"time"

	"github.com/redeliver/terraform-provider-redeliver/redeliver"
)

const (
	// outageAfter is how many new messages fail, one after the other and none with success between them, before that is an
	// outage of what the handler needs.
	outageAfter = 64
	// probeFirst and probeMax bound the pause after a message that failed in an outage. It doubles with each.
	probeFirst = 100 * time.Millisecond
	probeMax   = 5 * time.Second
	// probeNewMax bounds the pause after a first attempt, so that healthy messages behind a burst of bad ones are reached.
	probeNewMax = 500 * time.Millisecond
)

// outage notices that every message fails. One at a time is tried then, after pauses, so that the backlog keeps its retries.
type outage struct {
	// failing: a message failed since the last success.
	failing atomic.Bool

	mu sync.Mutex
	// failed are the messages that failed since the last success.
	failed map[failedMessage]struct{}
	// pause is the next one; 0 if there is no outage. last is why the latest message failed, and since when there is an outage.
	pause time.Duration
	last  error
	since time.Time
}

// failedMessage is a message by its id, or by its delivery if it has none.
type failedMessage struct {
	id           string
	session, tag uint64
}

// judge learns from an outcome whether there is an outage. It returns the pause that the worker makes before the next
// message: 0 without an outage.
func (c *Consumer) judge(t *task, o redeliver.Outcome) (pause time.Duration) {
	u, kind := &c.outage, o.Kind()
	switch {
	case c.policy.NeverGivesUp, kind == redeliver.OutcomeDefer, kind != redeliver.OutcomeAck && o.Err() == nil:
		return 0 // it says nothing of other messages
	case kind != redeliver.OutcomeRetry || errors.Is(o.Err(), redeliver.ErrPermanent):
		if u.failing.Load() {
			c.recover()
		}
		return 0
	}
	u.mu.Lock()
	defer u.mu.Unlock()
	u.last = o.Err()
	if u.pause > 0 {
		if !t.probe {
			return 0 // it began before the outage was noticed
		}
		pause, u.pause = u.pause, min(2*u.pause, probeMax)
		if t.retries() == 0 {
			return min(pause, probeNewMax)
		}
		return pause
	}
	if t.retries() > 0 {
		return 0 // it failed before, and retries come due together
	}
	u.failing.Store(true)
	if u.failed == nil {
		u.failed = make(map[failedMessage]struct{}, outageAfter)
	}
	failed := failedMessage{id: t.Message.ID}
	if failed.id == "" {
		failed.session, failed.tag = uint64(t.session.number), t.Tag //nolint:gosec // from 1
	}
	u.failed[failed] = struct{}{}
	if len(u.failed) < outageAfter {
		return 0
	}
	u.failed, u.pause, u.since = nil, probeFirst, c.clock.Now()
	c.ready.probe(true)
	c.log.Error("every message fails: trying one at a time to preserve the retries of the others", "failed", outageAfter, "error", u.last)
	return 0
}

// recover ends an outage, or the count of messages that failed.
func (c *Consumer) recover() {
	u := &c.outage
	u.mu.Lock()
	defer u.mu.Unlock()
	u.failing.Store(false)
	u.failed = nil
	if u.pause > 0 {
		u.pause = 0
		c.ready.probe(false)
		c.log.Info("a message succeeded: resuming normal handling", "outage", c.clock.Now().Sub(u.since))
	}
}

// state says since when there is an outage, and why the last message failed; nil without one.
func (u *outage) state() (since time.Time, last error) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.pause == 0 {
		return time.Time{}, nil
	}
	return u.since, u.last
}

// probed lets the next message be tried when a pause is over, or a shutdown begins.
func (c *Consumer) probed(pause time.Duration) {
	if pause > 0 {
		timer := c.clock.NewTimer(pause)
		defer timer.Stop()
		c.activity.add(-1)
		select {
		case <-timer.C():
		case <-c.draining:
		}
		c.activity.add(1)
	}
	c.ready.probed()
}

// Pause hands no more messages to the handler until Resume. Those that run go on, and those that were received wait.
func (c *Consumer) Pause() { c.ready.pause(true) }

// Resume ends a pause.
func (c *Consumer) Resume() { c.ready.pause(false) }
